#include "command/object_check.h"

#include "object/digests.h"
#include "proto/base64.h"
#include "proto/bucket.h"
#include "stream/write/object/version_guard.h"

/* The chunks of one nuid. They precede its metadata, which several messages may have. */
typedef struct Content {
    Hasher *hasher; /* NULL: digest is set */
    uint64_t bytes;
    char digest[DIGEST_LEN_MAX];
    char nuid[];
} Content;

static Content *need_content(ObjectCheck *check, Slice nuid) {
    Content *content = map_get(&check->contents, nuid);
    if (content)
        return content;
    content = mem_zalloc(sizeof *content + nuid.len);
    content->hasher = hasher_new(DIGEST_BIT(DIGEST_SHA256));
    if (nuid.len)
        memcpy(content->nuid, nuid.ptr, nuid.len);
    map_put(&check->contents, slice_from(content->nuid, nuid.len), content);
    return content;
}

static void end_content(Content *content) {
    Digests digests;
    if (!content->hasher)
        return;
    hasher_result(content->hasher, &digests);
    memcpy(content->digest, digests.bytes[DIGEST_SHA256], sizeof content->digest);
    hasher_free(content->hasher);
    content->hasher = NULL;
}

/* Clients differ in the alphabet and the padding of "SHA-256=<base64>". */
static bool has_digest(const Content *content, Slice digest) {
    Buf given = {0}, own = {0};
    for (size_t i = slice_find(digest, '='); i < digest.len; i++)
        if (digest.ptr[i] != '=')
            buf_append_char(&given, (char)(digest.ptr[i] == '+'   ? '-'
                                           : digest.ptr[i] == '/' ? '_'
                                                                  : digest.ptr[i]));
    base64_write_url(&own, slice_from(content->digest, sizeof content->digest));
    const bool is_equal = slice_equal(
        buf_slice(&given), slice_first(buf_slice(&own), slice_find(buf_slice(&own), '=')));
    buf_done(&given);
    buf_done(&own);
    return is_equal;
}

static void check_object(ObjectCheck *check, const ObjectMeta *meta, int64_t time_ns) {
    Content *content = need_content(check, meta->nuid);
    end_content(content);
    if (content->bytes < meta->size && time_ns <= check->limited_until_ns) /* it has expired */
        return;
    check->objects++;
    if (content->bytes == meta->size && (!meta->digest.len || has_digest(content, meta->digest)))
        return;
    if (check->corrupt++ == 0)
        buf_append(&check->first_corrupt, meta->name);
}

/* A mirror has the subjects of its origin, so any bucket's name counts. */
void object_check_add(ObjectCheck *check, const ArchiveItem *message) {
    Slice rest = message->subject, part = {0};
    ObjectMeta meta;
    for (int i = 0; i < 3 && slice_starts_with(message->subject, LIT(OBJECT_SUBJECT_PREFIX)); i++)
        (void)slice_cut(&rest, '.', &part);
    if (slice_equal(part, LIT("C"))) {
        Content *content = need_content(check, rest);
        content->bytes += message->payload.len;
        if (content->hasher)
            hasher_update(content->hasher, message->payload);
    } else if (slice_equal(part, LIT("M")) ||
               slice_starts_with(message->subject, LIT(VERSION_SUBJECT_PREFIX))) {
        Arena *arena = arena_new_small();
        if (object_meta_parse(message->payload, arena, &meta) == OK && !meta.deleted &&
            !meta.is_link)
            check_object(check, &meta, message->time_ns);
        arena_free(arena);
    }
}

void object_check_done(ObjectCheck *check) {
    Slice nuid;
    void *content;
    for (size_t at = 0; map_next(&check->contents, &at, &nuid, &content);)
        end_content(content);
    map_done_with_values(&check->contents);
    buf_done(&check->first_corrupt);
}
