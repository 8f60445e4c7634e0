/* Mappings of an account: another subject for what clients publish, chosen by weight. */
#include "base/mem.h"
#include "bus/bus_private.h"
#include "proto/subject.h"
#include "proto/transform.h"

typedef struct Share {
    Transform *transform;
    MappingDest asked; /* owned text */
    unsigned below;    /* chosen when the die, 0 .. 99, is below it and not below the one before */
} Share;

struct Mapping {
    char *from_text;
    Slice from;
    bool has_wildcard;
    bool drops_rest; /* else the rest keeps its subject */
    size_t share_count;
    Share shares[];
};

static void use_mappings(Account *account, Mapping **mappings, size_t count);

/* totals: cluster -> the weight of its destinations so far, plus one. */
static Status check_dest(const MappingDest *dest, Map *seen, Map *totals, Buf *out_error) {
    uintptr_t before = (uintptr_t)map_get(totals, dest->cluster);
    uintptr_t total = (before ? before - 1 : 0) + dest->weight_percent;
    (void)map_put(totals, dest->cluster, (void *)(total + 1));
    if (dest->weight_percent > 100)
        buf_printf(out_error, "Invalid weight %u for mapping destination", dest->weight_percent);
    else if (map_put(seen, dest->dest, seen))
        buf_printf(out_error, "duplicate entry for \"%.*s\"", SLICE_ARG(dest->dest));
    else if (total > 100)
        buf_append_lit(out_error, "total weight needs to be <= 100");
    else
        return OK;
    return ERR_SYNTAX;
}

static Status check(Slice from, const MappingDest *dests, size_t count, Buf *out_error) {
    if (!subject_is_valid(from)) {
        buf_append_lit(out_error, "invalid subject");
        return ERR_SYNTAX;
    }
    Map seen = {0}, totals = {0};
    Status status = OK;
    for (size_t i = 0; i < count && status == OK; i++)
        status = check_dest(&dests[i], &seen, &totals, out_error);
    map_done(&seen);
    map_done(&totals);
    return status;
}

static bool has_dests_of(const MappingDest *dests, size_t count, Slice cluster) {
    for (size_t i = 0; i < count; i++)
        if (slice_equal(dests[i].cluster, cluster))
            return true;
    return false;
}

/* One that is for other clusters is never chosen. */
static Status add_share(Mapping *mapping, const MappingDest *dest, bool is_ours, Buf *out_error) {
    Share *share = &mapping->shares[mapping->share_count];
    unsigned before = mapping->share_count ? share[-1].below : 0;
    Status status = transform_new(mapping->from, dest->dest, false, out_error, &share->transform);
    if (status != OK)
        return status;
    share->below = before + (is_ours ? dest->weight_percent : 0);
    share->asked = *dest;
    share->asked.dest.ptr = mem_copy(dest->dest.ptr, dest->dest.len);
    share->asked.cluster.ptr = mem_copy(dest->cluster.ptr, dest->cluster.len);
    mapping->share_count++;
    return OK;
}

Status mapping_new(Slice from, const MappingDest *dests, size_t count, Slice cluster,
                   Buf *out_error, Mapping **out_mapping) {
    Buf unwanted = {0};
    Buf *error = out_error ? out_error : &unwanted;
    Status status = check(from, dests, count, error);
    Mapping *mapping = NULL;
    if (status == OK) {
        mapping = mem_zalloc(sizeof *mapping + count * sizeof mapping->shares[0]);
        mapping->from_text = mem_copy(from.ptr, from.len);
        mapping->from = slice_from(mapping->from_text, from.len);
        mapping->has_wildcard = subject_has_wildcard(from);
    }
    Slice ours = has_dests_of(dests, count, cluster) ? cluster : (Slice){0};
    for (size_t i = 0; status == OK && i < count; i++) {
        mapping->drops_rest |= slice_equal(dests[i].dest, from);
        status = add_share(mapping, &dests[i], slice_equal(dests[i].cluster, ours), error);
    }
    buf_done(&unwanted);
    if (status == OK)
        *out_mapping = mapping;
    else
        mapping_free(mapping);
    return status;
}

void mapping_free(Mapping *mapping) {
    if (mapping == NULL)
        return;
    for (size_t i = 0; i < mapping->share_count; i++) {
        transform_free(mapping->shares[i].transform);
        mem_free((void *)(uintptr_t)mapping->shares[i].asked.dest.ptr);
        mem_free((void *)(uintptr_t)mapping->shares[i].asked.cluster.ptr);
    }
    mem_free(mapping->from_text);
    mem_free(mapping);
}

