/* Stream: messages of some subjects, numbered, as they are read. Its state is a pure function of
 * its group's entries.
 *
 * Everything here runs on the stream's home. Reading a message may find it not in memory:
 * ERR_AGAIN, then stream_fetch. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/wait.h"
#include "bus/bus.h"
#include "journal/journal.h"
#include "stream/call/jetstream_root.h"
#include "stream/config/stream_config.h"
#include "stream/index/filter_index.h"
#include "stream/index/jumps.h"
#include "stream/index/msg_index.h"
#include "stream/index/subject_index.h"

typedef struct ApiCall ApiCall;

typedef struct StreamState {
    uint64_t messages, bytes;
    uint64_t first_seq, last_seq;
    int64_t first_time_ns, last_time_ns; /* TIME_ZERO when none */
    uint64_t num_subjects, num_deleted;
    uint64_t damaged; /* acknowledged messages that the disk no longer gives */
} StreamState;

/* A smaller step is waited out: time stands still for as long. */
#define CLOCK_STEP_NS_MIN ((int64_t)60 * 1000000000)

/* A stream is held from its part of a transaction until the outcome (write/batch/txn_state.h). */
typedef enum StreamHold {
    HOLD_NONE,
    HOLD_PREPARED, /* writes and linearizable reads wait */
    HOLD_OVERDUE,  /* on the leader, for a second or more: other reads stop waiting for writes */
} StreamHold;

struct Stream {
    JournalGroup group; /* first */
    JetStream *js;
    JetStreamUsage *usage; /* of its account on this worker */
    Account *account;
    StreamConfig *config;
    int64_t created_ns;
    int64_t clock_ns; /* newest time given to an entry, or expired at: entries are never older, but
                         for a clock that was ahead */
    int64_t applied_ns; /* time of the newest entry */
    /* NULL, or: the clock was ahead by more than CLOCK_STEP_NS_MIN, and went back. */
    void (*on_clock_back)(Stream *stream, int64_t now_ns);
    bool is_started;      /* it has subscribed; not in recovery, nor when it goes */
    bool is_unserved;     /* it is started, and has an obstacle (stream_update_serving) */
    bool predates_start;  /* a cluster member has found it in its store, without a replica */
    bool is_leaving;      /* this replica is deleted, and the stream lives on elsewhere */
    bool is_hidden;       /* being restored: not started, in no directory, nobody sees it */
    bool is_surplus;      /* its account is charged for the replica that this one replaces */
    bool is_repairing;    /* other replicas are asked for damaged messages: readers wait */
    bool may_be_repaired; /* the same, or one of them has yet to answer: consumers wait */
    int64_t led_ns;       /* wall: since then it leads; of replicated streams */
    bool is_replicated;   /* other servers have replicas: nothing changes without an entry */
    bool is_new_restore;  /* restored since this server's start, and not on a majority yet */
    bool lacks_replicas;  /* restored, and not on a majority yet: it takes no messages */
    List replica_waits;   /* for the end of that */
    int64_t unled_ns;     /* of a replicated stream: since when nobody leads it, as far as is known
                             here; 0 = somebody does */
    StreamState state;    /* bytes as nats-server counts them (22 + ... per message) */
    uint64_t failed_writes;  /* entries that stream, account or store had no room for, or lost */
    uint64_t reported_bytes; /* to the catalogs (stream_sizes.h); 0: not since it leads */
    Jumps jumps;
    int64_t proposed_jump_ns; /* the event whose jump is in flight (stream_jump.h); 0: none */
    int64_t refused_jump_ns;  /* the event whose jump the journal has refused; 0: none */
    MsgIndex *index;
    SubjectIndex subjects;
    Map64 blob_uses;     /* seq -> BlobUse (blob_read.h): messages whose payload is a blob */
    uint64_t unseen;     /* recovery: live messages of the checkpoint whose record has not come */
    uint64_t lost_index; /* recovery: of the entry that the disk lost last */
    bool has_waits;      /* readers may wait until entries are applied (stream_wake) */
    bool is_searched;    /* entries wait for a search (stream_search.h) */
    StreamHold hold;
    List watches; /* RemovalWatch (messages.h): who is told of messages that go */
    /* NULL, or: the disk does not give a live message; or gives it again. */
    void (*on_damaged)(Stream *stream, uint64_t seq, Slice subject, bool is_damaged);
    /* A block of its index files cannot be read, nor reconstructed. */
    void (*on_index_lost)(Stream *stream);

