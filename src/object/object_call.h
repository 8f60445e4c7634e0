/* ObjectCall: an internal request to the leader of a bucket, on this server or another. It is
 * routed as an ApiCall, but no client can send one or read its answer. Permissions are the sender's
 * job.
 *
 * Calls of the kinds VERB_CHUNKS and VERB_UPKEEP that one worker sends to one leader run in order.
 * A change of leader may drop or overtake some, so writes say where they belong.
 * Writes wait while their stream or the link to its leader is congested, so each sender must limit
 * the bytes that it has in flight.
 *
 * A call waits 4 s for a leader, and then ends with OBJECT_NOT_DONE. A leader that lives may take
 * its time. From RECOVERY_LEVEL on, a write takes no effect after its call has ended
 * (object_fence.h). */
#pragma once

#include "object/object.h"
#include "stream/call/call.h"
#include "stream/write/object/write_receipts.h"

/* Bytes of an object, passed by reference within a server. */
typedef struct ObjectChunk {
    Slice bytes;
    Shared *owner; /* NULL: bytes are borrowed for the call */
} ObjectChunk;

/* The content of a request or an answer. */
typedef struct ObjectMessage {
    Slice body; /* packed (index/packed.h); its verb knows the fields */
    const ObjectChunk *chunks;
    size_t chunk_count;
} ObjectMessage;

typedef enum VerbKind {
    VERB_CHUNKS,        /* goes to the next leader only if it is known to have proposed nothing
                           (object_store.h); else it ends with OBJECT_OUTCOME_UNKNOWN. Mirrors and
                           sealed buckets refuse it. It has no fence, as no client sees its effect */
    VERB_COMMITS,       /* likewise, but fenced and repeatable if it has an id for its receipt */
    VERB_REPEATABLE,    /* goes to the next leader in any case */
    VERB_UPKEEP,        /* as VERB_REPEATABLE, without a fence: it does no harm if it is late */
    VERB_READS,         /* repeatable, and sees every write that was acknowledged before it */
    VERB_READS_REPLICA, /* runs on a replica of this server, or the read replica of its cluster;
                           after OBJECT_NOT_DONE from that, on the leader */
    VERB_CATALOG,       /* repeatable. Runs on worker 0 of the meta leader, with stream NULL;
                           call->stream is empty if the bucket is */
} VerbKind;

/* It says what the verbs of one protocol need of a bucket. */
typedef struct BucketKind {
    Slice protocol; /* for messages */
    unsigned level; /* that the cluster must have */
    Slice (*stream_name)(Arena *arena, Slice bucket);
    /* A result other than OBJECT_OK answers the call in place of its verb. */
    ObjectResult (*check)(Stream *stream, bool must_be_writable);
} BucketKind;

extern const BucketKind OBJECT_BUCKETS;

typedef struct ObjectVerb {
    Slice name; /* on the wire */
    VerbKind kind;
    /* On the stream's home. Takes call, and ends it with one object_answer, now or later. request
     * lives as long as call, and all its chunks have owners. */
    void (*run)(ApiCall *call, Stream *stream, const ObjectMessage *request);
    bool runs_cut_off;         /* of VERB_READS: a read replica that reaches no voter runs it */
    const BucketKind *buckets; /* NULL stands for OBJECT_BUCKETS. */
    bool uses_slots;           /* of VERB_COMMITS: its receipts are those of slot_receipts.h */
} ObjectVerb;

/* Each ends with NULL. */
extern const ObjectVerb *const OBJECT_READ_VERBS[],
    *const OBJECT_WRITE_VERBS[], *const OBJECT_UPLOAD_VERBS[], *const OBJECT_BUCKET_VERBS[],
                                                                   *const REDIS_VERBS[];

/* answer may be NULL, and is borrowed. Takes call. If a verb that may write has stored nothing, a
 * majority confirms the lead first, so no answer comes from an outdated state. */
void object_answer(ApiCall *call, ObjectResult result, const ObjectMessage *answer);
/* In place of an answer, when the stream has gone or lost its lead: a wait has not ended with
 * WAIT_READY, or in ObjectStateOps.stop. Takes call, which goes on as its VerbKind says. */
void object_abandon(ApiCall *call);
/* The result for a write that the stream has refused. */
ObjectResult object_result_of(ApiError error);

/* What the attempts of a write share. */
typedef struct WriteHistory {
    WriteId id;            /* zeroed below RECOVERY_LEVEL, and for a verb without a fence */
    bool may_have_stored;  /* an earlier attempt */
    uint64_t receipts_end; /* the receipt of that attempt has no lower number */
    uint64_t slot_attempt; /* rises with each attempt in the slot; 0: the call has no slot */
} WriteHistory;

/* For a verb. Borrowed from call. */
const WriteHistory *object_call_history(const ApiCall *call);
const ObjectMessage *object_call_request(const ApiCall *call);
/* The first half of the SHA-256 of text. */
WriteId object_write_id(Slice text);

/* These are for a verb that proposes one entry for many calls, and so does without object_store.h.
 * It proposes nothing for a call whose fence has expired, and passes that one to object_expire. */
bool object_call_has_expired(const ApiCall *call, const Stream *stream);
void object_expire(ApiCall *call, const Stream *stream);
void object_call_begin_entry(ApiCall *call, Stream *stream);
/* may_count says that the entry is applied, or may still be. */
void object_call_end_entry(ApiCall *call, bool may_count);

/* Embedded in its owner. Zeroed, it is idle. */
typedef struct ObjectCall ObjectCall;
struct ObjectCall {
    /* Once for each send. answer is borrowed, and empty if the leader has not answered. */
    void (*done)(ObjectCall *call, ObjectResult result, const ObjectMessage *answer);
    struct OpenCall *open; /* private; NULL: idle */
    WriteHistory history;  /* private: of the last send that has ended */
};

/* Copies what it needs, also of access. With call NULL nobody waits for the answer. When JetStream
 * shuts down, calls become idle without done. */
void object_call_send(ObjectCall *call, const ObjectAccess *access, const ObjectVerb *verb,
                      const ObjectMessage *request);
/* This sends a write again when the leader has asked for that. The call keeps its history. */
void object_call_repeat(ObjectCall *call, const ObjectAccess *access, const ObjectVerb *verb,
                        const ObjectMessage *request);
/* done is not called. The leader may still act. Harmless when idle. */
void object_call_cancel(ObjectCall *call);
/* to is idle, and takes the place of from, which becomes idle. */
void object_call_move(ObjectCall *to, ObjectCall *from);
/* This works like object_call_cancel, but the call goes on as one that nobody waits for. */
void object_call_detach(ObjectCall *call);
