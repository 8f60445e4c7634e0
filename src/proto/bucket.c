#include "proto/bucket.h"

#include <string.h>

#include "proto/json.h"
#include "proto/subject.h"

static Slice join(Arena *arena, const Slice *parts, size_t count) {
    size_t len = 0;
    for (size_t i = 0; i < count; i++)
        len += parts[i].len;
    char *text = arena_alloc(arena, len);
    for (size_t i = 0, at = 0; i < count; at += parts[i++].len)
        if (parts[i].len)
            memcpy(text + at, parts[i].ptr, parts[i].len);
    return slice_from(text, len);
}

Slice bucket_kv_stream(Arena *arena, Slice bucket) {
    return join(arena, (const Slice[]){LIT(KV_STREAM_PREFIX), bucket}, 2);
}

Slice bucket_kv_subject(Arena *arena, Slice bucket, Slice key) {
    return join(arena, (const Slice[]){LIT(KV_SUBJECT_PREFIX), bucket, LIT("."), key}, 4);
}

Slice bucket_object_stream(Arena *arena, Slice bucket) {
    return join(arena, (const Slice[]){LIT(OBJECT_STREAM_PREFIX), bucket}, 2);
}

void object_subject_write(Buf *out, Slice bucket, ObjectPart part, Slice tail) {
    const char middle[] = {'.', (char)part, '.'};
    buf_append_lit(out, OBJECT_SUBJECT_PREFIX);
    buf_append(out, bucket);
    buf_append_bytes(out, middle, sizeof middle);
    buf_append(out, tail);
}

bool object_subject_is(Slice subject, Slice bucket, ObjectPart part) {
    const Slice prefix = LIT(OBJECT_SUBJECT_PREFIX);
    const char middle[] = {'.', (char)part, '.'};
    return slice_starts_with(subject, prefix) &&
           slice_starts_with(slice_from_at(subject, prefix.len), bucket) &&
           slice_starts_with(slice_from_at(subject, prefix.len + bucket.len),
                             slice_from(middle, sizeof middle));
}

bool object_subject_is_chunk(Slice subject) {
    return slice_starts_with(subject, LIT(OBJECT_SUBJECT_PREFIX)) &&
           slice_equal(subject_token(subject, 2), LIT("C"));
}

static const JsonField link_rows[] = {
    JSON_ROW(ObjectMeta, link_bucket, "bucket", JSON_STRING),
    JSON_ROW(ObjectMeta, link_name, "name", JSON_RAW),
};
static const JsonSchema link_schema = JSON_SCHEMA("ObjectLink", link_rows);
static const JsonField option_rows[] = {
    JSON_OBJECT_ROW("link", &link_schema, offsetof(ObjectMeta, is_link)),
    JSON_ROW(ObjectMeta, max_chunk_size, "max_chunk_size", JSON_RAW),
};
static const JsonSchema options_schema = JSON_SCHEMA("ObjectMetaOptions", option_rows);
static const JsonField meta_rows[] = {
    JSON_ROW(ObjectMeta, nuid, "nuid", JSON_STRING),
    JSON_ROW(ObjectMeta, digest, "digest", JSON_STRING),
    JSON_ROW(ObjectMeta, size, "size", JSON_UINT),
    JSON_ROW(ObjectMeta, chunks, "chunks", JSON_UINT),
    JSON_ROW(ObjectMeta, deleted, "deleted", JSON_BOOL),
    JSON_OBJECT_ROW("options", &options_schema, offsetof(ObjectMeta, has_options)),
    JSON_ROW(ObjectMeta, name, "name", JSON_RAW),
    JSON_ROW(ObjectMeta, description, "description", JSON_RAW),
    JSON_ROW(ObjectMeta, headers, "headers", JSON_RAW),
    JSON_ROW(ObjectMeta, metadata, "metadata", JSON_RAW),
    JSON_ROW(ObjectMeta, hw_s3, "hw_s3", JSON_RAW),
};
static const JsonSchema meta_schema = JSON_SCHEMA("ObjectInfo", meta_rows);

Status object_meta_parse(Slice json, Arena *arena, ObjectMeta *out_meta) {
    ObjectMeta meta = {0};
    if (json_read(json, &meta_schema, JSON_LOOSE, arena, &meta, NULL) != OK)
        return ERR_CORRUPT;
    *out_meta = meta;
    return OK;
}
