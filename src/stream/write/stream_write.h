/* How messages come into a stream, and go: what the files of write/ and the folders above it call.
 *
 * The stream decides on a message, stores it, and tells its publisher and consumers. All of it
 * happens when its entry is applied, from the state alone, so that recovery does the same. */
#pragma once

#include "proto/bucket.h"
#include "proto/timefmt.h"
#include "stream/blob/stream_blob.h"
#include "stream/call/api_error.h"
#include "stream/consumer/consumer_set.h"
#include "stream/message/copy_entry.h"
#include "stream/message/frame_read.h"
#include "stream/message/messages.h"
#include "stream/write/batch/batch_view.h"
#include "stream/write/pub_headers.h"

enum {
    /* Subject, headers and payload: over it, 10077 "message too large". */
    STREAM_MESSAGE_BYTES_MAX = 32 * 1024 * 1024,
    /* What applying one entry removes at a time: some milliseconds of work (journal_apply_again).
     */
    STREAM_DROPS_PER_TURN = 1024,
};

/* An entry while it is applied. */
typedef struct Entry {
    const Record *record;
    LogPosition place; /* with MSG_REF when it has a ref; 0: the stream is kept in memory */
    Shared *owner;
    const ProposalContext *context; /* NULL in recovery: nobody is told */
    const BlobRef *ref;             /* the blob that is the payload of its message; NULL: none is */
} Entry;

/* ---- stream_publish.c: drafts ---- */

void stream_on_publish(Stream *stream, const Message *message);
/* This takes a message that the stream has held back itself. */
void stream_take_publish(Stream *stream, const Message *message);
bool stream_is_crowded(const Stream *stream);
/* More is on its way to the log than shall be. */
bool stream_is_congested(Stream *stream);
/* On the volume or in memory (journal_delays_messages), or in the disk's queue (group_share_waits).
 */
bool stream_waits_for_room(const Stream *stream);
/* When to ask that again. */
uint64_t stream_room_due_ns(const Stream *stream);
/* The entry as it would be stored; its bytes may lie in the turn's arena. */
Record stream_draft(Stream *stream, const Message *message, const PubHeaders *ask);
/* The subject as the stream's transform makes it; may lie in the turn's arena. */
Slice stream_transformed(Stream *stream, Slice subject);
/* Proposes it as it is; a publish, on counter streams with what it adds up to. */
void stream_submit(Stream *stream, const Record *draft, const ProposalContext *context);
void stream_propose(Stream *stream, const Record *draft, const PubHeaders *ask,
                    const ProposalContext *context);
/* An entry with messages was proposed; it was applied or refused. */
void stream_note_flight(Stream *stream, const Record *record);
void stream_note_completed(Stream *stream, const Record *record);
uint64_t stream_in_flight_bytes(const Stream *stream);
/* Other replicas, or the next start, may still apply the entry that was refused. */
static inline bool stream_refusal_may_count(const Stream *stream, const Record *record,
                                            Status why) {
    return record->index && (stream->is_replicated || why == ERR_LEAD_LOST || why == ERR_CLOSED ||
                             why == ERR_UNSURE);
}

/* ---- stream_decide.c: whether a message is stored ---- */

/* A message that is decided on. */
typedef struct PubCase {
    Stream *stream;
    const Record *message;
    const PubHeaders *ask; /* NULL without headers */
    const BatchView *view; /* what comes before it in its batch; NULL: it is in none */
    Arena *texts;          /* of errors; NULL: nobody reads them (recovery) */
} PubCase;
typedef struct PubVerdict {
    ApiError error; /* failed: not stored */
    bool is_duplicate;
    uint64_t duplicate_seq;
    uint64_t current_seq; /* JSStreamWrongLastSequenceErrF: what is there */
    bool is_of_subject;   /* JSStreamWrongLastSequence*: of the subject, not of the stream */
    bool is_unwanted;     /* interest: takes a sequence, is not stored */
} PubVerdict;
/* From the applied state alone. */
void stream_decide(const PubCase *pub, PubVerdict *out_verdict);
/* This decides when nothing is in flight: what the state refuses now, it would refuse then. False
 * means that the verdict is known already, an error or is_duplicate. */
bool stream_admit(Stream *stream, const Record *draft, const PubHeaders *ask,
                  PubVerdict *out_verdict);
