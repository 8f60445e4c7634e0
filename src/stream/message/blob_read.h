/* Messages whose payload is a blob (blob/stream_blob.h), as they are read: nothing of the payload
 * is copied, unless it is packed. */
#pragma once

#include "store/log/blob_table.h"
#include "stream/message/messages.h"

/* Each live message that refers to a blob has one of these. */
typedef struct BlobUse {
    Blob *blob; /* a reference */
    uint32_t headers_len;
} BlobUse;

/* NULL: it is not known (damage). */
static inline BlobUse *stream_blob_use(const Stream *stream, uint64_t seq) {
    return map64_get(&stream->blob_uses, seq);
}

/* A message that refers to a blob, live or not any more. */
typedef struct BlobMsg {
    LogPosition place; /* of its record */
    size_t bytes;
    Slice subject; /* empty: as its record says */
    uint32_t headers_len;
    Blob *blob;
} BlobMsg;
/* The message is live. False means that its blob is not known. */
bool blob_msg_of(const Stream *stream, uint64_t seq, const MsgSlot *slot, Slice subject,
                 BlobMsg *out_msg);
/* Bytes of its record. */
size_t blob_msg_bytes(size_t subject_len, size_t headers_len, uint32_t slot_size);
typedef struct BlobPart {
    LogPosition place;
    size_t bytes;
    bool is_blob;
} BlobPart;
/* Whether that is a record of the blob. */
bool blob_is_in(const Blob *blob, const Record *record, RecordBlob *out_entry);
/* This reads the blob's own bytes, as they were published. ERR_CORRUPT means that it is damaged. */
MUST_CHECK Status blob_read(Stream *stream, Blob *blob, Slice *out_payload, Shared **out_owner,
                            BlobPart *out_part);
/* Fills subject, headers, payload and hold. ERR_AGAIN: *out_missing is to be fetched first, then
 * maybe more; ERR_CORRUPT: *out_missing is damaged. */
MUST_CHECK Status blob_msg_read(Stream *stream, const BlobMsg *msg, StoredMsg *out_stored,
                                BlobPart *out_missing);
