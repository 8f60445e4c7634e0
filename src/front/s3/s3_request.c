/* Looks up the headers and parameters of a request, and translates the names of buckets. */
#include "front/s3/s3_request.h"

#include "base/limits.h"
#include "proto/bucket.h"

enum { NATS_NAME_BYTES_MAX = LIMIT_NAME_BYTES - (sizeof OBJECT_STREAM_PREFIX - 1) };

const Slice *s3_find_pair(ObjectPairs pairs, Slice name) {
    for (size_t i = 0; i < pairs.len; i++)
        if (slice_equal(pairs.at[i].name, name))
            return &pairs.at[i].value;
    return NULL;
}

const Slice *s3_header(const S3Request *request, Slice name) {
    return s3_find_pair(request->headers, name);
}

const Slice *s3_parameter(const S3Request *request, Slice name) {
    return s3_find_pair(request->parameters, name);
}

static bool is_digit(char c) {
    return c >= '0' && c <= '9';
}

static bool is_lower_or_digit(char c) {
    return (c >= 'a' && c <= 'z') || is_digit(c);
}

bool s3_bucket_name_is_standard(Slice spelled) {
    if (spelled.len < 3 || spelled.len > 63)
        return false;
    size_t labels = 0;
    bool is_numeric = true;
    for (Slice label; slice_cut(&spelled, '.', &label); labels++) {
        if (label.len == 0 || label.ptr[0] == '-' || label.ptr[label.len - 1] == '-')
            return false;
        for (size_t i = 0; i < label.len; i++) {
            if (!is_lower_or_digit(label.ptr[i]) && label.ptr[i] != '-')
                return false;
            is_numeric = is_numeric && is_digit(label.ptr[i]);
        }
    }
    return !(is_numeric && labels == 4); /* an IP address */
}

static bool is_nats_name(Slice name) {
    for (size_t i = 0; i < name.len; i++) {
        const char c = name.ptr[i];
        if (!is_lower_or_digit(c) && !(c >= 'A' && c <= 'Z') && c != '-' && c != '_')
            return false;
    }
    return name.len > 0 && name.len <= NATS_NAME_BYTES_MAX;
}

static Slice replace(Arena *arena, Slice text, char from, char to) {
    char *copy = arena_alloc(arena, text.len + 1);
    for (size_t i = 0; i < text.len; i++)
        copy[i] = (char)(text.ptr[i] == from ? to : text.ptr[i]);
    copy[text.len] = '\0';
    return slice_from(copy, text.len);
}

bool s3_bucket_name(Slice spelled, Arena *arena, Slice *out_bucket) {
    if (!is_nats_name(spelled) && !s3_bucket_name_is_standard(spelled))
        return false;
    *out_bucket = replace(arena, spelled, '.', '_');
    return true;
}

Slice s3_bucket_spelling(Arena *arena, Slice bucket) {
    const Slice dotted = replace(arena, bucket, '_', '.');
    return s3_bucket_name_is_standard(dotted) ? dotted : bucket;
}