/* As if it were published now, without doing so: for traces. */
bool stream_would_store(Stream *stream, const Record *draft, const PubHeaders *ask,
                        PubVerdict *out_verdict);
/* Answers a publish whose verdict is an error. */
void stream_refuse(Stream *stream, Slice reply, const PubHeaders *ask, const PubVerdict *verdict);
/* What needs nothing but the config. */
ApiError stream_check_alone(const Stream *stream, const Message *message);
bool stream_fits(const Stream *stream, const Record *message);
/* Limits under discard new: what nats-server says when they refuse the message, or NULL. */
const char *stream_check_discard_new(Stream *stream, const Record *message, const BatchView *view);
/* What depends on more than the stream: health of the log, the server's limits. entry: what it
 * would propose, against the account's limit; NULL: the server alone. */
ApiError stream_check_server(Stream *stream, const Record *entry);
/* This works like stream_check_server, and counts no failed write. */
ApiError stream_find_server_refusal(Stream *stream, const Record *entry);
/* It holds as many messages as the index can count, but for what may be in flight. */
bool stream_is_subject_full(Stream *stream, Slice subject);
/* A message came in with that id before. */
bool stream_knows_msg_id(const Stream *stream, const PubHeaders *ask, int64_t time_ns);

/* ---- stream_store.c ---- */

/* A message that gets the next sequence. */
typedef struct StoreMsg {
    Slice subject, headers, payload;
    const PubHeaders *ask; /* NULL without headers */
    int64_t time_ns;
    LogPosition place; /* 0: kept in memory */
    Shared *owner;
    Blob *blob;       /* of its payload, when place has MSG_REF */
    bool is_copy;     /* the record at place is a RECORD_COPY */
    bool is_unwanted; /* it takes the sequence, and is not stored */
    bool rolls_up;    /* even then */
    bool is_derived;  /* a marker whose bytes are not kept (derived_markers.h) */
    bool is_alone;    /* in its entry: a large rollup may go on in steps (stream_job.h) */
} StoreMsg;
/* An unwanted message takes its sequence. */
void stream_pass_by(Stream *stream, const StoreMsg *msg);
/* The message of a publish that was decided on. */
StoreMsg stream_msg_of(const Entry *entry, const PubHeaders *ask, bool is_unwanted);
/* Stores, enforces limits; *out_msg (its owner borrowed) as consumers shall see it. False: limits
 * took it at once. */
bool stream_store(Stream *stream, const StoreMsg *msg, StoredMsg *out_msg);
/* Stores with all that follows: rollup, duplicates, leases, schedules; and with a context:
 * republishing, the answer to a publisher, consumers. */
void stream_store_and_notify(Stream *stream, const StoreMsg *msg, const ProposalContext *context);
/* Whether a message of that subject takes a sequence only: interest streams that nobody listens to.
 */
static inline bool stream_passes_by(const Stream *stream, Slice subject) {
    return stream->config->retention == RETENTION_INTEREST &&
           !consumer_set_wants(stream->consumers, subject);
}
/* Whether entries may have the flags that change how they are applied. A replica of an older
 * release would pass over them, and then differ. */
bool stream_may_flag_rules(const Stream *stream);
static inline bool stream_record_rolls_up(const Record *record) {
    return record->flags & (record->type == RECORD_COPY ? SOURCE_ROLLS_UP : RECORD_ROLLS_UP);
}
/* A message came in with that id (empty: none). */
void stream_remember_msg_id(Stream *stream, const PubHeaders *ask, uint64_t seq, int64_t time_ns);

/* RECORD_PUBLISH. False, with may_take_steps only: a search comes first. */
bool stream_apply_publish(Stream *stream, const Entry *entry, bool may_take_steps);
/* The blob of its payload did not become durable, though the message did. */
void stream_refuse_unbacked(Stream *stream, const Entry *entry);
/* What became of a publish, if it is traced. */
void stream_tell_trace(Stream *stream, const ProposalContext *context, const Record *record,
                       const PubHeaders *ask, const PubVerdict *verdict);

/* ---- stream_copy.c ---- */

