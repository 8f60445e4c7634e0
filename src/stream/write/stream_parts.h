/* StreamParts is what the files of this folder keep of a stream, and is private to them.
 *
 * A publish arrives at stream_on_publish on the leader. It is checked and becomes a draft, a record
 * without an index, which stream_submit appends to the journal. Those checks are only early
 * refusals. The stream decides when it applies the entry, since only then does it know all earlier
 * ones: it checks duplicates, expected sequences and limits, stores the message, offers it to
 * consumers, and acknowledges. Each replica and each start decides in the same way.
 *
 * On that way a publish can wait in these queues, in this order:
 *
 *   Intake.handoff        during a step-down, until it is known which leader stores it (handoff.h)
 *   Intake.queue          for room on the volume, for memory, for its turn at the disk, or for a
 *                         later turn's budget (publish_queue.h)
 *   StreamParts.batches   as a part of an atomic batch, until its last message has come
 *   StreamParts.race      if it expects a sequence that an update in flight will change. It gets no
 *                         entry, and is refused when that update is applied (update_race.h)
 *   the journal           as an entry, until it is durable or committed (journal/journal_private.h)
 *   the stream's jobs     behind an entry that takes several turns to apply (stream_job.h)
 *
 * Intake.bytes counts a message from stream_note_flight to stream_note_completed. With too much in
 * flight, or with publishes in Intake.queue, the stream is congested and its publishers are read no
 * further. */
#pragma once

#include "base/vec.h"
#include "io/timer.h"
#include "proto/timefmt.h"
#include "proto/transform.h"
#include "stream/blob/stream_blob.h"
#include "stream/consumer/consumer_set.h"
#include "stream/index/dup_window.h"
#include "stream/index/subject_chain.h"
#include "stream/index/ttl_queue.h"
#include "stream/message/retained.h"
#include "stream/write/clock_step.h"
#include "stream/write/counter/counters.h"
#include "stream/write/forecast/stream_forecast.h"
#include "stream/write/loss/stream_outcome.h"
#include "stream/write/object/chunk_sweep.h"
#include "stream/write/object/upload.h"
#include "stream/write/republish.h"
#include "stream/write/schedule/schedules.h"
#include "stream/write/stream_build.h"
#include "stream/write/stream_group.h"
#include "stream/write/stream_keys.h"
#include "stream/write/usage.h"

enum {
    /* Publishes of one stream that wait for their sync, where the options say nothing else: over
     * either, 10167 with status 429. */
    STREAM_IN_FLIGHT_MAX = 100000,
    STREAM_IN_FLIGHT_BYTES_MAX = 128 * 1024 * 1024,
    /* From a quarter of them on publishers are read no further, until half of that is stored. */
    STREAM_CONGESTED_SHARE = 4,
    STREAM_UNDER_WAY_FACTOR = 4, /* see stream_is_crowded */

    /* What one timer tick removes; the rest goes in the next turn. */
    STREAM_EXPIRE_PER_TICK = 4096,

    OBJECT_SIZES = 16,
    KEY_MARKS = 8,
};

typedef struct StreamParts StreamParts;

/* What comes in, until it is applied. */
typedef struct Intake {
    /* stream_subscriptions.c. Each may be NULL. */
    struct SubSet *taking;           /* the stream's subscriptions */
    struct SubSet *coming;           /* they take over once they are whole; only beside taking */
    struct SubSet *going;            /* those that it had before */
    struct Subscribing *subscribing; /* takes the steps, unless a job does */
    uint64_t step_ns;                /* clock_mono_ns of the last one */
    Transform *transform;
    struct PublishQueue *queue; /* NULL: no publish has had to wait */
    struct Handoff *handoff;    /* NULL: no step-down is under way */
    uint64_t bytes;             /* of messages in flight */
    uint64_t accounted_bytes;   /* the same, as the server's limit counts them */
    Map64 deletes;              /* hash of a subject -> how many deletes of it are in flight */
    uint64_t max, bytes_max;
    uint64_t lead_ns; /* clock_mono_ns when it subscribed as a replica that leads; else 0 */
    /* After a handoff, lead_ns is when it heard of the seal. It also takes the publishes from this
     * generation on that were sent after it subscribed. 0: there was no handoff. */
    uint64_t first_generation, standby_ns;
    bool is_audited;        /* audit_is_on, without its search */
    bool is_congested;      /* somebody was told so */
    bool may_not_subscribe; /* See stream_allow_subscriptions. */
    bool is_checking; /* a publish that has no entry yet: an answer now is not backed by a commit */
    unsigned held_refusals;            /* puback.c */
    struct HeldRefusal *late_refusals; /* NULL unless too many are held */
} Intake;