    /* What each folder has of it; opened there only. */
    struct Messages *messages;            /* message/ */
    struct MatchScan *scan;               /* likewise; NULL: none is under way */
    struct ConsumerSet *consumers;        /* consumer/: what entries tell */
    struct ConsumerSet *serving;          /* likewise: who delivers, and is asked. The same set, but
                                             while a replicated stream leads */
    struct StreamBlobs *blobs;            /* blob/ */
    struct StreamParts *parts;            /* write/ */
    struct StreamJobs *jobs;              /* likewise; NULL: none are under way */
    struct TxnState *txns;                /* likewise; NULL: no transaction has come yet */
    struct StreamMove *move;              /* compact/; NULL: none under way */
    bool is_unpackable;                   /* likewise: compression was tried, and saved nothing */
    struct Sources *sources;              /* source/; NULL: takes nothing from other streams */
    struct MirrorDirect *mirror_direct;   /* likewise; NULL: answers for no other stream */
    struct DirectMirrors *direct_mirrors; /* likewise; NULL: no mirror shares its gets */
    struct Restore *restore;              /* archive/; NULL: it is not being filled by one */
    struct StreamAssignment *assigned;    /* lifecycle/; NULL: its replicas have never changed */
    struct Acceptance *acceptance;        /* likewise; NULL: no loss is being accepted */
    struct Leases *leases;                /* extension/; NULL: there was none yet */
};

/* Only then may it do what clients can see: fire schedules, end leases, answer for an origin. */
static inline bool stream_is_served(const Stream *stream) {
    return stream->is_started && !stream->is_unserved;
}

static inline Slice stream_name(const Stream *stream) {
    return stream->config->name;
}

/* The sequence that the next message gets. */
static inline uint64_t stream_next_seq(const Stream *stream) {
    const uint64_t last = stream->state.last_seq, floor = stream->jumps.floor;
    return (last > floor ? last : floor) + 1;
}

/* The sequences between the first and the last whose messages were removed. */
static inline uint64_t stream_deleted_count(const Stream *stream) {
    const StreamState *state = &stream->state;
    return state->messages ? jumps_distance(&stream->jumps, state->first_seq, state->last_seq) + 1 -
                                 state->messages
                           : 0;
}

/* A message as stored. Bytes are borrowed from hold; stored_msg_done gives it back. */
typedef struct StoredMsg {
    uint64_t seq;
    int64_t time_ns;
    Slice subject, headers, payload;
    Shared *owner;
    bool is_unread; /* what was stored just now: payload.len is right, its bytes are on disk only */
} StoredMsg;
void stored_msg_done(StoredMsg *msg);

/* OK; ERR_NOT_FOUND (never was, or removed); ERR_AGAIN (on disk only); ERR_CORRUPT (damaged). O(1).
 */
MUST_CHECK Status stream_read(Stream *stream, uint64_t seq, StoredMsg *out_msg);
/* Brings seq (and what follows it) into memory, then ends the wait, in a later turn. A part of the
 * stream may ignore any end but WAIT_READY: it is freed with the stream. */
void stream_fetch(Stream *stream, uint64_t seq, Wait *wait);
/* A fetch of this replicated stream has waited for the disk for 2 s, and still does. */
bool stream_has_slow_fetch(const Stream *stream);

