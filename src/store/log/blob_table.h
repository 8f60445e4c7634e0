/* BlobTable: where each blob of the store lies (RECORD_BLOB) and how many need it. One for all
 * workers, any of which may call; a lock is held for the look-up alone.
 *
 * A blob is known by account, id and length. Whoever needs its bytes holds a reference: a message
 * that refers to it, one that a checkpoint may still ask for, an entry on its way to the log. The
 * record counts as live as long as there are references; then the blob is forgotten.
 *
 * Half of the id is a hash of the payload, the fingerprint: blobs with the same one may have the
 * same content. Whether they have is for bytes to say. */
#pragma once

#include <stdint.h>

#include "base/list.h"
#include "base/slice.h"
#include "io/atomic_count.h"
#include "store/format/record.h"
#include "store/log/log.h"

typedef struct BlobTable BlobTable;
typedef struct Blob Blob;

/* The log must outlive it. */
BlobTable *blob_table_new(Log *log);
/* What hashes are made with, 16 bytes of the store's own; before blob_fingerprint is called. */
void blob_table_set_key(BlobTable *table, const uint8_t *key);
/* NULL-safe. References that are still held mean nothing any more. */
void blob_table_free(BlobTable *table);

/* ---- by content ---- */

/* The hash of a payload. About 15 GB/s. */
void blob_fingerprint(const BlobTable *table, Slice payload,
                      uint8_t out_hash[RECORD_FINGERPRINT_BYTES]);
/* Blobs in the log that may have that content, not those that are damaged, newest first; each with
 * a reference. Of more than fit the oldest are not given. */
enum { BLOB_CANDIDATES_MAX = 4 };
unsigned blob_candidates(BlobTable *table, uint32_t account, const uint8_t *hash, uint32_t len,
                         Blob *out_blobs[BLOB_CANDIDATES_MAX]);
/* A new blob, with a reference and without a place. random: any number. */
Blob *blob_add(BlobTable *table, uint32_t account, const uint8_t *hash, uint32_t len,
               uint64_t random);

/* ---- by id ---- */

/* A reference to the blob with that id; it is added, without a place, when it is not known. */
Blob *blob_take(BlobTable *table, uint32_t account, const uint8_t *id, uint32_t len);
/* No reference: for whoever holds one already. NULL when it is not known. */
Blob *blob_find(BlobTable *table, uint32_t account, const uint8_t *id, uint32_t len);
/* From now on the blob is found under that account. */
void blob_set_account(BlobTable *table, Blob *blob, uint32_t account);
/* One more reference. */
Blob *blob_ref(BlobTable *table, Blob *blob);
/* The last one drops the record's live bytes. */
void blob_unref(BlobTable *table, Blob *blob);
/* The reference stays, but only a checkpoint may still ask for it: when there are no others, the
 * record counts as dead too (log_add_dead). It ends with blob_unref_retired. */
void blob_retire(BlobTable *table, Blob *blob);
void blob_unref_retired(BlobTable *table, Blob *blob);

/* A record of a blob, and what it takes in the log: less than its payload when it is packed. */
typedef struct BlobSpot {
    LogPosition place; /* 0 = there is none */
    uint32_t bytes;
} BlobSpot;

/* A whole record of the blob lies there. It is taken, and counts as live, when none is known, or
 * when it is newer than one that is damaged; with instead, than any. The one before counts as live
 * until no checkpoint needs it: any stream may have been saved with it. */
void blob_offer(BlobTable *table, Blob *blob, BlobSpot spot, bool instead);
/* A checkpoint begins: no stream was saved for it yet. NULL-safe. */
void blob_table_age(BlobTable *table);
/* Recovery: a message says that it lies there, for when nothing else is known. */
void blob_suggest(BlobTable *table, Blob *blob, BlobSpot spot);

/* The disk does not give the record at place. */
void blob_mark_damaged(BlobTable *table, Blob *blob, LogPosition place);
/* Recovery: a record of the blob was lost, it is not known which one. Whatever place is suggested
 * may be read, which shows whether it is whole. */
void blob_suspect(BlobTable *table, Blob *blob);
void blob_mark_whole(BlobTable *table, Blob *blob, LogPosition place);

/* Compressing it saves too little; known until the next start. */
void blob_mark_dense(BlobTable *table, Blob *blob);

typedef struct BlobState {
    LogPosition place; /* 0 = not in the log (yet) */
    uint32_t bytes;    /* of its record there */
    bool is_damaged, is_suspect, is_dense;
} BlobState;
BlobState blob_state(BlobTable *table, const Blob *blob);
/* A new message may refer to it. */
static inline bool blob_state_is_good(const BlobState *state) {
    return state->place && !state->is_damaged && !state->is_suspect;
}

/* They never change. */
const uint8_t *blob_id(const Blob *blob);
uint32_t blob_len(const Blob *blob);

/* ---- payloads that are no blobs ---- */

/* The table appends to it on any thread, so only these functions may touch the list. */
typedef struct InlineQueue {
    List payloads;
    AtomicCount *appended; /* rises with each; NULL: nobody asks */
} InlineQueue;

/* A large payload that lies in its message. It is repeated when its account has another one of that
 * fingerprint and length, or a live blob. The table then appends it to its owner's queue. */
typedef struct InlinePayload {
    Link link;
    InlineQueue *queue; /* set by the owner */
    uint64_t seq;       /* likewise */
    struct InlineCount *count;
} InlinePayload;

/* The table keeps the pointer until inline_payload_remove. */
void inline_payload_add(BlobTable *table, InlinePayload *payload, uint32_t account,
                        const uint8_t *hash, uint32_t len);
void inline_payload_remove(BlobTable *table, InlinePayload *payload);
/* Queues one that was taken, once more. */
void inline_payload_queue(BlobTable *table, InlinePayload *payload);
bool inline_payloads_are_queued(BlobTable *table, const InlineQueue *queue);
/* Takes the first one off the queue. ERR_AGAIN: it is not repeated any more, and is queued when it
 * is again. ERR_NOT_FOUND: the queue is empty. */
MUST_CHECK Status inline_payloads_take(BlobTable *table, InlineQueue *queue, uint64_t *out_seq);
/* They never change. */
const uint8_t *inline_payload_hash(const InlinePayload *payload);
uint32_t inline_payload_len(const InlinePayload *payload);

/* Blobs in the log. */
typedef struct BlobTotals {
    uint64_t blobs, bytes; /* bytes: of payloads */
    uint64_t damaged;
} BlobTotals;
BlobTotals blob_table_totals(BlobTable *table);
