#include "stream/message/blob_read.h"

#include <string.h>

#include "stream/message/blob_entry.h"
#include "stream/message/copy_entry.h"
#include "stream/message/frame_read.h"

size_t blob_msg_bytes(size_t subject_len, size_t headers_len, uint32_t slot_size) {
    size_t payload_len = RECORD_REF_BYTES + (slot_size & MSG_IS_COPY ? COPY_PREFIX_BYTES : 0);
    return (RECORD_HEADER_BYTES + subject_len + headers_len + payload_len + 7) & ~(size_t)7;
}

bool blob_msg_of(const Stream *stream, uint64_t seq, const MsgSlot *slot, Slice subject,
                 BlobMsg *out_msg) {
    const BlobUse *use = stream_blob_use(stream, seq);
    if (!use)
        return false;
    *out_msg = (BlobMsg){.place = slot->place & ~MSG_REF,
                         .bytes = blob_msg_bytes(subject.len, use->headers_len, slot->size),
                         .subject = subject,
                         .headers_len = use->headers_len,
                         .blob = use->blob};
    return true;
}

static Status read_part(Stream *stream, const BlobPart *part, Record *out_record,
                        Shared **out_owner) {
    return log_reader_peek(journal_reader(stream->js->journal), part->place, part->bytes,
                           out_record, out_owner);
}

/* The bytes of subject and headers, if they must be looked up. */
static Status read_small(Stream *stream, const BlobMsg *msg, Record *out_record, Shared **out_owner,
                         BlobPart *out_part) {
    *out_owner = NULL;
    *out_record = (Record){.subject = msg->subject};
    if (!msg->headers_len && msg->subject.len)
        return OK;
    *out_part = (BlobPart){.place = msg->place, .bytes = msg->bytes};
    Status status = read_part(stream, out_part, out_record, out_owner);
    if (status)
        return status;
    bool is_it = record_refers(out_record) && out_record->group == stream->group.id &&
                 out_record->headers.len == msg->headers_len &&
                 (!msg->subject.len || slice_equal(out_record->subject, msg->subject));
    if (is_it)
        return OK;
    shared_unref(*out_owner);
    *out_owner = NULL;
    return ERR_CORRUPT;
}

bool blob_is_in(const Blob *blob, const Record *record, RecordBlob *out_entry) {
    return record_blob_read(record, out_entry) && out_entry->len == blob_len(blob) &&
           memcmp(out_entry->id, blob_id(blob), RECORD_BLOB_ID_BYTES) == 0;
}

/* A packed one that was read just now need not be read again. */
static Status read_payload(Stream *stream, const Blob *blob, const BlobPart *part,
                           Slice *out_payload, Shared **out_owner) {
    bool may_be_kept = part->bytes != record_blob_bytes(blob_len(blob));
    Shared *owner = may_be_kept ? stream_kept_blob(stream, part->place) : NULL;
    Record record;
    RecordBlob entry;
    if (!owner) {
        Status status = read_part(stream, part, &record, &owner);
        if (status)
            return status;
        if (!blob_is_in(blob, &record, &entry)) {
            shared_unref(owner);
            return ERR_CORRUPT;
        }
        if (!entry.is_packed) {
            *out_payload = record.payload;
            *out_owner = owner;
            return OK;
        }
        Shared *packed = owner;
        status = blob_unpack(&record, &owner);
        shared_unref(packed);
        if (status)
            return status;
        stream_keep_blob(stream, part->place, owner);
    }
    *out_payload = slice_from(shared_bytes(owner), shared_len(owner));
    *out_owner = owner;
    return OK;
}

Status blob_read(Stream *stream, Blob *blob, Slice *out_payload, Shared **out_owner,
                 BlobPart *out_part) {
    BlobTable *table = stream->js->blobs;
    BlobState state = blob_state(table, blob);
    *out_part = (BlobPart){.place = state.place, .bytes = state.bytes, .is_blob = true};
    if (!state.place || state.is_damaged)
        return ERR_CORRUPT;
    Status status = read_payload(stream, blob, out_part, out_payload, out_owner);
    if (status == ERR_CORRUPT)
        blob_mark_damaged(table, blob, state.place);
    if (status == OK && state.is_suspect)
        blob_mark_whole(table, blob, state.place);
    return status;
}

/* One hold for all: small parts are copied, the payload's bytes lie under them. Takes
 * payload_owner.
 */
static void assemble(StoredMsg *out_stored, const Record *small, Slice payload,
                     Shared *payload_owner) {
    Slice subject = small->subject, headers = small->headers;
    Shared *owner = shared_new_over(subject.len + headers.len, payload_owner);
    char *to = shared_bytes(owner);
    memcpy(to, subject.ptr, subject.len);
    if (headers.len)
        memcpy(to + subject.len, headers.ptr, headers.len);
    out_stored->subject = slice_from(to, subject.len);
    out_stored->headers = slice_from(to + subject.len, headers.len);
    out_stored->payload = payload;
    out_stored->owner = owner;
}

Status blob_msg_read(Stream *stream, const BlobMsg *msg, StoredMsg *out_stored,
                     BlobPart *out_missing) {
    Record small;
    Shared *small_owner, *payload_owner;
    Slice payload;
    Status status = read_small(stream, msg, &small, &small_owner, out_missing);
    if (status)
        return status;
    status = blob_read(stream, msg->blob, &payload, &payload_owner, out_missing);
    if (status == OK)
        assemble(out_stored, &small, payload, payload_owner);
    shared_unref(small_owner);
    return status;
}
