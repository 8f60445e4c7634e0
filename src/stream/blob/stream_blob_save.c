/* Section 40 of a stream's checkpoint, packed:
 *   version, 3; 2: no blob is packed
 *   index of the entry of a blob whose message comes next; 0: there is none. Else the blob
 *   count, then for each message that refers to one, in no order: sequence | length of headers |
 *   the blob
 * A blob is: id (24 bytes) | length | place, 0 = lost | 1 = damaged, 2 = suspect, 4 = packed | if
 * that, bytes of its record */
#include "stream/blob/stream_blob_save.h"

#include <string.h>

#include "stream/blob/stream_blob.h"
#include "stream/index/packed.h"

enum {
    VERSION = 3,
    VERSION_PLAIN = 2,
    BLOB_DAMAGED = 1,
    BLOB_SUSPECT = 2,
    BLOB_PACKED = 4,
};

static void save_blob(Stream *stream, const Blob *blob, Buf *out) {
    BlobState state = blob_state(stream->js->blobs, blob);
    buf_append_bytes(out, blob_id(blob), RECORD_BLOB_ID_BYTES);
    packed_write_u64(out, blob_len(blob));
    packed_write_u64(out, state.place);
    bool is_packed = state.place && state.bytes != record_blob_bytes(blob_len(blob));
    packed_write_u64(out, (state.is_damaged ? BLOB_DAMAGED : 0u) |
                              (state.is_suspect ? BLOB_SUSPECT : 0u) |
                              (is_packed ? BLOB_PACKED : 0u));
    if (is_packed)
        packed_write_u64(out, state.bytes);
}

void stream_blobs_save(Stream *stream, Buf *out) {
    const StreamBlobs *blobs = stream->blobs;
    const FreshBlob *fresh = &blobs->fresh;
    uint64_t seq;
    void *value;
    /* A replica's note has no index, and no message follows it. */
    bool has_fresh = fresh->blob && fresh->index;
    if (!stream->blob_uses.len && !has_fresh)
        return;
    packed_write_u64(out, VERSION);
    packed_write_u64(out, has_fresh ? fresh->index : 0);
    if (has_fresh)
        save_blob(stream, fresh->blob, out);
    packed_write_u64(out, stream->blob_uses.len);
    for (size_t at = 0; map64_next(&stream->blob_uses, &at, &seq, &value);) {
        const BlobUse *use = value;
        packed_write_u64(out, seq);
        packed_write_u64(out, use->headers_len);
        save_blob(stream, use->blob, out);
    }
}

/* NULL: it does not make sense. */
static Blob *load_blob(Stream *stream, Slice *from) {
    BlobTable *table = stream->js->blobs;
    uint64_t len, place, flags, bytes;
    if (from->len < RECORD_BLOB_ID_BYTES)
        return NULL;
    const uint8_t *id = (const uint8_t *)from->ptr;
    *from = slice_from_at(*from, RECORD_BLOB_ID_BYTES);
    if (!packed_read_u64(from, &len) || !packed_read_u64(from, &place) ||
        !packed_read_u64(from, &flags) || len == 0 || len > RECORD_BYTES_MAX ||
        place & (MSG_IN_HEAP | MSG_REF))
        return NULL;
    bytes = record_blob_bytes(len);
    if (flags & BLOB_PACKED &&
        (!packed_read_u64(from, &bytes) || !record_blob_may_have(len, bytes)))
        return NULL;
    Blob *blob = blob_take(table, (uint32_t)account_index(stream->account), id, (uint32_t)len);
    /* Streams that were saved at different times may name different ones: the newer one counts. */
    BlobSpot spot = {place, (uint32_t)bytes};
    if (place)
        blob_offer(table, blob, spot, true);
    if (flags & BLOB_DAMAGED)
        blob_mark_damaged(table, blob, place);
    if (flags & BLOB_SUSPECT && blob_state(table, blob).place == place)
        blob_suspect(table, blob);
    return blob;
}

/* A message that is not there any more, when a damaged index file is read without: nothing needs
 * it. */
static void add_use(Stream *stream, uint64_t seq, uint64_t headers_len, Blob *blob) {
    const MsgSlot *slot = msg_index_get(stream->index, seq);
    if (!slot || !(slot->place & MSG_REF) || slot->place & MSG_IN_HEAP ||
        stream_blob_use(stream, seq)) {
        blob_unref(stream->js->blobs, blob);
        return;
    }
    stream_blob_stored(stream, seq, blob, headers_len);
    blob_unref(stream->js->blobs, blob);
}

static bool skip_blob(Slice *from, uint64_t *out_place) {
    uint64_t flags, other;
    if (from->len < RECORD_BLOB_ID_BYTES)
        return false;
    *from = slice_from_at(*from, RECORD_BLOB_ID_BYTES);
    return packed_read_u64(from, &other) && packed_read_u64(from, out_place) &&
           packed_read_u64(from, &flags) && flags < 2 * BLOB_PACKED &&
           (!(flags & BLOB_PACKED) || packed_read_u64(from, &other));
}

/* Whether bytes are exactly a count and so many uses. */
static bool are_uses(Slice bytes) {
    uint64_t count, other;
    if (!packed_read_u64(&bytes, &count))
        return false;
    for (; count; count--)
        if (!packed_read_u64(&bytes, &other) || !packed_read_u64(&bytes, &other) ||
            !skip_blob(&bytes, &other))
            return false;
    return bytes.len == 0;
}

/* An earlier release wrote a blob that a note had moved behind the index 0, which says "none". */
static bool has_stray_blob(Slice bytes) {
    uint64_t place;
    return !are_uses(bytes) && skip_blob(&bytes, &place) && log_position_segment(place) != 0 &&
           are_uses(bytes);
}

Status stream_blobs_load(Stream *stream, Slice bytes) {
    FreshBlob *fresh = &stream->blobs->fresh;
    uint64_t version, index, count, headers_len, seq;
    if (!stream->js->blobs || !packed_read_u64(&bytes, &version))
        return ERR_CORRUPT;
    if (version != VERSION && version != VERSION_PLAIN)
        return ERR_VERSION;
    if (!packed_read_u64(&bytes, &index))
        return ERR_CORRUPT;
    if (index || has_stray_blob(bytes)) {
        Blob *blob = load_blob(stream, &bytes);
        if (!blob)
            return ERR_CORRUPT;
        *fresh = (FreshBlob){.blob = blob, .index = index};
    }
    if (!packed_read_u64(&bytes, &count))
        return ERR_CORRUPT;
    for (; count; count--) {
        if (!packed_read_u64(&bytes, &seq) || !packed_read_u64(&bytes, &headers_len) ||
            headers_len > MSG_LEN_MASK)
            return ERR_CORRUPT;
        Blob *blob = load_blob(stream, &bytes);
        if (!blob)
            return ERR_CORRUPT;
        add_use(stream, seq, headers_len, blob);
    }
    return OK;
}

bool stream_blobs_positions(Slice bytes, void (*each)(void *cookie, LogPosition place),
                            void *cookie) {
    uint64_t version, index, count, other, place;
    if (!packed_read_u64(&bytes, &version) || (version != VERSION && version != VERSION_PLAIN) ||
        !packed_read_u64(&bytes, &index))
        return false;
    if (((index || has_stray_blob(bytes)) && !skip_blob(&bytes, &place)) ||
        !packed_read_u64(&bytes, &count))
        return false;
    for (; count; count--) {
        if (!packed_read_u64(&bytes, &other) || !packed_read_u64(&bytes, &other) ||
            !skip_blob(&bytes, &place))
            return false;
        if (place)
            each(cookie, place);
    }
    return true;
}
