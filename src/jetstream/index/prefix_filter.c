#include "jetstream/index/prefix_filter.h"

#include "base/hash.h"
#include "base/mem.h"
#include "io/atomic_count.h"

/* A prefix counts in two slots. With 30,000 of them, one look-up in seven errs. */
enum { SLOTS = 128 * 1024 };

struct PrefixFilter {
    AtomicCount at[SLOTS];
};

PrefixFilter *prefix_filter_new(void) {
    return mem_zalloc(sizeof(PrefixFilter));
}

void prefix_filter_free(PrefixFilter *filter) {
    mem_free(filter);
}

static uint64_t extend(uint64_t hash, Slice token) {
    return hash_u64(hash) ^ hash_slice(token);
}

static uint64_t hash_prefix(Slice account, Slice subject) {
    uint64_t hash = hash_slice(account);
    Slice token;

    while (slice_cut(&subject, '.', &token) && !slice_equal(token, LIT("*")) &&
           !slice_equal(token, LIT(">")))
        hash = extend(hash, token);
    return hash;
}

void prefix_filter_add(PrefixFilter *filter, Slice account, Slice subject) {
    uint64_t hash = hash_prefix(account, subject);

    (void)atomic_count_add(&filter->at[hash % SLOTS], 1);
    (void)atomic_count_add(&filter->at[(hash >> 32) % SLOTS], 1);
}

void prefix_filter_remove(PrefixFilter *filter, Slice account, Slice subject) {
    uint64_t hash = hash_prefix(account, subject);

    (void)atomic_count_sub(&filter->at[hash % SLOTS], 1);
    (void)atomic_count_sub(&filter->at[(hash >> 32) % SLOTS], 1);
}

bool prefix_filter_may_match(const PrefixFilter *filter, Slice account, Slice literal) {
    Slice token;

    for (uint64_t hash = hash_slice(account);; hash = extend(hash, token)) {
        if (atomic_count_get(&filter->at[hash % SLOTS]) &&
            atomic_count_get(&filter->at[(hash >> 32) % SLOTS]))
            return true;
        if (!slice_cut(&literal, '.', &token))
            return false;
    }
}
