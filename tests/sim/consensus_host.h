/* ConsensusHost: one server's replica of a group, kept as journal/raft/replica.c keeps it: the real
 * engine and the real tail on a model of the log, with a number for the bytes of each entry. */
#pragma once

#include "consensus_disk.h"
#include "journal/raft/catch_up.h"
#include "journal/raft/replica_tail.h"

/* Rules that are read loosely: each must be caught. */
typedef enum Careless {
    CARELESS_NOT,
    ANSWER_BEFORE_SYNC,
    APPLY_BEFORE_COMMIT,       /* what is durable */
    SERVE_BEFORE_FIRST,        /* lead before the own first entry is applied */
    OVERWRITE_SILENTLY,        /* no note that entries are void */
    FORGET_VOTES,              /* no note of them */
    FORGET_COMMIT,             /* no note before a change of members, as the vote is the same */
    FLOOR_FROM_HEAD,           /* of a checkpoint: where the log was at its begin */
    FORGET_OPEN_NOTES,         /* the floor passes what a note made void that is not durable */
    COPIES_COUNT_SINGLY,       /* of a tail that is appended again */
    TERM_OF_THE_VOTE,          /* a state is said to be of the replica's term */
    SNAPSHOT_KEEPS_INDEX,      /* a state that came is newer than the message says */
    RETURN_AS_THE_SAME,        /* who has forgotten something, under the same id */
    PUBLISH_WHILE_GIVING_AWAY, /* the lead */
    SLEEP_ON,                  /* only entries wake a quiescent group */
    IGNORE_DROPPED_BLOCK,      /* wait for no absent voter */
    CAUGHT_UP_AT_A_HEARTBEAT,
    CARELESSNESSES
} Careless;
extern Careless careless;

typedef struct Packet Packet;
typedef struct ConsensusHost ConsensusHost;

typedef struct Read {
    uint64_t request, index; /* index: 0 until it is confirmed */
    uint64_t acknowledged;   /* when it was asked */
} Read;

struct ConsensusHost {
    unsigned server;
    uint64_t replica; /* 0: none is here */
    GroupState setup; /* index 0: it needs a snapshot */
    bool is_up, is_damaged;
    uint64_t paused_until;
    bool is_asleep; /* not ticked */
    ConsensusDisk disk;
    bool has_dropped_block;

    /* A life. */
    Consensus *engine;
    ReplicaTail tail;
    uint64_t written_after; /* index */
    VEC(LogItem) written;   /* entries of the tail, with what stands for their bytes */
    size_t unnamed;         /* of them, that the engine has not named yet */
    GroupState state;       /* applied */
    Facts facts;
    uint64_t committed;
    ConsensusRole role;
    uint64_t leader, term;
    bool serves, is_catching_up;
    CatchUp catch_up;
    PreVotes prevotes;
    const Packet *received;    /* what `append` takes records from */
    GroupState received_state; /* what `install` takes */
    VEC(LogItem) proposals;    /* entries that a client waits for */
    VEC(Read) reads;
    uint64_t sync_id; /* newest of the engine's that is not synced */
    size_t syncing;   /* items; 0: none */
    uint64_t syncing_id, sync_ends;
    uint64_t copied, copied_to; /* the tail is appended again: up to here, as far as that */
    uint64_t fetched_at;
    uint64_t snapshot_sent_at[64]; /* by replica id % 64: since when a state is under way */
};

/* Opens what the disk has. False: it is damaged. */
bool host_start(ConsensusHost *host);
/* `kept` items of what is not durable are there all the same. */
void host_crash(ConsensusHost *host, size_t kept);
void host_done(ConsensusHost *host);

/* The leader writes so many entries, each with a number from the world. */
void host_publish(ConsensusHost *host, unsigned count);
void host_read(ConsensusHost *host, uint64_t request);
/* The packet is kept until the next pump. */
void host_receive(ConsensusHost *host, const Packet *packet);
void host_pump(ConsensusHost *host);
/* Whatever is due: syncs, entries to apply, a checkpoint now and then. */
void host_turn(ConsensusHost *host);
void host_checkpoint(ConsensusHost *host);
/* Any status but those that are said to be fine ends the run. */
void host_expect(ConsensusHost *host, const char *what, Status status);
