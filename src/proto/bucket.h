/* How clients lay out key-value buckets and object stores in streams.
 *
 *   stream KV_<bucket>    $KV.<bucket>.<key>             a value, or a marker with KV-Operation
 *   stream OBJ_<bucket>   $O.<bucket>.C.<nuid>           the chunks of an object
 *                         $O.<bucket>.M.<base64 name>    its metadata, as JSON */
#pragma once

#include "base/arena.h"
#include "base/buf.h"
#include "base/status.h"

#define KV_STREAM_PREFIX      "KV_"
#define KV_SUBJECT_PREFIX     "$KV."
#define KV_OPERATION          "KV-Operation"
#define KV_DELETE             "DEL"
#define KV_PURGE              "PURGE"
#define OBJECT_STREAM_PREFIX  "OBJ_"
#define OBJECT_SUBJECT_PREFIX "$O."

static inline bool bucket_is_kv_stream(Slice stream) {
    return slice_starts_with(stream, LIT(KV_STREAM_PREFIX));
}
static inline bool bucket_is_object_stream(Slice stream) {
    return slice_starts_with(stream, LIT(OBJECT_STREAM_PREFIX));
}
static inline Slice bucket_of_object_stream(Slice stream) {
    return slice_from_at(stream, sizeof OBJECT_STREAM_PREFIX - 1);
}
/* What a domain's API prefix may stand before. nats-server has "$OBJ." there, not "$O.". */
static inline bool bucket_is_domain_subject(Slice subject) {
    return slice_starts_with(subject, LIT(KV_SUBJECT_PREFIX)) ||
           slice_starts_with(subject, LIT("$OBJ."));
}

/* The results are in arena. */
Slice bucket_kv_stream(Arena *arena, Slice bucket);
Slice bucket_kv_subject(Arena *arena, Slice bucket, Slice key);
Slice bucket_object_stream(Arena *arena, Slice bucket);

typedef enum ObjectPart { OBJECT_CHUNK = 'C', OBJECT_META = 'M' } ObjectPart;

/* Appends "$O.<bucket>.<part>.<tail>". */
void object_subject_write(Buf *out, Slice bucket, ObjectPart part, Slice tail);
bool object_subject_is(Slice subject, Slice bucket, ObjectPart part);
/* The subject may be that of any bucket. */
bool object_subject_is_chunk(Slice subject);

/* The part of an object's metadata that the server reads. */
typedef struct ObjectMeta {
    Slice nuid, digest;
    uint64_t size, chunks;
    bool deleted, has_options, is_link;
    Slice link_bucket;
    /* JSON values of any kind, or empty: object/object_info.c reads them. */
    Slice name, description, headers, metadata, link_name, max_chunk_size, hw_s3;
} ObjectMeta;

/* Its texts lie in json or in arena. ERR_CORRUPT: no client writes such metadata. */
MUST_CHECK Status object_meta_parse(Slice json, Arena *arena, ObjectMeta *out_meta);
