#include "stream/index/prefix_filter.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/slice_list.h"
#include "io/atomic_count.h"
#include "proto/subject.h"

/* A prefix counts in two slots. With 30,000 of them, one look-up in seven errs. */
enum { SLOTS = 128 * 1024 };
/* A longer list would fill the filter for all accounts, so only what its subjects share counts. */
enum { SUBJECTS_MAX = SLOTS / 8 };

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

static void count_prefix(PrefixFilter *filter, uint64_t hash, int sign) {
    (void)atomic_count_add(&filter->at[hash % SLOTS], (uint64_t)sign);
    (void)atomic_count_add(&filter->at[(hash >> 32) % SLOTS], (uint64_t)sign);
}

static void count_subjects(PrefixFilter *filter, Slice account, const Slice *subjects, size_t count,
                           int sign) {
    if (count <= SUBJECTS_MAX) {
        for (size_t i = 0; i < count; i++)
            count_prefix(filter, hash_prefix(account, subjects[i]), sign);
        return;
    }
    Slice shared = subject_literal_begin(slice_list_common_start(subjects, count));
    Slice tokens = shared.len ? slice_first(shared, shared.len - 1) : LIT(">");
    count_prefix(filter, hash_prefix(account, tokens), sign);
}

void prefix_filter_add(PrefixFilter *filter, Slice account, const Slice *subjects, size_t count) {
    count_subjects(filter, account, subjects, count, 1);
}

void prefix_filter_remove(PrefixFilter *filter, Slice account, const Slice *subjects,
                          size_t count) {
    count_subjects(filter, account, subjects, count, -1);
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
