/* Blobs: large payloads of a file stream lie in the log once for each account, whichever streams
 * and messages have them (store/log/blob_table.h). A publish of one becomes two entries, the blob
 * and behind it a small message that refers to it; or, when the account has that content already,
 * byte for byte, the message alone.
 *
 * The entries of a replicated stream have whole payloads, as another server may lack the blob. Each
 * replica turns repeated ones into blobs later (compact/stream_move_share.c).
 *
 * The slot of such a message has MSG_REF in its place and the whole length in its size. What the
 * stream keeps of it beside that is a BlobUse (message/blob_read.h). */
#pragma once

#include "base/map.h"
#include "base/vec.h"
#include "stream/message/blob_read.h"

enum {
    BLOB_PAYLOAD_MIN = 32 * 1024, /* smaller payloads lie in their message */

    DROP_AGES = 3, /* what dies is given back two saves later (stream_limits.c) */
};

/* A blob whose message is the next entry. */
typedef struct FreshBlob {
    Blob *blob; /* a reference; NULL: none */
    uint64_t index;
    Slice payload; /* in hold, which is NULL in recovery */
    Shared *owner;
} FreshBlob;

/* Opened by blob/ and compact/ alone, and by the functions below. */
typedef struct StreamBlobs {
    Stream *stream;
    size_t bytes_min; /* of a payload that becomes a blob; SIZE_MAX: none does */
    uint64_t bytes;   /* of the payloads of live messages */
    VEC(Blob *) dropped[DROP_AGES];
    FreshBlob fresh;
    Map64 kept; /* index -> Shared: whole messages on their way whose blob was known, for consumers
                   that wait for them */
    Map64 flying;     /* first bytes of the hash -> Blob on its way to the log */
    uint64_t awaited; /* of these, what the first of the waiting drafts waits for, if is_awaiting */
    bool is_awaiting;
    unsigned fetch_tries;           /* for the draft that is being decided on */
    struct FingerprintFetch *fetch; /* what it waits for otherwise; NULL: nothing */
    List waiting;                   /* drafts, each with a reserved slot in the journal */
    Task put_task;

    /* This applies to a replicated stream. */
    size_t shared_bytes_min; /* of a payload that becomes a blob if it is repeated; or SIZE_MAX */
    Map64 inlines;           /* seq -> InlinePayload: those that are no blobs */
    InlineQueue repeated;    /* of those */
    uint64_t scan_seq;       /* from here on messages may be missing in inlines; 0: none is */
    VEC(Blob *) pinned;      /* references, for notes that are on their way to the log */
} StreamBlobs;

void stream_blobs_new(Stream *stream);
/* From the config and the options. */
void stream_blobs_configure(Stream *stream);
/* Before stream->account changes: its blobs, and their part of the usage, go to that account. No
 * blob may be in flight. */
void stream_blobs_hand_over(Stream *stream, size_t account);
/* Without effects. */
void stream_blobs_free(Stream *stream);
/* Payloads of live messages. */
uint64_t stream_blob_bytes(const Stream *stream);

/* ---- stream_blob_put.c ---- */

/* Whether a draft with that payload is to be given to stream_blob_submit. */
static inline bool stream_may_blob(const Stream *stream, size_t payload_len) {
    return payload_len >= stream->blobs->bytes_min;
}
/* Instead of journal_append, for a message whose payload is large enough. False: nothing happened.
 */
bool stream_blob_submit(Stream *stream, const Record *draft, const ProposalContext *context);
/* A blob that it appended, applied or refused. */
void stream_blob_completed(Stream *stream, const Record *blob);
/* The stream leaves its journal. */
void stream_blob_refuse_waiting(Stream *stream);
void stream_blob_put_init(Stream *stream);
void stream_blob_put_done(Stream *stream);

/* ---- stream_blob.c ---- */

/* RECORD_BLOB: its message is the next entry. */
void stream_apply_blob(Stream *stream, const Record *record, LogPosition place, Shared *owner,
                       const ProposalContext *context);
/* No message comes behind it. */
void stream_blob_drop_fresh(Stream *stream);
static inline void stream_blob_forget_fresh(Stream *stream) {
    if (__builtin_expect(stream->blobs->fresh.blob != NULL, 0))
        stream_blob_drop_fresh(stream);
}

/* A message that refers to a blob (RECORD_PUBLISH or RECORD_COPY with RECORD_REF), while its entry
 * is applied. */
typedef struct BlobRef {
    Blob *blob;     /* a reference */
    bool is_backed; /* else the blob did not become durable, though the message did */
    Record message; /* the entry, of a publish with its payload as it was published */
    Slice payload;  /* as it was published; its ptr is NULL when the bytes are not here */
    Shared *owner;  /* of all these bytes: a reference */
} BlobRef;
/* False: bytes are not understood. is_live: not in recovery. */
bool blob_ref_open(Stream *stream, const Record *record, LogPosition place, Shared *owner,
                   bool is_live, BlobRef *out_ref);
/* Behind its message, if that was stored. */
void blob_ref_close(Stream *stream, BlobRef *ref, bool is_live);

/* Recovery: a RECORD_BLOB, of which the disk gives no more than what record says, unchecked. */
void stream_lost_blob(Stream *stream, const Record *record, LogPosition place);
/* A RECORD_PUBLISH or RECORD_COPY was refused; nothing without RECORD_REF. */
void stream_blob_refused(Stream *stream, const Record *record);

/* seq is stored, and refers to blob. */
void stream_blob_stored(Stream *stream, uint64_t seq, Blob *blob, size_t headers_len);
/* A message with MSG_REF goes; all go. */
void stream_blob_dropped(Stream *stream, uint64_t seq);
void stream_blob_dropped_all(Stream *stream);
/* The notes that name the pinned blobs are applied or refused. */
void stream_blobs_unpin(Stream *stream);
/* At a save. */
void stream_blobs_age(Stream *stream);
/* The stream is deleted: nothing of it is needed. */
void stream_blobs_give_back(Stream *stream);

/* ---- stream_fingerprints.c ---- */

void stream_add_fingerprint(Stream *stream, uint64_t seq, Slice payload);
void stream_drop_fingerprint(Stream *stream, uint64_t seq);
void stream_drop_fingerprints(Stream *stream);
/* The log has the record of seq, with that payload in it. */
static inline void stream_note_payload(Stream *stream, uint64_t seq, Slice payload) {
    if (__builtin_expect(payload.len >= stream->blobs->shared_bytes_min, 0))
        stream_add_fingerprint(stream, seq, payload);
}
/* That record is not live any more. */
static inline void stream_forget_payload(Stream *stream, uint64_t seq) {
    if (__builtin_expect(stream->blobs->inlines.len != 0, 0))
        stream_drop_fingerprint(stream, seq);
}
void stream_fingerprints_configure(Stream *stream, size_t bytes_min);
/* It is a replica that deduplicates, and no server can go back to a release that does not. */
bool stream_may_share(const Stream *stream);
void stream_fingerprints_save(Stream *stream, Buf *out);
MUST_CHECK Status stream_fingerprints_load(Stream *stream, Slice bytes);

/* ---- stream_blob_save.c ---- */

void stream_blobs_save(Stream *stream, Buf *out);
MUST_CHECK Status stream_blobs_load(Stream *stream, Slice bytes);
