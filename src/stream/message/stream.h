/* Stream: messages of some subjects, numbered. Its state is a pure function of its group's entries,
 * and only its home touches it. */
#pragma once

#include <stdint.h>

#include "bus/bus.h"
#include "journal/journal.h"
#include "stream/call/jetstream_root.h"
#include "stream/config/stream_config.h"
#include "stream/index/jumps.h"
#include "stream/index/msg_index.h"
#include "stream/index/subject_index.h"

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
