/* Finds the puts of a batch that the bucket has already. It reads the bucket in the order of the
 * keys, and jumps over those between them. So the lines of an export take few requests. */
#include "admin/bucket/key_headers.h"
#include "admin/bucket/key_puts.h"
#include "admin/bucket/key_walk.h"
#include "base/sort.h"
#include "base/vec.h"
#include "io/clock.h"
#include "proto/headers.h"

enum {
    PAGE_KEYS_MIN = 4,
    EXPIRY_SLACK_S = 5, /* a TTL is rounded up, and begins when the put is stored */
};

typedef struct Comparison {
    VEC(Put *) puts; /* sorted */
    size_t next;     /* the first that the walk has not passed */
    size_t equal;
    Buf headers;
} Comparison;

static int by_subject(const void *a, const void *b) {
    return key_walk_compare((*(Put *const *)a)->subject, (*(Put *const *)b)->subject);
}

static size_t count_header(Slice block, Slice wanted_name, Slice wanted_value) {
    size_t count = 0;
    Slice name, value;

    for (size_t at = 0; header_next(block, &at, &name, &value);)
        count += slice_equal(name, wanted_name) && slice_equal(value, wanted_value);
    return count;
}

/* libnats sends headers in an order of its own. */
static bool are_headers_equal(Slice a, Slice b) {
    Slice name, value;

    if (a.len != b.len)
        return false;
    for (size_t at = 0; header_next(a, &at, &name, &value);)
        if (count_header(a, name, value) != count_header(b, name, value))
            return false;
    return true;
}

static bool is_expiry_equal(int64_t wanted_ns, int64_t stored_ns) {
    if (wanted_ns == 0 || wanted_ns == EXPIRES_NEVER)
        return stored_ns == 0;
    return stored_ns >= wanted_ns && stored_ns - wanted_ns <= (int64_t)EXPIRY_SLACK_S * NS_PER_S;
}

static bool is_equal(Comparison *comparison, const Put *put, const KeyEntry *entry) {
    buf_clear(&comparison->headers);
    key_write_own_headers(&comparison->headers, entry->headers,
                          key_has_exact_expiry(entry->headers, entry->expires_ns));
    return !entry->is_damaged && slice_equal(put->value, entry->value) &&
           is_expiry_equal(put->expires_ns, entry->expires_ns) &&
           are_headers_equal(put->headers, buf_slice(&comparison->headers)) &&
           !key_unknown_kind(entry->headers).len && !key_tree_type(entry->headers).len &&
           !key_header(entry->headers, LIT("HW-Lease")).len;
}

static bool compare_entry(void *cookie, const KeyEntry *entry) {
    Comparison *comparison = cookie;

    for (; !entry->is_garbled && comparison->next < comparison->puts.len; comparison->next++) {
        Put *put = comparison->puts.at[comparison->next];
        const int order = key_walk_compare(put->subject, entry->subject);
        if (order > 0)
            break;
        put->is_done = order == 0 && is_equal(comparison, put, entry);
        comparison->equal += put->is_done;
    }
    return true;
}

bool key_puts_skip_equal(KeyPuts *puts, size_t *out_count) {
    Comparison comparison = {0};
    KeyWalk walk = {.side = puts->bucket->side,
                    .stream = buf_text(&puts->bucket->stream),
                    .wants_values = true,
                    .visit = compare_entry,
                    .cookie = &comparison,
                    .has_more = true};
    bool is_good = true;

    for (size_t i = 0; i < puts->len; i++)
        if (!puts->batch[i].is_done)
            vec_push(&comparison.puts, &puts->batch[i]);
    sort_vec(&comparison.puts, by_subject);
    for (size_t passed = 0; is_good && walk.has_more && comparison.next < comparison.puts.len;) {
        const size_t first = comparison.next, left = comparison.puts.len - first;
        walk.from = comparison.puts.at[first]->subject;
        walk.limit = (unsigned)(PAGE_KEYS_MIN + (4 * passed < left ? 4 * passed : left));
        is_good = key_walk_page(&walk);
        passed = comparison.next - first;
    }
    *out_count = comparison.equal;
    key_walk_done(&walk);
    vec_done(&comparison.puts);
    buf_done(&comparison.headers);
    return is_good;
}
