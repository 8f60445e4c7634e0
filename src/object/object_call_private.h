/* What the files of object_call.h share. */
#pragma once

#include "base/vec.h"
#include "io/timer.h"
#include "object/object_store.h"
#include "object/object_wire.h"

/* A message with its own bytes, or references to them. Zeroed, it is empty. */
typedef struct KeptMessage {
    ObjectMessage message;
    Slice text;    /* of a request: the stream's name; of an answer: the reason */
    Shared *store; /* has the list of chunks, and all that was borrowed */
} KeptMessage;

void kept_message_init(KeptMessage *kept, Slice text, const ObjectMessage *message);
void kept_message_done(KeptMessage *kept);

/* One try to have a call answered. It belongs to the worker that has the ApiCall. */
typedef struct Attempt {
    AttemptEnd end;
    bool has_proposed; /* something of it may be stored */
    ObjectStatus status;
    KeptMessage answer;
    WriteFence fence;
    uint64_t receipts_end; /* of the stream, at some time before the verb ran */
    /* Where its verb runs. */
    bool has_arrived; /* at the leader */
    uint32_t group;   /* 0: it has reached no stream */
    int64_t led_ns;   /* Stream.led_ns then; 0: that is a follower */
    uint64_t entries; /* that the stream had been given when the verb last got the call */
    ObjectStep *step; /* that waits for an entry */
    /* On its way to another server. */
    ApiCall *call; /* detached */
    struct Lane *lane;
    const RemoteServer *leader; /* of a Redis call's bucket, as known then; or NULL */
    LeaderClock clock;          /* of the answer, for the asker */
    bool is_sent;               /* else it waits for room in the link */
    uint64_t id, passed_ns;
    uint64_t expires_ns; /* by then its fence has expired, on the sender's clock */
} Attempt;

/* A call from its send to its answer. It is the cookie of one ApiCall after another, and comes back
 * to its origin as mail whenever one of them ends. */
typedef struct OpenCall {
    Mail mail;
    Link link; /* in one list of the worker that has it */
    Worker *origin;
    size_t account;
    const ObjectVerb *verb;
    KeptMessage request;
    AuthorText author;   /* only of verbs that need a fence */
    size_t memory_bytes; /* of POOL_CALLS */
    struct Lane *asker;  /* NULL, or it came from another server, which calls it asker_id */
    uint64_t asker_id;
    Attempt attempt;
    WriteHistory history;
    WriteFence lost; /* of attempts without an answer, with the deadline on the sender's clock */
    unsigned missed_deadlines;
    KeptMessage ahead; /* answer_ahead.h: the stand-in as its text, and the answer as its chunk */

    /* Only the origin touches the rest. */

    ObjectCall *waiter; /* may be NULL */
    WriteId id;         /* for history, once the cluster's level allows it */
    bool is_cancelled;
    bool was_tried;
    unsigned interruptions;
    bool is_given_up;     /* it only waits for the deadline of a lost attempt */
    uint64_t deadline_ns; /* of the wait for a leader */
} OpenCall;

/* JetStream.objects. */
typedef struct ObjectCalls {
    JetStream *js;
    List due, pausing; /* OpenCall: those to be tried in this turn, and after a pause */
    Task task;
    Timer pause_timer;
    VEC(uint64_t) free_slots; /* The last one is used first, so that few are used. */
    uint64_t last_serial;     /* of the calls and attempts in slots */
    Map rules;                /* bucket/rules_call.c */
    /* object_remote.c */
    List lanes;
    Map64 passed; /* Attempt.id -> OpenCall */
    uint64_t last_id;
    Timer watch_timer;
} ObjectCalls;

static inline const BucketKind *verb_bucket_kind(const ObjectVerb *verb) {
    return verb->buckets ? verb->buckets : &OBJECT_BUCKETS;
}

static inline bool verb_needs_fence(const ObjectVerb *verb) {
    return verb->kind == VERB_REPEATABLE || verb->kind == VERB_COMMITS;
}

static inline bool verb_needs_writable_bucket(const ObjectVerb *verb) {
    return verb->kind == VERB_COMMITS || verb->kind == VERB_CHUNKS;
}

static inline bool verb_may_write(const ObjectVerb *verb) {
    return verb_needs_fence(verb) || verb->kind == VERB_CHUNKS || verb->kind == VERB_UPKEEP;
}

static inline bool open_call_is_fenced(const OpenCall *open) {
    return write_id_is_set(open->history.id);
}

static inline bool open_call_has_slot(const OpenCall *open) {
    return open->history.slot_attempt != 0;
}

/* ---- answer_ahead.c ---- */

extern const ObjectVerb ANSWER_AHEAD_VERB;

/* Takes open, a call of that verb from another server. */
void answer_ahead_on_call(JetStream *js, OpenCall *open);
/* What the answer stands for, or else the answer itself. Borrowed from open. */
ObjectMessage answer_ahead_put_in(const OpenCall *open, ObjectMessage answer);
void answer_ahead_forget(OpenCall *open);

/* ---- object_call.c ---- */

/* stream: its name, or empty. */
OpenCall *open_call_new(JetStream *js, const Account *account, const ObjectVerb *verb, Slice stream,
                        const ObjectMessage *request);
void open_call_free(OpenCall *open);
/* ApiEndpoint.on_end. */
void open_call_on_end(ApiCall *call);
/* Sets the outcome of the attempt. answer may be NULL. */
void open_call_note(OpenCall *open, AttemptEnd end, ObjectResult result,
                    const ObjectMessage *answer);

/* ---- object_dispatch.c ---- */

ApiCall *object_dispatch_make(JetStream *js, OpenCall *open);
/* Takes call. */
void object_dispatch_to_replica(ApiCall *call);
/* NULL: unknown. */
const ObjectVerb *object_verb_by_name(Slice name);
/* The stream has led ever since the verb began. */
bool attempt_still_leads(const Attempt *attempt, const Stream *stream);
/* Grows with each entry that the stream is given. */
static inline uint64_t stream_entries_given(const Stream *stream) {
    return stream->group.index_last + stream->group.held;
}

/* ---- object_store.c: hooks of ApiEndpoint ---- */

void object_store_on_applied(ApiCall *call, Stream *stream, const Record *record, ApiError error);
void object_store_on_refused(ApiCall *call, Stream *stream, const Record *record, Status why);

/* ---- object_remote.c ---- */

void object_remote_init(ObjectCalls *calls);
void object_remote_done(ObjectCalls *calls);
/* ApiEndpoint.send. */
void object_remote_send(ApiCall *call);
/* Passes call on by its Attempt.lane, and waits until Attempt.expires_ns. On that lane's worker. */
void object_remote_send_back(ApiCall *call);
/* The call whose attempt was passed to that server under that id, or NULL. */
OpenCall *object_remote_find(const ObjectCalls *calls, Slice server, uint64_t id);
/* For any worker. */
Slice object_lane_server(const struct Lane *lane);
/* Takes open, which has an asker. */
void object_remote_answer(OpenCall *open);
/* Takes open, which has an asker and does not run. */
void object_remote_answer_at_once(OpenCall *open, ObjectResult result);