/* Messages that end by time (stream_expiry.c). */
typedef struct Expiry {
    TtlQueue ttls;
    uint64_t ttl_live; /* live messages with MSG_HAS_TTL; the queue may hold more */
    Map64 given;       /* seq -> due time that it was given later (stream_due.c) */
    uint64_t age_seq;  /* everything below was looked at for max_age */
    Timer timer;
    int64_t due_ns; /* what the timer is set for; INT64_MAX = not set */
    bool is_in_flight;

    /* expiry/ */
    bool is_cut_short;            /* the last entry has reached its bound */
    uint64_t bounded_index, left; /* of an entry that is applied in part: how many may still go */
    uint64_t unsaved_bytes;       /* of markers, since it has asked for a checkpoint */
    uint64_t checkpoint, checkpoint_ns; /* the number of that one, and when it has asked */
    uint64_t start_room;                /* the free space during recovery; 0: not measured */
    Timer hold;                         /* ends awaits_disk */
} Expiry;

/* The bytes of an object's chunks so far (object_value_size_max). */
typedef struct ObjectSize {
    SubjectId subject;
    uint64_t last, bytes;
} ObjectSize;

/* Bytes that died in a log segment. */
typedef struct SegmentDrop {
    LogPosition place;
    uint64_t bytes;
} SegmentDrop;

/* Dead records are given back to the log only when no checkpoint that recovery might load calls
 * them live: two saves later (DROP_AGES). */
typedef struct DropList {
    SegmentDrop *at; /* ascending by segment */
    size_t len, cap;
} DropList;

/* A config that could not be stored (config_retry.c). */
typedef struct ConfigRetry {
    Buf json; /* empty: none */
    Timer timer;
    unsigned in_flight;   /* of all configs */
    uint64_t newest_hash; /* of the last one's JSON */
} ConfigRetry;

/* The subjects in order (stream_keys.c). */
typedef struct KeyOrder {
    Task task;
    Timer idle;
    KeyMark marks[KEY_MARKS]; /* texts are owned */
    unsigned mark_at;
} KeyOrder;

struct StreamParts {
    Stream *stream;
    Intake intake;
    StreamOutcomes outcomes;
    Expiry expiry;
    bool keeps_leases;  /* an entry has said that no limit removes a lease (lease_ops.h) */
    uint64_t evict_seq; /* all messages below it are such leases */
    bool resumes_trim;  /* the checkpoint was made while a config shortened the history */
    ClockStep clock_step;
    DupWindow duplicates;
    Buf last_msg_id; /* of the last stored message */
    Republish republish;
    char *ack_prefix; /* puback.c */
    size_t ack_prefix_len;
    size_t current_count;        /* puback_current.c */
    Schedules *schedules;        /* NULL: none yet, or no stream of schedules */
    Counters *counters;          /* NULL: not made yet, or no counter stream */
    struct OpenBatches *batches; /* stream_batch.c; NULL until the first */
    struct FastBatches *fast;    /* stream_fast.c; NULL until the first */
    uint64_t transaction_last;   /* newest transaction that is stored (stream_txn.c) */
    ObjectSize *objects;         /* [OBJECT_SIZES]; NULL until the first */
    unsigned object_at;
    DropList drops[DROP_AGES];
    ConfigRetry config_retry;
    KeyOrder keys;
    ChunkSweep chunk_sweep;
    Uploads uploads;
    struct ObjectState *object_states; /* object/object_state.h */
    struct UpdateRace *race;           /* NULL: nobody expects a last sequence */
    List remains;                      /* remains.h */
    struct StreamRepair *repair;       /* NULL until the first */
    struct ExpectedSearch *expected;   /* of the entry that is being applied; NULL: none */
    struct PurgeWalk *purge;           /* that is being applied; NULL: none */
    ApiCall *purge_call;               /* its request, once this server has lost the leadership */
    struct PurgeWalk *paused_walk;     /* of a purge or rollup, between two steps */
    uint64_t purge_quiet_ns;           /* mono: until then, see log_purge */
    uint64_t purge_author_hash;
    /* It was the last sequence at the last purge of many subjects. No checkpoint has it. */
    uint64_t wide_purge_seq;
    struct SplitPurge *split_purges; /* that this leader is proposing; a chain */
    struct PurgeMemo *purge_memo;    /* NULL: none */

    /* Checkpoints. */
    StreamForecast forecast;
    uint64_t heap_count;         /* live messages that are kept in memory */
    uint64_t damaged_index_file; /* the oldest one that the scrubber has found; 0 = none */
    StreamBuild *build;          /* NULL: none under way */
    struct Placing *placing;     /* recovery: stream_places.c; NULL: no record was placed yet */
};