/* stream_note_completed of a RECORD_COPY, which may refer to a blob. */
void stream_copy_completed(Stream *stream, const Record *record);
/* The entry is a RECORD_COPY that brings message. */
StoreMsg stream_copy_of(const Entry *entry, const Record *message, const PubHeaders *ask);
/* RECORD_COPY of a restored message; RECORD_SKIP. */
void stream_apply_copy(Stream *stream, const Entry *entry);
void stream_apply_skip(Stream *stream, const Record *record);

/* ---- stream_limits.c ---- */

/* Removes a live message. has_advisory: as REMOVAL_ADVISED. */
void stream_drop(Stream *stream, uint64_t seq, bool has_advisory);
/* Removes a message if it is live and no consumer needs it. */
void stream_drop_unless_needed(Stream *stream, uint64_t seq);
/* Everything, at once; the next message gets next_seq. */
void stream_drop_all(Stream *stream, uint64_t next_seq);
void stream_enforce_limits(Stream *stream, SubjectId just_stored);
/* Removes seq, the first of its subject, if that has more than max_msgs_per_subject. */
void stream_trim_subject(Stream *stream, uint64_t seq);
/* Removes up to max of the oldest, for max_msgs and max_bytes. True: the stream is within them. */
bool stream_trim(Stream *stream, uint64_t max);
/* Bytes of a record that are not needed any more. */
void stream_note_drop(Stream *stream, LogPosition place, uint64_t bytes);

/* ---- stream_expiry.c ---- */

/* Removes what is due at now, at most max; makes markers on streams that have them, of which
 * consumers are told when is_live. True when nothing is left that is due. */
bool stream_expire(Stream *stream, int64_t now_ns, uint64_t max, bool is_live);
/* Removes what is due when nothing is in flight and that needs no entry; then the clock stands at
 * now. */
void stream_expire_quietly(Stream *stream, int64_t now_ns);
/* The stream starts: what ended while nobody served it is gone before anybody asks. */
void stream_expire_overdue(Stream *stream);
/* Appends an entry for what has expired quietly, so that a replay of the log comes to this state.
 */
void stream_log_expiry(Stream *stream);
/* Sets the timer for what is due first. Cheap when nothing changed. */
void stream_expiry_arm(Stream *stream);
/* GroupOps.forget_expired. A stream forgets the ids that have left its duplicate window when it
 * stores a message. A server without memory stores none, so there a RECORD_EXPIRE does it: all
 * replicas must forget alike, since the window can be made longer. */
void stream_forget_ids(JournalGroup *group);
void stream_apply_forget_ids(Stream *stream, const Record *record);
/* RECORD_EXPIRE was applied or refused. */
void stream_expire_completed(Stream *stream);
/* When seq with that slot is due, for the queue; INT64_MAX = never by TTL. Sets the flags in *size.
 */
int64_t stream_ttl_flags(const PubHeaders *ask, int64_t time_ns, uint32_t *size);
static inline bool stream_is_bucket(const Stream *stream) {
    return bucket_is_kv_stream(stream_name(stream));
}
static inline bool stream_has_markers(const Stream *stream) {
    return stream->config->subject_delete_marker_ttl_ns > 0;
}
/* What is due goes when an entry says so: time alone changes nothing. */
bool stream_expires_by_entry(const Stream *stream);
/* A publish that comes now may be refused without an entry: the state has all that was appended.
 * Of a replicated stream it may be old, as another server may have taken the lead. */
static inline bool stream_decides_early(const Stream *stream) {
    return stream->group.in_flight == 0 && !stream->is_replicated;
}

/* ---- stream_due.c: messages that were given another time to live ---- */

/* From now on it is due then; INT64_MAX: never. */
void stream_set_due(Stream *stream, uint64_t seq, int64_t due_ns);

/* ---- stream_txn.c: the part of a transaction that one stream has ---- */

/* Stores its members, one behind the other, live. place: as if they were the payload of a record
 * that begins there. */
void stream_txn_store(Stream *stream, uint64_t index, Slice members, LogPosition place,
                      Shared *owner);
/* Recovery: the same, unless the stream has them. */
void stream_txn_replay(Stream *stream, uint64_t index, Slice members, LogPosition place,
                       Shared *owner);
/* Recovery: members are damaged; unless the stream has them, their sequences are taken. */
void stream_txn_lost(Stream *stream, uint64_t index, Slice members, LogPosition place,
                     Shared *owner);
