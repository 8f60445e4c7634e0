#include "admin/bucket/bucket_usage.h"

#include "admin/bucket/bucket_access.h"
#include "admin/bucket/key_headers.h"
#include "admin/bucket/key_walk.h"
#include "admin/bucket/progress.h"
#include "base/varint.h"
#include "proto/bucket.h"
#include "proto/subject.h"

/* docs/internals/format.md describes these subjects and their records. */
#define VERSION_START "$HW.V."
#define UPLOAD_START  "$HW.U."
enum { UPLOAD_RECORD_VERSION = 1, UPLOAD_IS_OPEN = 0, UPLOAD_HEAD_TOKENS = 3 };

typedef struct Census {
    Side *side;
    const json_t *config;
    BucketUsage usage;
    Progress progress;
    uint64_t visited;
    Buf start, chunk_start; /* of keys or descriptions, and of chunks */
    Buf open_upload;        /* the subjects of its parts begin with this */
    Arena *arena;
} Census;

static bool add(Census *census, Share share, uint64_t count, uint64_t bytes) {
    census->usage.counts[share] += count;
    census->usage.bytes[share] += bytes;
    progress_show(&census->progress, ++census->visited);
    return true;
}

static bool add_message(Census *census, Share share, const KeyEntry *entry) {
    return add(census, share, 1,
               bucket_message_bytes(census->config, entry->subject, entry->headers, entry->value));
}

static bool walk(Census *census, Slice prefix, bool wants_values,
                 bool (*visit)(void *cookie, const KeyEntry *entry)) {
    return key_walk_all(&(KeyWalk){.side = census->side,
                                   .stream = text_of(census->config, "name"),
                                   .prefix = prefix,
                                   .wants_values = wants_values,
                                   .wants_markers = true,
                                   .visit = visit,
                                   .cookie = census});
}

/* ---- key-value buckets ---- */

static bool count_key(void *cookie, const KeyEntry *entry) {
    Census *census = cookie;

    if (entry->is_marker)
        return add_message(census, SHARE_MARKERS, entry);
    if (key_subject_is_page(entry->subject) && !entry->is_damaged)
        return add_message(census, SHARE_PAGES, entry);
    const bool is_known = slice_starts_with(entry->subject, buf_slice(&census->start)) &&
                          !entry->is_damaged && !key_unknown_kind(entry->headers).len;
    return add_message(census, is_known ? SHARE_CURRENT : SHARE_UNKNOWN, entry);
}

static bool count_keys(Census *census) {
    bucket_write_key_start(&census->start, census->config);
    return walk(census, LIT(""), true, count_key);
}

/* ---- object buckets ---- */

static bool count_description(void *cookie, const KeyEntry *entry) {
    Census *census = cookie;
    const bool is_old = slice_starts_with(entry->subject, LIT(VERSION_START));
    ObjectMeta meta;

    arena_reset(census->arena);
    if (entry->is_marker)
        return add_message(census, SHARE_MARKERS, entry);
    if (entry->is_damaged || object_meta_parse(entry->value, census->arena, &meta) != OK)
        return add_message(census, SHARE_UNKNOWN, entry);
    if (meta.deleted)
        return add_message(census, SHARE_MARKERS, entry);
    return add(census, is_old ? SHARE_OLD : SHARE_CURRENT, 1, meta.size);
}

/* The head of an upload sorts right before its parts. A head begins with its version and stage,
 * and a part with its version, number, attempt and size. */
static bool count_upload(void *cookie, const KeyEntry *entry) {
    Census *census = cookie;
    const bool is_head = subject_token_count(entry->subject) == UPLOAD_HEAD_TOKENS;
    uint64_t numbers[4] = {0};
    Slice rest = entry->value;

    for (size_t i = 0; i < (is_head ? 2 : 4); i++)
        if (varint_read(&rest, &numbers[i]) != OK || numbers[0] != UPLOAD_RECORD_VERSION)
            return add_message(census, SHARE_UNKNOWN, entry);
    if (is_head && numbers[1] == UPLOAD_IS_OPEN) {
        buf_clear(&census->open_upload);
        buf_printf(&census->open_upload, "%.*s.", SLICE_ARG(entry->subject));
        return add(census, SHARE_UPLOADS, 1, 0);
    }
    const bool is_open = census->open_upload.len &&
                         slice_starts_with(entry->subject, buf_slice(&census->open_upload));
    return add(census, SHARE_UPLOADS, 0, is_open ? numbers[3] : 0);
}

static bool count_stranger(void *cookie, const KeyEntry *entry) {
    Census *census = cookie;
    const Slice known[] = {buf_slice(&census->start), buf_slice(&census->chunk_start),
                           LIT(VERSION_START), LIT(UPLOAD_START)};

    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++)
        if (slice_starts_with(entry->subject, known[i]))
            return add(census, SHARE_UNKNOWN, 0, 0);
    return add(census, SHARE_UNKNOWN, 1, 0);
}

/* The last walk reads no values, as it passes the chunks. */
static bool count_objects(Census *census) {
    const Slice bucket = bucket_of_object_stream(bucket_subject_stream(census->config));

    object_subject_write(&census->start, bucket, OBJECT_META, LIT(""));
    object_subject_write(&census->chunk_start, bucket, OBJECT_CHUNK, LIT(""));
    return walk(census, buf_slice(&census->start), true, count_description) &&
           walk(census, LIT(VERSION_START), true, count_description) &&
           walk(census, LIT(UPLOAD_START), true, count_upload) &&
           walk(census, LIT(""), false, count_stranger);
}

bool bucket_usage_read(Side *side, const json_t *info, BucketUsage *out_usage) {
    Census census = {.side = side,
                     .config = json_object_get(info, "config"),
                     .progress = progress_begin("Read", "entries", 0),
                     .arena = arena_new()};
    BucketUsage *usage = &census.usage;
    const bool has_keys = bucket_is_kv_stream(slice_of_text(text_of(census.config, "name")));
    const bool is_done = has_keys ? count_keys(&census) : count_objects(&census);
    const json_int_t old = state_of(info, "messages") - state_of(info, "num_subjects");
    uint64_t rest = (uint64_t)state_of(info, "bytes");

    for (Share share = 0; share < SHARES; share++)
        rest -= usage->bytes[share] < rest ? usage->bytes[share] : rest;
    if (has_keys && old > 0) { /* the walk has seen only the last message of each key */
        usage->counts[SHARE_OLD] = (uint64_t)old;
        usage->bytes[SHARE_OLD] = rest;
    } else {
        usage->other_bytes = rest;
    }
    progress_clear(&census.progress);
    if (is_done)
        *out_usage = *usage;
    buf_done(&census.start);
    buf_done(&census.chunk_start);
    buf_done(&census.open_upload);
    arena_free(census.arena);
    return is_done;
}
