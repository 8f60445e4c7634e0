#include "proto/filestore.h"

#include <assert.h>
#include <sodium.h>

#include "proto/archive_private.h"
#include "proto/highway.h"
#include "proto/s2.h"
#include "proto/timefmt.h"

enum { RECORD_HEAD_BYTES = 22, CONSUMER_STATE_MAGIC = 22 };
static_assert((int)FILESTORE_RECORD_BYTES_MIN == (int)RECORD_HEAD_BYTES + (int)FILESTORE_SUM_BYTES,
              "a record without subject and payload");

#define RECORD_HAS_HEADERS (1u << 31)
#define SEQ_ERASED         (1ull << 63)
#define SEQ_REMOVED        (1ull << 62)
/* What Go makes of its zero time, in ns since 1970. */
#define GO_TIME_ZERO (-6795364578871345152)

static uint64_t get(const char *from, unsigned bytes) {
    uint64_t value = 0;
    for (unsigned i = 0; i < bytes; i++)
        value |= (uint64_t)(uint8_t)from[i] << (8 * i);
    return value;
}

/* ---- checksums ---- */

void filestore_key(Slice text, uint8_t key[FILESTORE_KEY_BYTES]) {
    (void)crypto_hash_sha256(key, (const unsigned char *)text.ptr, text.len);
}

uint64_t filestore_sum(const uint8_t key[FILESTORE_KEY_BYTES], Slice bytes) {
    Highway hash;
    highway_init(&hash, key);
    highway_add(&hash, bytes);
    return highway_finish(&hash);
}

bool filestore_is_meta_whole(Slice meta, Slice hex, const uint8_t key[FILESTORE_KEY_BYTES]) {
    static const char digits[] = "0123456789abcdef";
    char want[2 * FILESTORE_SUM_BYTES];
    uint64_t sum = filestore_sum(key, meta);
    for (unsigned i = 0; i < FILESTORE_SUM_BYTES; i++) {
        uint8_t byte = (uint8_t)(sum >> (8 * i));
        want[2 * i] = digits[byte >> 4];
        want[2 * i + 1] = digits[byte & 15];
    }
    return slice_equal(slice_trim(hex), slice_from(want, sizeof want));
}

/* ---- blocks ---- */

size_t filestore_record_len(const char *head) {
    size_t len = (uint32_t)get(head, 4) & ~RECORD_HAS_HEADERS;
    return len < FILESTORE_RECORD_BYTES_MIN || len > ARCHIVE_ENTRY_BYTES_MAX ? 0 : len;
}

static bool is_sum_right(Slice record, Slice subject, Slice body, const uint8_t *key) {
    Highway hash;
    highway_init(&hash, key);
    highway_add(&hash, slice_from(record.ptr + 4, 16));
    highway_add(&hash, subject);
    highway_add(&hash, body);
    return highway_finish(&hash) ==
           get(record.ptr + record.len - FILESTORE_SUM_BYTES, FILESTORE_SUM_BYTES);
}

Status filestore_parse_record(Slice record, const uint8_t key[FILESTORE_KEY_BYTES],
                              FilestoreRecord *out_record) {
    bool has_headers = get(record.ptr, 4) & RECORD_HAS_HEADERS;
    uint64_t seq = get(record.ptr + 4, 8);
    size_t subject_len = get(record.ptr + 20, 2), headers_len = 0;
    Slice rest =
        slice_from(record.ptr + RECORD_HEAD_BYTES, record.len - FILESTORE_RECORD_BYTES_MIN);
    FilestoreRecord is = {.kind = FILESTORE_ERASED, .time_ns = (int64_t)get(record.ptr + 12, 8)};
    if (is.time_ns == GO_TIME_ZERO)
        is.time_ns = TIME_ZERO;
    if (seq == 0 || seq & SEQ_ERASED) {
        is.seq = seq & ~SEQ_ERASED;
        *out_record = is;
        return OK;
    }
    if (subject_len > rest.len)
        return ERR_CORRUPT;
    is.subject = slice_first(rest, subject_len);
    rest = slice_from_at(rest, subject_len);
    if (has_headers) {
        if (rest.len < 4 || (headers_len = get(rest.ptr, 4)) > rest.len - 4)
            return ERR_CORRUPT;
        rest = slice_from_at(rest, 4);
    }
    if (!is_sum_right(record, is.subject, rest, key))
        return ERR_RANGE;
    is.kind = seq & SEQ_REMOVED ? FILESTORE_REMOVED : FILESTORE_MESSAGE;
    is.seq = seq & ~SEQ_REMOVED;
    is.headers = slice_first(rest, headers_len);
    is.payload = slice_from_at(rest, headers_len);
    *out_record = is;
    return OK;
}

bool filestore_is_packed(Slice block) {
    return slice_starts_with(block, LIT("cmp\x01"));
}

