#include "store/format/record.h"

#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/hash.h"

/* As drawn in record.h; native order is little endian on what we build for. */
typedef struct RecordHead {
    uint32_t len, crc;
    uint32_t group;
    uint8_t type, flags;
    uint16_t subject_len;
    uint64_t index;
    uint32_t term, headers_len;
    int64_t time_ns;
} RecordHead;
static_assert(sizeof(RecordHead) == RECORD_HEADER_BYTES, "the record header is 40 bytes on disk");
static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "formats on disk are little endian");

static uint32_t record_crc(const char *record, uint32_t len) {
    uint32_t crc = crc32c(0, record, 4);
    return crc32c(crc, record + 8, len - 8);
}

void record_write(const Record *record, char *to) {
    size_t len =
        RECORD_HEADER_BYTES + record->subject.len + record->headers.len + record->payload.len;
    ASSERT(len <= RECORD_BYTES_MAX);
    ASSERT(record->subject.len <= UINT16_MAX);
    RecordHead head = {
        .len = (uint32_t)len,
        .group = record->group,
        .type = (uint8_t)record->type,
        .flags = record->flags,
        .subject_len = (uint16_t)record->subject.len,
        .index = record->index,
        .term = record->term,
        .headers_len = (uint32_t)record->headers.len,
        .time_ns = record->time_ns,
    };
    memcpy(to, &head, sizeof head);
    char *end = bytes_put(bytes_put(bytes_put(to + sizeof head, record->subject), record->headers),
                          record->payload);
    memset(end, 0, record_bytes(record) - len);
    head.crc = record_crc(to, head.len);
    memcpy(to + offsetof(RecordHead, crc), &head.crc, sizeof head.crc);
}

void record_append(Buf *out, const Record *record) {
    size_t bytes = record_bytes(record);
    record_write(record, buf_reserve(out, bytes));
    out->len += bytes;
}

bool record_type_is_known(uint8_t type) {
    return (type >= RECORD_PUBLISH && type <= RECORD_CONSUMER_RESTORE) ||
           (type >= RECORD_COUNTER_BASE && type <= RECORD_ROUND) ||
           (type >= RECORD_BATCH && type <= RECORD_SHARED) ||
           (type >= RECORD_ASSIGNMENT && type <= RECORD_LEVEL_14) ||
           (type >= RECORD_REPLICA && type <= RECORD_MEMBER) || type == RECORD_TRANSFER ||
           type == RECORD_JUMP;
}

Status record_parse_trusted(Slice bytes, Record *out_record, size_t *out_used) {
    RecordHead head;
    if (bytes.len < sizeof head)
        return ERR_RANGE;
    memcpy(&head, bytes.ptr, sizeof head);
    if (head.len < RECORD_HEADER_BYTES || head.len > RECORD_BYTES_MAX || head.type == 0)
        return ERR_CORRUPT;
    size_t body = head.len - RECORD_HEADER_BYTES;
    if (head.subject_len > body || head.headers_len > body - head.subject_len)
        return ERR_CORRUPT;
    size_t used = (head.len + (size_t)7) & ~(size_t)7;
    if (used > bytes.len)
        return ERR_RANGE;

    const char *subject = bytes.ptr + sizeof head;
    const char *headers = subject + head.subject_len;
    const char *payload = headers + head.headers_len;
    *out_record = (Record){
        .type = (RecordType)head.type,
        .flags = head.flags,
        .group = head.group,
        .term = head.term,
        .index = head.index,
        .time_ns = head.time_ns,
        .subject = {subject, head.subject_len},
        .headers = {headers, head.headers_len},
        .payload = {payload, body - head.subject_len - head.headers_len},
    };
    *out_used = used;
    return OK;
}

Status record_parse(Slice bytes, Record *out_record, size_t *out_used) {
    Record record;
    size_t used;
    Status status = record_parse_trusted(bytes, &record, &used);
    if (status != OK)
        return status;
    uint32_t len, crc;
    memcpy(&len, bytes.ptr, sizeof len);
    memcpy(&crc, bytes.ptr + 4, sizeof crc);
    if (crc != record_crc(bytes.ptr, len))
        return ERR_CORRUPT;
    *out_record = record;
    *out_used = used;
    return OK;
}

/* The length says where the checksum ends: it is tried with each of its bits flipped. */
static bool find_flip_in_len(Slice bytes, uint32_t len, uint32_t crc, size_t *out_at,
                             char *out_mask) {
    for (unsigned bit = 0; bit < 32; bit++) {
        uint32_t other = len ^ 1u << bit;
        if (other < RECORD_HEADER_BYTES || other > bytes.len || other > RECORD_BYTES_MAX ||
            crc32c(crc32c(0, &other, 4), bytes.ptr + 8, other - 8) != crc)
            continue;
        *out_at = bit / 8;
        *out_mask = (char)(1u << bit % 8);
        return true;
    }
    return false;
}

