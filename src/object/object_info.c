/* An object's description, as NATS clients write it (proto/bucket.h), and its member "hw_s3":
 *
 *   etag             without quotes
 *   modified         ns since 1970, if the description was rewritten later
 *   version          its number, in hex
 *   null_version     likewise
 *   checksum_kind    "CRC32" ...
 *   checksum         base64; a composite one ends in "-<parts>"
 *   tags             an object of texts
 *   parts            runs of parts of one size: "1-3:5242880,7:10"
 *   part_checksums   one for each part, with commas between them
 *   sse              true, if the writer has asked for encryption
 *
 * All are optional, and others are ignored. */
#include "io/clock.h"
#include "object/object.h"
#include "object/version/versions.h"
#include "proto/base64.h"
#include "proto/bucket.h"
#include "proto/json.h"
#include "proto/json_members.h"
#include "proto/subject.h"

enum { USUAL_CHUNK_BYTES = 128 * 1024, ETAG_BYTES = 16 };

typedef struct S3Member {
    Slice etag, checksum_kind, checksum, version, null_version;
    int64_t modified_ns;
    Slice tags, parts, part_checksums;
    bool is_encrypted;
} S3Member;

static const JsonField s3_rows[] = {
    JSON_ROW(S3Member, etag, "etag", JSON_STRING),
    JSON_ROW(S3Member, modified_ns, "modified", JSON_INT),
    JSON_ROW(S3Member, checksum_kind, "checksum_kind", JSON_STRING),
    JSON_ROW(S3Member, checksum, "checksum", JSON_STRING),
    JSON_ROW(S3Member, version, "version", JSON_STRING),
    JSON_ROW(S3Member, null_version, "null_version", JSON_STRING),
    JSON_ROW(S3Member, tags, "tags", JSON_RAW),
    JSON_ROW(S3Member, parts, "parts", JSON_STRING),
    JSON_ROW(S3Member, part_checksums, "part_checksums", JSON_STRING),
    JSON_ROW(S3Member, is_encrypted, "sse", JSON_BOOL),
};
static const JsonSchema s3_schema = JSON_SCHEMA("S3", s3_rows);
static const JsonSchema s3_brief_schema = {"S3", s3_rows, 6};

/* ---- parsing: what a client's read does not depend on counts as absent if it is malformed ---- */

static bool begins_with(Slice value, char first) {
    return value.len && value.ptr[0] == first;
}

static Slice text_of(Slice value, Arena *arena) {
    return begins_with(value, '"') ? json_unescape(slice_from(value.ptr + 1, value.len - 2), arena)
                                   : (Slice){0};
}

/* With pairs NULL it only counts. */
static size_t add_pair(Slice key, Slice value, Arena *arena, ObjectPair *pairs, size_t count) {
    if (!begins_with(value, '"'))
        return count;
    if (pairs)
        pairs[count] = (ObjectPair){json_unescape(key, arena), text_of(value, arena)};
    return count + 1;
}

static size_t add_pairs(Slice object, Arena *arena, ObjectPair *pairs) {
    Slice key, value, element;
    size_t count = 0;

    for (size_t at = 0; json_next_member(object, &at, &key, &value);) {
        count = add_pair(key, value, arena, pairs, count);
        for (size_t i = 0; begins_with(value, '[') && json_next_element(value, &i, &element);)
            count = add_pair(key, element, arena, pairs, count);
    }
    return count;
}

/* Each member is a text, or a list of them. */
static ObjectPairs pairs_of(Slice object, Arena *arena) {
    const size_t count = begins_with(object, '{') ? add_pairs(object, arena, NULL) : 0;

    if (count == 0)
        return (ObjectPairs){0};
    ObjectPair *pairs = arena_alloc(arena, count * sizeof *pairs);
    return (ObjectPairs){pairs, add_pairs(object, arena, pairs)};
}

typedef struct PartRun {
    uint64_t first, last, size;
} PartRun;

/* It follows *run. */
static bool parse_run(Slice text, PartRun *run) {
    const uint64_t before = run->last;
    Slice numbers, first;

    if (!slice_cut(&text, ':', &numbers) || !slice_cut(&numbers, '-', &first) ||
        slice_parse_u64(first, &run->first) != OK ||
        slice_parse_u64(numbers.ptr ? numbers : first, &run->last) != OK ||
        slice_parse_u64(text, &run->size) != OK)
        return false;
    return before < run->first && run->first <= run->last && run->last <= OBJECT_PART_NUMBER_MAX &&
           run->size <= UINT64_MAX / OBJECT_PART_NUMBER_MAX;
}