/* ---- stream_limits.c ---- */

void stream_count_live(Stream *stream, Slice subject, uint32_t slot_size, int sign);
/* A message that is in the index, under its subject; in the queue of those with a time to live
 * (INT64_MAX: it has none). */
void stream_link(Stream *stream, SubjectId subject, uint64_t seq, MsgSlot *slot);
void stream_await_ttl(Stream *stream, uint64_t seq, int64_t due_ns);
/* The parts of a removal that stream_drop and PageDrop share. Releases all that is kept for the
 * message except its slot and its record. */
void stream_forget_message(Stream *stream, uint64_t seq, const MsgSlot *slot, size_t subject_len);
/* The count of the subject, which is on the heap, has fallen. */
void stream_on_subject_shrunk(Stream *stream, SubjectId id);
/* The first message has been removed. */
void stream_update_first(Stream *stream);
/* Sets what is counted, without looking at messages. */
void stream_set_totals(Stream *stream, uint64_t messages, uint64_t bytes);

/* ---- stream_expiry.c ---- */

bool stream_never_expires(const Stream *stream);
/* No message is due before it. INT64_MAX: none ever is. */
int64_t stream_first_due(Stream *stream);
/* stream_expire, but each message that goes is taken from *left, and the expiry ends at 0. All
 * replicas count alike. */
bool stream_expire_some(Stream *stream, int64_t now_ns, uint64_t max, uint64_t *left, bool is_live);
/* The live message seq expires, and in a bucket so does its history if it is its key's value. */
void stream_expire_message(Stream *stream, uint64_t seq, int64_t now_ns, bool is_live);
/* Whether max_age has ended the live message seq by then. */
bool stream_is_aged(const Stream *stream, uint64_t seq, int64_t now_ns);
/* Appends a RECORD_EXPIRE. The timer does not wait for it. */
void stream_propose_expiry(Stream *stream, int64_t now_ns, uint8_t flags, Slice headers);

/* ---- stream_due.c ---- */

/* Sets the flags of seq and queues it, for the due time that it was given. */
void stream_queue_due(Stream *stream, uint64_t seq, int64_t due_ns);
/* What seq was given, or due_ns; sets the flags in *size. */
int64_t stream_given_due(const Stream *stream, uint64_t seq, int64_t due_ns, uint32_t *size);
/* Whether seq is due then, or was given another time since. */
bool stream_due_is_current(const Stream *stream, uint64_t seq, int64_t due_ns);

/* Inits and ends of what stands in StreamParts. */
void stream_expiry_init(Stream *stream);
/* Stream.on_clock_back. */
void stream_set_clock_back(Stream *stream, int64_t now_ns);
void config_retry_init(Stream *stream);
void config_retry_done(Stream *stream);

/* ---- stream_trace.c: events of a traced message (bus/trace.h) ---- */

void stream_trace_stored(Stream *stream, Trace *trace, Slice subject, bool is_unwanted);
/* ask is the message's that was refused, which may be one of a batch. */
void stream_trace_refused(Stream *stream, Trace *trace, Slice subject, const PubHeaders *ask,
                          const PubVerdict *verdict);
void stream_trace_batch_refused(Stream *stream, Trace *trace, const PubHeaders *ask,
                                const PubVerdict *verdict);
/* Headers as they are stored, so that a copy is not traced again. */
Slice stream_trace_headers(Stream *stream, Slice headers);

/* ---- checkpoints ---- */

/* stream_messages.c */
void stream_save_messages(Stream *stream, const MessagesForm *form, Buf *out);
MUST_CHECK Status stream_load_messages(Stream *stream, Slice *from);

/* stream_base.c: the part of the messages that is in an index file. */
void stream_save_base(Stream *stream, const MessagesForm *form, Buf *out);
MUST_CHECK Status stream_load_base(Stream *stream, bool has_moved, Slice layout_bytes, Slice *from);

/* stream_places.c */
MUST_CHECK Status stream_load_places(Stream *stream, Slice *from);
/* A message that is no record. seq is above all others. */
void stream_load_in_heap(Stream *stream, uint64_t seq, int64_t time_ns, Slice subject,
                         Slice headers, Slice payload);
/* This loads a message with its record. False means that the record is no message, and nothing was
 * added. */
bool stream_load_record(Stream *stream, uint64_t seq, LogPosition place, const Record *record);
/* Logs that a start could not read so many messages, if any. */
void stream_log_unreadable(const Stream *stream, uint64_t count, uint64_t first_seq);
void stream_placing_free(Stream *stream);
