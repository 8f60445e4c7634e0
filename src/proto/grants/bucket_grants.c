#include "proto/grants/bucket_grants.h"

#include "base/ascii.h"
#include "base/limits.h"
#include "proto/bucket.h"
#include "proto/json.h"

unsigned bucket_access_parse(Slice text) {
    static const struct {
        Slice text;
        unsigned access;
    } choices[] = {
        {LIT("r"), BUCKET_ACCESS_READ},
        {LIT("a"), BUCKET_ACCESS_APPEND},
        {LIT("ra"), BUCKET_ACCESS_READ | BUCKET_ACCESS_APPEND},
        {LIT("w"), BUCKET_ACCESS_WRITE},
        {LIT("rw"), BUCKET_ACCESS_READ | BUCKET_ACCESS_WRITE},
        {LIT("rwo"), BUCKET_ACCESS_READ | BUCKET_ACCESS_WRITE | BUCKET_ACCESS_OWN},
    };
    for (size_t i = 0; i < sizeof choices / sizeof choices[0]; i++)
        if (slice_equal(text, choices[i].text))
            return choices[i].access;
    return 0;
}

static bool is_separator(char c) {
    return c == '.' || c == '_';
}

static bool is_bucket_name(Slice name) {
    for (size_t i = 0; i < name.len; i++) {
        const char c = ascii_lower(name.ptr[i]);
        if (!(c >= 'a' && c <= 'z') && !(c >= '0' && c <= '9') && c != '-' && !is_separator(c))
            return false;
    }
    return name.len > 0 && name.len + sizeof OBJECT_STREAM_PREFIX - 1 <= LIMIT_NAME_BYTES;
}

static bool is_same_bucket(Slice a, Slice b) {
    if (a.len != b.len)
        return false;
    for (size_t i = 0; i < a.len; i++)
        if (a.ptr[i] != b.ptr[i] && !(is_separator(a.ptr[i]) && is_separator(b.ptr[i])))
            return false;
    return true;
}

/* NULL: none. */
static const char *fault_of(Slice grants, Slice bucket, Slice access) {
    if (!is_bucket_name(bucket))
        return "is not a bucket name: use letters, digits, \".\", \"-\" and \"_\"";
    if (!bucket_access_parse(access))
        return "needs the access r, a, ra, w, rw or rwo";
    if (bucket_grants_find(grants, bucket))
        return "is named twice";
    if (grants.len + bucket.len + access.len + 2 > BUCKET_GRANTS_BYTES_MAX)
        return "does not fit: the buckets of a key may take 4096 bytes";
    return NULL;
}

bool bucket_grants_add(Buf *grants, Slice bucket, Slice access, Buf *out_why) {
    const char *fault = fault_of(buf_slice(grants), bucket, access);

    if (fault) {
        json_go_quote(out_why, slice_first(bucket, LIMIT_NAME_BYTES));
        buf_printf(out_why, " %s", fault);
        return false;
    }
    buf_printf(grants, "%s%.*s:%.*s", grants->len ? " " : "", SLICE_ARG(bucket), SLICE_ARG(access));
    return true;
}

bool bucket_grants_cut(Slice *grants, Slice *out_bucket, Slice *out_access) {
    return grants->len && slice_cut(grants, ' ', out_access) &&
           slice_cut(out_access, ':', out_bucket) && out_bucket->len;
}

unsigned bucket_grants_find(Slice grants, Slice bucket) {
    for (Slice name, access; bucket_grants_cut(&grants, &name, &access);)
        if (is_same_bucket(name, bucket))
            return bucket_access_parse(access);
    return 0;
}