/* 0: they are no parts of an object of that size. */
static size_t count_parts(Slice runs, uint64_t size) {
    PartRun run = {0};
    uint64_t count = 0, bytes = 0;

    for (Slice text; slice_cut(&runs, ',', &text);) {
        if (!parse_run(text, &run))
            return 0;
        count += run.last - run.first + 1;
        bytes += (run.last - run.first + 1) * run.size;
    }
    return bytes == size ? count : 0;
}

static void parse_parts(Slice runs, Slice checksums, Arena *arena, ObjectInfo *info) {
    PartRun run = {0};

    info->part_count = count_parts(runs, info->size);
    if (info->part_count == 0)
        return;
    ObjectPartInfo *part = arena_alloc(arena, info->part_count * sizeof *part);
    info->parts = part;
    for (Slice text; slice_cut(&runs, ',', &text) && parse_run(text, &run);)
        for (uint64_t number = run.first; number <= run.last; number++, part++) {
            *part = (ObjectPartInfo){.number = (uint32_t)number, .size = run.size};
            (void)slice_cut(&checksums, ',', &part->checksum);
        }
}

/* The suffix tells S3 clients that it is no MD5. The nuid stands in for a missing digest. */
static Slice etag_of_digest(const ObjectInfo *info, Arena *arena) {
    static const char digits[] = "0123456789abcdef";
    const Slice encoded = slice_from_at(info->digest, slice_find(info->digest, '=') + 1);
    char *etag = arena_alloc(arena, 2 * ETAG_BYTES + 2);
    Digests of_nuid;
    Buf decoded = {0};
    const bool is_read = base64_read_url(&decoded, encoded) == OK && decoded.len >= ETAG_BYTES;

    if (!is_read)
        digests_of(info->nuid, DIGEST_BIT(DIGEST_SHA256), &of_nuid);
    const uint8_t *bytes = is_read ? (const uint8_t *)decoded.ptr : of_nuid.bytes[DIGEST_SHA256];
    for (size_t i = 0; i < ETAG_BYTES; i++) {
        etag[2 * i] = digits[bytes[i] >> 4];
        etag[2 * i + 1] = digits[bytes[i] & 15];
    }
    etag[2 * (size_t)ETAG_BYTES] = '-';
    etag[2 * (size_t)ETAG_BYTES + 1] = '1';
    buf_done(&decoded);
    return slice_from(etag, 2 * ETAG_BYTES + 2);
}

static Status parse(Slice json, Arena *arena, bool is_brief, ObjectInfo *out_info) {
    ObjectMeta meta;
    S3Member s3 = {0};

    /* A purge of its chunks must not reach those of other objects. */
    if (object_meta_parse(json, arena, &meta) != OK ||
        (meta.nuid.len && !subject_is_literal(meta.nuid)))
        return ERR_CORRUPT;
    if (meta.hw_s3.len && json_read(meta.hw_s3, is_brief ? &s3_brief_schema : &s3_schema,
                                    JSON_LOOSE, arena, &s3, NULL) != OK)
        s3 = (S3Member){0};
    ObjectInfo info = {.name = text_of(meta.name, arena),
                       .nuid = meta.nuid,
                       .digest = meta.digest,
                       .etag = s3.etag,
                       .size = meta.size,
                       .chunks = meta.chunks,
                       .is_deleted = meta.deleted,
                       .link_bucket = meta.link_bucket,
                       .link_name = text_of(meta.link_name, arena),
                       .comment = text_of(meta.description, arena),
                       .modified_ns = s3.modified_ns,
                       .time_ns = s3.modified_ns};
    if (slice_parse_u64(meta.max_chunk_size, &info.max_chunk_size) != OK)
        info.max_chunk_size = 0;
    if (version_number_parse(s3.version, &info.version))
        (void)version_number_parse(s3.null_version, &info.null_version);
    if (!info.etag.len && !info.is_deleted)
        info.etag = etag_of_digest(&info, arena);
    const DigestKind kind = s3.checksum.len ? digest_by_name(s3.checksum_kind) : DIGEST_NONE;
    if (kind != DIGEST_NONE)
        info.checksum =
            (ObjectChecksum){kind, slice_find(s3.checksum, '-') < s3.checksum.len, s3.checksum};
    if (!is_brief) {
        info.attributes = (ObjectAttributes){.headers = pairs_of(meta.headers, arena),
                                             .metadata = pairs_of(meta.metadata, arena),
                                             .tags = pairs_of(s3.tags, arena),
                                             .is_encrypted = s3.is_encrypted};
        parse_parts(s3.parts, s3.part_checksums, arena, &info);
    }
    *out_info = info;
    return OK;
}

Status object_info_parse(Slice json, Arena *arena, ObjectInfo *out_info) {
    return parse(json, arena, false, out_info);
}