static bool find_flip(Slice bytes, size_t *out_at, char *out_mask) {
    uint32_t len, crc;
    if (bytes.len < RECORD_HEADER_BYTES)
        return false;
    memcpy(&len, bytes.ptr, sizeof len);
    memcpy(&crc, bytes.ptr + 4, sizeof crc);
    if (find_flip_in_len(bytes, len, crc, out_at, out_mask))
        return true;
    if (len < RECORD_HEADER_BYTES || len > bytes.len || len > RECORD_BYTES_MAX)
        return false;
    uint32_t difference = record_crc(bytes.ptr, len) ^ crc;
    if (difference && (difference & (difference - 1)) == 0) { /* the checksum's own */
        size_t bit = (size_t)__builtin_ctz(difference);
        *out_at = 4 + bit / 8;
        *out_mask = (char)(1u << bit % 8);
        return true;
    }
    size_t behind = crc32c_find_bit(difference, len - 8);
    if (behind == SIZE_MAX)
        return false;
    *out_at = len - 1 - behind / 8;
    *out_mask = (char)(1u << behind % 8);
    return true;
}

/* Zeros, and no part of what is summed up. */
static bool find_flip_in_padding(Slice record, size_t *out_at, char *out_mask) {
    uint32_t len;
    memcpy(&len, record.ptr, sizeof len);
    for (size_t at = len; at < record.len; at++)
        if (record.ptr[at]) {
            *out_at = at;
            *out_mask = record.ptr[at];
            return true;
        }
    return false;
}

bool records_find_flip(Slice records, size_t *out_at, char *out_mask) {
    Record record;
    size_t used, at = 0;
    for (; at < records.len; at += used) {
        Slice rest = slice_from_at(records, at);
        bool is_good = record_parse(rest, &record, &used) == OK;
        if (is_good ? find_flip_in_padding(slice_from(rest.ptr, used), out_at, out_mask)
                    : find_flip(rest, out_at, out_mask)) {
            *out_at += at;
            return true;
        }
        if (!is_good)
            return false;
    }
    return false;
}

bool record_blob_read(const Record *record, RecordBlob *out_blob) {
    bool is_packed = record->flags & RECORD_BLOB_PACKED;
    size_t head_len = is_packed ? RECORD_BLOB_HEAD_BYTES : RECORD_BLOB_ID_BYTES;
    if (record->type != RECORD_BLOB || record->headers.len != head_len || !record->payload.len ||
        record->flags & ~(RECORD_BLOB_INSTEAD | RECORD_BLOB_PACKED))
        return false;
    const char *head = record->headers.ptr;
    uint64_t len = is_packed ? bytes_get_u64(head + RECORD_BLOB_ID_BYTES) : record->payload.len;
    if (len > RECORD_BYTES_MAX || (is_packed && !record_blob_may_have(len, record_bytes(record))))
        return false;
    *out_blob = (RecordBlob){
        .id = (const uint8_t *)head,
        .len = (uint32_t)len,
        .is_packed = is_packed,
        .checksum = is_packed ? bytes_get_u64(head + RECORD_BLOB_ID_BYTES + 8) : 0,
    };
    return true;
}

void record_blob_write_head(const RecordBlob *blob, char *to) {
    memcpy(to, blob->id, RECORD_BLOB_ID_BYTES);
    bytes_put_u64(to + RECORD_BLOB_ID_BYTES, blob->len);
    bytes_put_u64(to + RECORD_BLOB_ID_BYTES + 8, blob->checksum);
}

void record_ref_write(const RecordRef *ref, char *to) {
    bool is_packed = ref->place && ref->bytes != record_blob_bytes(ref->len);
    memcpy(to, ref->id, RECORD_BLOB_ID_BYTES);
    bytes_put_u64(to + RECORD_BLOB_ID_BYTES,
                  ref->len | (is_packed ? (uint64_t)ref->bytes << 32 : 0));
    bytes_put_u64(to + RECORD_BLOB_ID_BYTES + 8, ref->place);
}

bool record_ref_read(const Record *record, RecordRef *out_ref) {
    bool is_copy = record->type == RECORD_COPY; /* then a prefix comes before */
    if (!record_refers(record) || record->payload.len < RECORD_REF_BYTES ||
        (!is_copy && record->payload.len != RECORD_REF_BYTES))
        return false;
    const char *from = record->payload.ptr + record->payload.len - RECORD_REF_BYTES;
    uint64_t lens = bytes_get_u64(from + RECORD_BLOB_ID_BYTES);
    uint32_t len = (uint32_t)lens, bytes = (uint32_t)(lens >> 32);
    if (len == 0 || len > RECORD_BYTES_MAX || (bytes && !record_blob_may_have(len, bytes)))
        return false;
    memcpy(out_ref->id, from, RECORD_BLOB_ID_BYTES);
    out_ref->len = len;
    out_ref->bytes = bytes ? bytes : (uint32_t)record_blob_bytes(len);
    out_ref->place = bytes_get_u64(from + RECORD_BLOB_ID_BYTES + 8);
    return true;
}
