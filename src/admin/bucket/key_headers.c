#include "admin/bucket/key_headers.h"

#include "io/clock.h"
#include "proto/bucket.h"
#include "proto/headers.h"

/* A TTL is rounded up to a second, and begins when its message is stored. */
enum { ROUNDING_MS_MAX = 2000 };
/* The Redis port sets no TTL for an expiry that is a century away. */
static const int64_t FAR_MS = (int64_t)50 * 365 * 24 * 3600 * 1000;

Slice key_header(Slice headers, Slice name) {
    Slice value = {0};
    return headers.len && header_get(headers, name, &value) ? value : LIT("");
}

CollectionType key_collection_type(Slice headers) {
    const Slice name = key_header(headers, TYPE_HEADER);
    CollectionType type = 0;

    while (type < COLLECTION_TYPES && !slice_equal(name, COLLECTION_TYPE_NAMES[type]))
        type++;
    return type;
}

Slice key_unknown_kind(Slice headers) {
    const Slice operation = key_header(headers, LIT(KV_OPERATION));

    if (slice_equal(operation, LIT(KV_DELETE)) || slice_equal(operation, LIT(KV_PURGE)))
        return LIT("");
    if (operation.len && !slice_equal(operation, LIT("PUT")))
        return operation;
    const Slice name = key_header(headers, TYPE_HEADER);
    const bool is_known =
        key_collection_type(headers) != COLLECTION_TYPES || slice_equal(name, LIT("string"));
    return is_known ? LIT("") : name;
}

Slice key_tree_type(Slice headers) {
    return key_header(headers, LIT("HW-Tree")).len ? key_header(headers, TYPE_HEADER) : LIT("");
}

bool key_subject_is_page(Slice subject) {
    return slice_equal(subject, LIT("$HW.C")) || slice_starts_with(subject, LIT("$HW.C."));
}

bool key_header_is_own(Slice name) {
    if (slice_equal(name, TYPE_HEADER))
        return true;
    return !slice_starts_with(name, LIT("Nats-")) && !slice_starts_with(name, LIT("HW-")) &&
           !slice_equal(name, LIT(KV_OPERATION));
}

int64_t key_expires_ms(Slice headers) {
    int64_t ms;
    return slice_parse_i64(key_header(headers, REDIS_EXPIRES_HEADER), &ms) == OK && ms > 0 ? ms : 0;
}

bool key_has_exact_expiry(Slice headers, int64_t expires_ns) {
    const int64_t exact_ms = key_expires_ms(headers);

    if (expires_ns == 0 || expires_ns == INT64_MAX)
        return exact_ms > clock_wall_ns() / NS_PER_MS + FAR_MS;
    const int64_t ends_ms = expires_ns / NS_PER_MS;
    return exact_ms && exact_ms <= ends_ms && ends_ms - ROUNDING_MS_MAX < exact_ms;
}

void key_write_own_headers(Buf *out, Slice headers, bool keeps_expiry) {
    const size_t begin = out->len;
    Slice name, value;

    for (size_t at = 0; header_next(headers, &at, &name, &value);) {
        if (!key_header_is_own(name) && !(keeps_expiry && slice_equal(name, REDIS_EXPIRES_HEADER)))
            continue;
        if (out->len == begin)
            header_begin(out, LIT(""));
        header_append(out, name, value);
    }
    if (out->len > begin)
        header_end(out);
}

bool key_is_lease(Slice headers, int64_t *out_expires_ns) {
    int64_t expires_ms;

    if (!key_header(headers, LIT("HW-Lease")).len)
        return false;
    if (slice_parse_i64(key_header(headers, LIT("HW-Copied-Expiry")), &expires_ms) != OK ||
        expires_ms <= 0 || expires_ms >= INT64_MAX / NS_PER_MS)
        return true;
    *out_expires_ns = expires_ms * NS_PER_MS;
    return false;
}