/* Filters: zero patterns = everything. Patterns are borrowed. */
typedef struct Filters {
    const Slice *patterns;
    size_t count;
    FilterLookup *lookup; /* of many patterns; NULL = each is compared */
} Filters;
bool filters_match(const Filters *filters, Slice subject);

/* First live sequence >= from whose subject matches; 0 when there is none. Jumps by subject for
 * literal filters. */
uint64_t stream_next(Stream *stream, const Filters *filters, uint64_t from);
/* This works like stream_next, if that is quick. False means that it takes a search
 * (stream_search.h). Its looks count against the turn's budget. */
bool stream_next_nearby(Stream *stream, const Filters *filters, uint64_t from, uint64_t *out_seq);
/* True when they cover every message that is there; false may be wrong. Then the next one is that
 * of the next call. */
bool stream_covers_all(Stream *stream, const Filters *filters);
uint64_t stream_next_of_all(const Stream *stream, uint64_t from);
/* Newest live sequence (at or below upto; 0 = any) of a matching subject; 0 when there is none.
 * O(1) for literals when upto is 0. */
uint64_t stream_last(Stream *stream, const Filters *filters, uint64_t upto);
/* This works like stream_last with upto 0, if that is quick. False means that it takes a search
 * (stream_search.h). */
bool stream_last_nearby(Stream *stream, const Filters *filters, uint64_t *out_seq);
/* First live sequence stored at or after the time; last_seq + 1 when there is none. O(log n). */
uint64_t stream_seq_at_time(Stream *stream, int64_t time_ns);
/* Matching messages at or after from. */
uint64_t stream_count(Stream *stream, const Filters *filters, uint64_t from);
/* Last sequence of each matching subject, those <= upto (0 = any), ascending. *out_seqs: free with
 * mem_free, NULL when there is none. */
size_t stream_last_per_subject(Stream *stream, const Filters *filters, uint64_t upto,
                               uint64_t **out_seqs);
/* The lowest of them; 0 when there is none. */
uint64_t stream_first_of_lasts(Stream *stream, const Filters *filters);
/* stream_last_per_subject, but it gives up as soon as more than max of them are at or above from.
 */
size_t stream_few_last_per_subject(Stream *stream, const Filters *filters, uint64_t upto,
                                   uint64_t from, size_t max, uint64_t **out_seqs);
/* This finds them in steps: it looks at up to max messages from *at on, and returns how many of
 * them it put into out_seqs. *at is where to go on, and 0 at the end. */
size_t stream_some_lasts(Stream *stream, const Filters *filters, uint64_t *at, uint64_t upto,
                         size_t max, uint64_t *out_seqs);
/* About how many subjects a search by these filters looks at. 0: no more than few, or a small share
 * of all. */
uint64_t stream_guess_scan(Stream *stream, const Filters *filters, uint64_t few);
/* Live messages of one subject. */
typedef struct SubjectState {
    Slice subject;
    uint64_t count, first_seq, last_seq;
} SubjectState;
/* The subject is a literal, and a count of 0 means that it has no messages. This costs O(1). */
void stream_subject_state(Stream *stream, Slice subject, SubjectState *out_state);
/* Now, but never before an entry's time: the time that the next entry gets at the earliest. */
int64_t stream_clock(Stream *stream);
/* This is the clock for the delays of redeliveries. It does not stand still for
 * JetStream.awaits_clock. */
int64_t stream_delay_clock(Stream *stream);
/* Subject of a live message without reading it; borrowed until the stream changes, or 128 more
 * were asked for. ERR_NOT_FOUND. */
MUST_CHECK Status stream_subject_of(Stream *stream, uint64_t seq, Slice *out_subject);
/* It is live, and known not to be readable: no part of what awaits anybody. */
bool stream_is_damaged(const Stream *stream, uint64_t seq);

/* Runs the call's endpoint when everything that was proposed before is applied: for calls that read
 * the state. */
void stream_run_settled(Stream *stream, ApiCall *call);