void account_each_mapping(const Account *account,
                          void (*each)(void *cookie, Slice from, const MappingDest *dests,
                                       size_t count),
                          void *cookie) {
    ASSERT_HOME(account->bus);
    for (size_t i = 0; i < account->mapping_count; i++) {
        const Mapping *mapping = account->mappings[i];
        MappingDest *dests = mem_alloc((mapping->share_count + 1) * sizeof *dests);
        for (size_t k = 0; k < mapping->share_count; k++)
            dests[k] = mapping->shares[k].asked;
        each(cookie, mapping->from, dests, mapping->share_count);
        mem_free(dests);
    }
}

static bool has_mapping(Mapping *const *mappings, size_t count, Slice from) {
    for (size_t i = 0; i < count; i++)
        if (slice_equal(mappings[i]->from, from))
            return true;
    return false;
}

uint64_t account_mapping_at(const Account *account, Slice subject) {
    if (account->mapping_count == 0)
        return 0;
    return subject_has_wildcard(subject)
               ? has_mapping(account->mappings, account->mapping_count, subject)
               : map_get(&account->literal_mappings, subject) != NULL;
}

/* Which subjects are wanted by mappings, and were not, or are not any more. */
static void tell_taps(Account *account, Mapping *const *old, size_t old_count, Mapping *const *now,
                      size_t now_count, bool is_wanted) {
    if (account->taps == NULL)
        return;
    Map known = {0};
    for (size_t i = 0; i < old_count; i++)
        (void)map_put(&known, old[i]->from, old[i]);
    for (size_t i = 0; i < now_count; i++) {
        Slice from = now[i]->from;
        if (map_put(&known, from, now[i]))
            continue;
        uint64_t others = interest_count_near(&account->interest, from, (Slice){0});
        for (InterestTap *tap = account->taps; tap; tap = tap->next)
            tap->changed(tap, from, (Slice){0}, others + !is_wanted, others + is_wanted);
    }
    map_done(&known);
}

void account_set_mappings(Account *account, Mapping **mappings, size_t count) {
    ASSERT_HOME(account->bus);
    Mapping **old = account->mappings;
    size_t old_count = account->mapping_count;
    use_mappings(account, mappings, count);
    tell_taps(account, old, old_count, account->mappings, count, true);
    tell_taps(account, account->mappings, count, old, old_count, false);
    for (size_t i = 0; i < old_count; i++)
        mapping_free(old[i]);
    mem_free(old);
}

static void use_mappings(Account *account, Mapping **mappings, size_t count) {
    map_done(&account->literal_mappings);
    account->mappings = NULL;
    account->mapping_count = count;
    account->has_wildcard_mappings = false;
    if (count == 0)
        return;
    account->mappings = mem_alloc(count * sizeof *mappings);
    memcpy(account->mappings, mappings, count * sizeof *mappings);
    for (size_t i = 0; i < count; i++) {
        Mapping *mapping = mappings[i];
        account->has_wildcard_mappings |= mapping->has_wildcard;
        if (!mapping->has_wildcard && !map_get(&account->literal_mappings, mapping->from))
            (void)map_put(&account->literal_mappings, mapping->from, mapping);
    }
}

static const Mapping *find(const Account *account, Slice subject) {
    const Mapping *mapping = map_get(&account->literal_mappings, subject);
    if (mapping || !account->has_wildcard_mappings)
        return mapping;
    for (size_t i = 0; i < account->mapping_count; i++)
        if (account->mappings[i]->has_wildcard &&
            subject_matches(account->mappings[i]->from, subject))
            return account->mappings[i];
    return NULL;
}

static Slice map_by(const Mapping *mapping, Account *account, Slice subject) {
    ASSERT_HOME(account->bus);
    Rand *rand = &account->bus->home->rand;
    Buf *mapped = &account->bus->mapped;
    bool is_whole = mapping->share_count > 0 && mapping->shares[0].below == 100;
    unsigned die = is_whole ? 0 : (unsigned)rand_below(rand, 100);
    buf_clear(mapped);
    for (size_t i = 0; i < mapping->share_count; i++)
        if (die < mapping->shares[i].below) {
            (void)transform_apply(mapping->shares[i].transform, subject, rand, mapped);
            return slice_first(buf_slice(mapped),
                               mapped->len > TRANSFORM_BYTES_MAX ? 0 : mapped->len);
        }
    if (!mapping->drops_rest)
        buf_append(mapped, subject);
    return buf_slice(mapped);
}

/* Apart, so that accounts without mappings pay for one comparison. */
static __attribute__((noinline)) Slice find_and_map(Account *account, Slice subject) {
    const Mapping *mapping = find(account, subject);
    return mapping ? map_by(mapping, account, subject) : subject;
}

Slice account_map_subject(Account *account, Slice subject) {
    return __builtin_expect(account->mapping_count == 0, 1) ? subject
                                                            : find_and_map(account, subject);
}
