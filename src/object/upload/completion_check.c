#include "object/upload/completion_check.h"

#include "proto/base64.h"

__attribute__((format(printf, 3, 4))) static ObjectResult refuse(Arena *arena, ObjectStatus status,
                                                                 const char *format, ...) {
    Buf reason = {0};
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&reason, format, arguments);
    va_end(arguments);
    return (ObjectResult){status, upload_text_in(arena, &reason)};
}

Slice completion_etag(const Completion *completion, Arena *arena) {
    Buf text = {0};
    Digests digests;
    for (size_t i = 0; i < completion->part_count; i++)
        buf_append_bytes(&text, completion->parts[i].md5, UPLOAD_MD5_LEN);
    digests_of(buf_slice(&text), DIGEST_BIT(DIGEST_MD5), &digests);
    buf_clear(&text);
    digest_write_hex(&text, digests_get(&digests, DIGEST_MD5));
    buf_printf(&text, "-%zu", completion->part_count);
    return upload_text_in(arena, &text);
}

/* ---- the parts ---- */

static const UploadPart *part_at(const UploadSession *session, const Completion *completion,
                                 size_t at) {
    return upload_session_part(session, completion->parts[at].number);
}

static ObjectResult check_part(const UploadSession *session, const ListedPart *listed,
                               Arena *arena) {
    const UploadPart *part = upload_session_part(session, listed->number);
    const PartChecksum *checksum = &listed->checksum;
    if (!part)
        return refuse(arena, OBJECT_INVALID_PART, "Part %u was not uploaded.", listed->number);
    if (memcmp(part->md5, listed->md5, UPLOAD_MD5_LEN) != 0)
        return refuse(arena, OBJECT_INVALID_PART, "Part %u has another ETag.", listed->number);
    if (checksum->kind &&
        (checksum->kind != part->checksum.kind ||
         !slice_equal(part_checksum_bytes(checksum), part_checksum_bytes(&part->checksum))))
        return refuse(arena, OBJECT_INVALID_PART, "Part %u was not uploaded with that checksum.",
                      listed->number);
    if (session->head.is_composite && !checksum->kind)
        return refuse(arena, OBJECT_INVALID,
                      "The upload was created for %.*s checksums, but part %u is listed without.",
                      SLICE_ARG(digest_name(session->head.checksum_kind)), listed->number);
    return (ObjectResult){OBJECT_OK};
}

static ObjectResult check_parts(const UploadSession *session, const Completion *completion,
                                Arena *arena, Summary *summary) {
    const size_t count = completion->part_count;
    for (size_t i = 0; i < count; i++) {
        const ObjectResult result = check_part(session, &completion->parts[i], arena);
        if (result.status != OBJECT_OK)
            return result;
    }
    if (session->head.is_composite && completion->parts[count - 1].number != count) {
        summary->fault = FAULT_GAP;
        return refuse(arena, OBJECT_INVALID,
                      "With a composite checksum, part numbers must be consecutive from 1.");
    }
    for (size_t i = 0; i < count; i++) {
        const UploadPart *part = part_at(session, completion, i);
        if (part->size < UPLOAD_PART_BYTES_MIN && i + 1 < count)
            return refuse(arena, OBJECT_PART_TOO_SMALL,
                          "Part %u has %llu bytes. Only the last part may have less than 5 MiB.",
                          part->number, (unsigned long long)part->size);
        summary->size += part->size;
    }
    if (completion->has_size && completion->size != summary->size)
        return refuse(arena, OBJECT_INVALID, "The parts have %llu bytes, not the expected %llu.",
                      (unsigned long long)summary->size, (unsigned long long)completion->size);
    return (ObjectResult){OBJECT_OK};
}

/* ---- the checksum ---- */

/* False: a part has no checksum of that kind. */
static bool write_checksum(Buf *out, const UploadSession *session, const Completion *completion,
                           const ObjectChecksum *checksum) {
    const DigestKind kind = checksum->kind;
    Digests digests = {0}; /* a CRC of no bytes is 0 */
    for (size_t i = 0; i < completion->part_count; i++) {
        const UploadPart *part = part_at(session, completion, i);
        if (part->checksum.kind != kind)
            return false;
        if (checksum->is_composite)
            buf_append(out, part_checksum_bytes(&part->checksum));
        else
            digest_combine_crc(kind, digests.bytes[kind], part->checksum.bytes, part->size);
    }
    if (checksum->is_composite)
        digests_of(buf_slice(out), DIGEST_BIT(kind), &digests);
    buf_clear(out);
    base64_write(out, digests_get(&digests, kind));
    if (checksum->is_composite)
        buf_printf(out, "-%zu", completion->part_count);
    return true;
}

static bool is_expected(Slice actual, Slice expected) {
    return slice_equal(actual, expected) ||
           slice_equal(slice_first(actual, slice_find(actual, '-')), expected);
}

/* An upload that was created without an algorithm gets the one that its completion names. */
static ObjectResult check_checksum(const UploadSession *session, const Completion *completion,
                                   Arena *arena, Summary *summary) {
    const ObjectChecksum *expected = &completion->checksum;
    ObjectChecksum *checksum = &summary->checksum;
    *checksum = (ObjectChecksum){session->head.checksum_kind, session->head.is_composite};
    if (!checksum->kind && expected->kind)
        *checksum = (ObjectChecksum){
            expected->kind, !upload_can_combine(expected->kind) || expected->is_composite ||
                                slice_find(expected->text, '-') < expected->text.len};
    if (!checksum->kind)
        return (ObjectResult){OBJECT_OK};

    Buf text = {0};
    const bool is_known = write_checksum(&text, session, completion, checksum);
    checksum->text = upload_text_in(arena, &text);
    if (!is_known || (expected->kind && expected->kind != checksum->kind))
        return refuse(arena, OBJECT_INVALID, "The parts were not uploaded with %.*s checksums.",
                      SLICE_ARG(digest_name(is_known ? expected->kind : checksum->kind)));
    summary->fault = FAULT_CHECKSUM;
    if (completion->has_checksum_type && expected->is_composite != checksum->is_composite)
        return refuse(arena, OBJECT_INVALID, "The upload was created for another checksum type.");
    if (expected->kind && !is_expected(checksum->text, expected->text))
        return refuse(arena, OBJECT_INVALID, "The object's %.*s checksum is not the expected one.",
                      SLICE_ARG(digest_name(checksum->kind)));
    summary->fault = FAULT_OTHER;
    return (ObjectResult){OBJECT_OK};
}

ObjectResult completion_check(const UploadSession *session, const Completion *completion,
                              Arena *arena, Summary *out_summary) {
    *out_summary = (Summary){0};
    const ObjectResult result = check_parts(session, completion, arena, out_summary);
    if (result.status != OBJECT_OK)
        return result;
    out_summary->etag = completion_etag(completion, arena);
    return check_checksum(session, completion, arena, out_summary);
}

const ObjectPartInfo *completion_parts(const UploadSession *session, const Completion *completion,
                                       const Summary *summary, Arena *arena) {
    ObjectPartInfo *parts = arena_alloc(arena, completion->part_count * sizeof *parts);
    for (size_t i = 0; i < completion->part_count; i++) {
        const UploadPart *part = part_at(session, completion, i);
        Buf checksum = {0};
        if (summary->checksum.kind)
            base64_write(&checksum, part_checksum_bytes(&part->checksum));
        parts[i] = (ObjectPartInfo){part->number, part->size, upload_text_in(arena, &checksum)};
    }
    return parts;
}