Status filestore_unpack(Slice block, Buf *out_plain) {
    S2Reader s2 = {0};
    uint64_t len; /* means nothing: 2.12.0 wrote the packed one */
    Slice rest = slice_from_at(block, 4);
    if (archive_cut_uvarint(&rest, &len) != OK || rest.len < FILESTORE_SUM_BYTES)
        return ERR_CORRUPT;
    buf_clear(out_plain);
    s2_reader_feed(&s2, slice_first(rest, rest.len - FILESTORE_SUM_BYTES));
    Status status = OK;
    while (status == OK && out_plain->len <= ARCHIVE_ENTRY_BYTES_MAX)
        status = s2_reader_read(&s2, out_plain);
    bool is_whole = status == ERR_AGAIN && s2_reader_is_at_end(&s2);
    s2_reader_done(&s2);
    if (!is_whole)
        return ERR_CORRUPT;
    buf_append(out_plain, slice_from_at(rest, rest.len - FILESTORE_SUM_BYTES));
    return OK;
}

/* ---- sources ---- */

enum { SOURCES_VERSION = 1, SOURCES_HEAD_BYTES = 17 };

uint64_t filestore_sources_seq(Slice bytes) {
    return bytes.len < SOURCES_HEAD_BYTES ? 0 : get(bytes.ptr + 9, sizeof(uint64_t));
}

static bool cut_text(Slice *rest, Slice *out_text) {
    uint64_t len;
    if (archive_cut_uvarint(rest, &len) != OK || len > rest->len)
        return false;
    *out_text = slice_first(*rest, (size_t)len);
    *rest = slice_from_at(*rest, (size_t)len);
    return true;
}

bool filestore_next_source(Slice bytes, size_t *at, FilestoreSource *out_source) {
    FilestoreSource source;
    if (bytes.len < SOURCES_HEAD_BYTES || bytes.ptr[0] != SOURCES_VERSION)
        return false;
    Slice rest = slice_from_at(bytes, *at ? *at : SOURCES_HEAD_BYTES);
    if (!cut_text(&rest, &source.name) || archive_cut_uvarint(&rest, &source.seq) != OK ||
        !cut_text(&rest, &source.identity))
        return false;
    *at = bytes.len - rest.len;
    *out_source = source;
    return true;
}

/* ---- consumers ---- */

/* 0 for what cannot be. */
static int64_t to_ns(uint64_t seconds) {
    enum { NS_PER_S = 1000000000 };
    return seconds <= INT64_MAX / NS_PER_S ? (int64_t)seconds * NS_PER_S : 0;
}

static Status read_pending(ArchivePendings *pending, Slice *rest, unsigned version,
                           const ArchiveConsumer *state) {
    uint64_t count, sseq, dseq = 0;
    int64_t base = 0, time = 0;
    Status status = archive_cut_uvarint(rest, &count);
    if (status == OK && count)
        status = archive_cut_varint(rest, &base);
    for (; status == OK && count; count--) {
        status = archive_cut_uvarint(rest, &sseq);
        if (status == OK && version == 2)
            status = archive_cut_uvarint(rest, &dseq);
        if (status == OK)
            status = archive_cut_varint(rest, &time);
        sseq += state->floor_sseq;
        dseq = version == 2 ? dseq + state->floor_dseq : 0;
        uint64_t seconds = (uint64_t)base + (version == 2 ? 0 - (uint64_t)time : (uint64_t)time);
        if (status == OK && sseq)
            vec_push(pending, ((ArchivePending){sseq, dseq, 1, to_ns(seconds), false}));
    }
    return status;
}

static Status read_redelivered(ArchivePendings *pending, Slice *rest,
                               const ArchiveConsumer *state) {
    uint64_t count, sseq, times;
    Status status = archive_cut_uvarint(rest, &count);
    for (; status == OK && count; count--) {
        status = archive_cut_uvarint(rest, &sseq);
        if (status == OK)
            status = archive_cut_uvarint(rest, &times);
        if (status == OK)
            archive_add_redelivered(pending, sseq + state->floor_sseq, times);
    }
    return status;
}

Status filestore_parse_consumer(Slice bytes, ArchivePendings *pending, ArchiveConsumer *out_state) {
    ArchiveConsumer state = {0};
    unsigned version = bytes.len > 1 ? (uint8_t)bytes.ptr[1] : 0;
    if (version == 0 || (uint8_t)bytes.ptr[0] != CONSUMER_STATE_MAGIC || version > 2)
        return ERR_CORRUPT;
    Slice rest = slice_from_at(bytes, 2);
    uint64_t *const numbers[] = {&state.floor_dseq, &state.floor_sseq, &state.delivered_dseq,
                                 &state.delivered_sseq};
    Status status = OK;
    for (unsigned i = 0; status == OK && i < 4; i++)
        status = archive_cut_uvarint(&rest, numbers[i]);
    if (version == 1) { /* delivered was kept as a distance */
        state.delivered_dseq += state.floor_dseq > 1 ? state.floor_dseq - 1 : 0;
        state.delivered_sseq += state.floor_sseq > 1 ? state.floor_sseq - 1 : 0;
    }
    vec_clear(pending);
    if (status == OK)
        status = read_pending(pending, &rest, version, &state);
    if (status != OK)
        return ERR_CORRUPT;
    if (read_redelivered(pending, &rest, &state) != OK)
        return ERR_CORRUPT;
    archive_give_pending(pending, &state);
    *out_state = state;
    return OK;
}