Status object_info_parse_brief(Slice json, Arena *arena, ObjectInfo *out_info) {
    return parse(json, arena, true, out_info);
}

/* ---- writing ---- */

/* With as_lists, neighbours of one name share a list. */
static void add_map(Buf *out, const char *name, ObjectPairs pairs, bool as_lists) {
    if (pairs.len == 0)
        return;
    json_add_name(out, name);
    for (size_t i = 0; i < pairs.len; i++) {
        if (as_lists && i > 0 && slice_equal(pairs.at[i].name, pairs.at[i - 1].name)) {
            buf_append_char(out, ',');
        } else {
            buf_append(out, i == 0 ? LIT("{") : as_lists ? LIT("],") : LIT(","));
            json_write_string(out, pairs.at[i].name);
            buf_append(out, as_lists ? LIT(":[") : LIT(":"));
        }
        json_write_string(out, pairs.at[i].value);
    }
    buf_append(out, as_lists ? LIT("]}") : LIT("}"));
}

static void add_parts(Buf *out, const ObjectPartInfo *parts, size_t count) {
    Buf runs = {0}, checksums = {0};

    for (size_t first = 0, last = 0; last < count; last++) {
        buf_append(&checksums, last ? LIT(",") : LIT(""));
        buf_append(&checksums, parts[last].checksum);
        if (last + 1 < count && parts[last + 1].number == parts[last].number + 1 &&
            parts[last + 1].size == parts[last].size)
            continue;
        buf_printf(&runs, "%s%u", first ? "," : "", parts[first].number);
        if (last > first)
            buf_printf(&runs, "-%u", parts[last].number);
        buf_printf(&runs, ":%llu", (unsigned long long)parts[last].size);
        first = last + 1;
    }
    json_add_text(out, "parts", buf_slice(&runs));
    if (checksums.len >= count) /* more than commas */
        json_add_text(out, "part_checksums", buf_slice(&checksums));
    buf_done(&runs);
    buf_done(&checksums);
}

static void add_version(Buf *out, const char *name, uint64_t number) {
    if (number == 0)
        return;
    json_add_name(out, name);
    buf_append_char(out, '"');
    version_number_write(out, number);
    buf_append_char(out, '"');
}

/* Also in a delete marker, which it marks as one of S3. */
static void add_s3_member(Buf *out, const ObjectInfo *info) {
    buf_append_lit(out, ",\"hw_s3\":{");
    json_add_text_unless_empty(out, "etag", info->etag);
    if (info->modified_ns > 0)
        json_add_u64(out, "modified", (uint64_t)info->modified_ns);
    add_version(out, "version", info->version);
    add_version(out, "null_version", info->null_version);
    if (info->checksum.kind != DIGEST_NONE) {
        json_add_text(out, "checksum_kind", digest_name(info->checksum.kind));
        json_add_text(out, "checksum", info->checksum.text);
    }
    add_map(out, "tags", info->attributes.tags, false);
    json_add_true_if(out, "sse", info->attributes.is_encrypted);
    if (info->part_count)
        add_parts(out, info->parts, info->part_count);
    buf_append_char(out, '}');
}

static void add_options(Buf *out, const ObjectInfo *info) {
    buf_append_lit(out, ",\"options\":{");
    if (info->link_bucket.len) {
        buf_append_lit(out, "\"link\":{");
        json_add_text(out, "bucket", info->link_bucket);
        json_add_text_unless_empty(out, "name", info->link_name);
        buf_append_char(out, '}');
    } else {
        json_add_u64(out, "max_chunk_size",
                     info->max_chunk_size ? info->max_chunk_size : USUAL_CHUNK_BYTES);
    }
    buf_append_char(out, '}');
}

void object_info_write(Buf *out, Slice bucket, const ObjectInfo *info) {
    const int64_t time_ns = info->modified_ns ? info->modified_ns : info->time_ns;

    buf_append_char(out, '{');
    json_add_text(out, "name", info->name);
    json_add_text_unless_empty(out, "description", info->comment);
    add_map(out, "headers", info->attributes.headers, true);
    add_map(out, "metadata", info->attributes.metadata, false);
    add_options(out, info);
    json_add_text(out, "bucket", bucket);
    json_add_text(out, "nuid", info->nuid);
    json_add_u64(out, "size", info->size);
    json_add_time(out, "mtime", time_ns ? time_ns : clock_wall_ns());
    json_add_u64(out, "chunks", info->chunks);
    json_add_text_unless_empty(out, "digest", info->digest);
    json_add_true_if(out, "deleted", info->is_deleted);
    add_s3_member(out, info);
    buf_append_char(out, '}');
}
