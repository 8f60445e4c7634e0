/* The fingerprints of a replica's large payloads that lie in their messages. The blob table counts
 * them, and tells which are repeated.
 *
 * Section 42 of a stream's checkpoint, packed:
 *   version, 1 | the sequence from which on messages may lack a fingerprint; 0: none does |
 *   count, then for each, in no order: sequence | length of the payload | fingerprint (16 bytes) */
#include "base/mem.h"
#include "journal/maintenance/share.h"
#include "stream/blob/stream_blob.h"
#include "stream/index/packed.h"

enum { VERSION = 1 };

static void add(Stream *stream, uint64_t seq, const uint8_t *hash, uint32_t len) {
    InlinePayload *payload = mem_alloc(sizeof *payload);
    *payload = (InlinePayload){.seq = seq, .queue = &stream->blobs->repeated};
    stream_drop_fingerprint(stream, seq);
    map64_put(&stream->blobs->inlines, seq, payload);
    inline_payload_add(stream->js->blobs, payload, (uint32_t)account_index(stream->account), hash,
                       len);
}

void stream_add_fingerprint(Stream *stream, uint64_t seq, Slice payload) {
    uint8_t hash[RECORD_FINGERPRINT_BYTES];
    /* Recovery applies the entries from before the stream was replicated, and has no key yet. */
    if (!stream->group.replica)
        return;
    blob_fingerprint(stream->js->blobs, payload, hash);
    add(stream, seq, hash, (uint32_t)payload.len);
}

static void payload_free(Stream *stream, InlinePayload *payload) {
    inline_payload_remove(stream->js->blobs, payload);
    mem_free(payload);
}

void stream_drop_fingerprint(Stream *stream, uint64_t seq) {
    InlinePayload *payload = map64_remove(&stream->blobs->inlines, seq);
    if (payload)
        payload_free(stream, payload);
}

void stream_drop_fingerprints(Stream *stream) {
    uint64_t seq;
    void *payload;
    for (size_t at = 0; map64_next(&stream->blobs->inlines, &at, &seq, &payload);)
        payload_free(stream, payload);
    map64_done(&stream->blobs->inlines);
    stream->blobs->inlines = (Map64){0};
}

void stream_fingerprints_configure(Stream *stream, size_t bytes_min) {
    StreamBlobs *blobs = stream->blobs;
    if (bytes_min == blobs->shared_bytes_min)
        return;
    blobs->shared_bytes_min = bytes_min;
    blobs->scan_seq = bytes_min != SIZE_MAX;
    stream_drop_fingerprints(stream);
    if (blobs->scan_seq)
        journal_request_share(stream->js->journal);
}

bool stream_may_share(const Stream *stream) {
    return stream->blobs->shared_bytes_min != SIZE_MAX && stream->group.replica &&
           jetstream_has_level(stream->js, REGIONS_LEVEL);
}

/* ---- checkpoints ---- */

void stream_fingerprints_save(Stream *stream, Buf *out) {
    const StreamBlobs *blobs = stream->blobs;
    uint64_t seq;
    void *payload;
    if (!stream_may_share(stream))
        return;
    packed_write_u64(out, VERSION);
    packed_write_u64(out, blobs->scan_seq);
    packed_write_u64(out, blobs->inlines.len);
    for (size_t at = 0; map64_next(&blobs->inlines, &at, &seq, &payload);) {
        packed_write_u64(out, seq);
        packed_write_u64(out, inline_payload_len(payload));
        buf_append_bytes(out, inline_payload_hash(payload), RECORD_FINGERPRINT_BYTES);
    }
}

Status stream_fingerprints_load(Stream *stream, Slice bytes) {
    uint64_t version, scan_seq, count, seq, len;
    if (!packed_read_u64(&bytes, &version))
        return ERR_CORRUPT;
    if (version != VERSION)
        return ERR_VERSION;
    if (!packed_read_u64(&bytes, &scan_seq) || !packed_read_u64(&bytes, &count))
        return ERR_CORRUPT;
    if (stream->blobs->shared_bytes_min == SIZE_MAX)
        return OK;
    for (; count; count--) {
        if (!packed_read_u64(&bytes, &seq) || !packed_read_u64(&bytes, &len) ||
            len > MSG_LEN_MASK || bytes.len < RECORD_FINGERPRINT_BYTES)
            return ERR_CORRUPT;
        if (msg_index_get(stream->index, seq)) /* else a lost index file had it */
            add(stream, seq, (const uint8_t *)bytes.ptr, (uint32_t)len);
        bytes = slice_from_at(bytes, RECORD_FINGERPRINT_BYTES);
    }
    stream->blobs->scan_seq = scan_seq;
    return OK;
}
