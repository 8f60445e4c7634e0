/* How replicas catch up and heal, beside the consensus engine. Private to journal/.
 *
 * replica_snapshot_receive.c  the follower's side of a snapshot transfer (snapshot.h)
 * replica_snapshot_send.c     the leader's side, and the log that it keeps for late followers
 * replica_digest.c        finds a replica whose state differs from the others
 * replica_witness.c       finds a store that has lost the end of its log */
#pragma once

#include "base/vec.h"
#include "io/timer.h"
#include "journal/raft/consensus.h"
#include "journal/raft/snapshot.h"
#include "store/format/witness_file.h"

typedef struct Replica Replica;

/* Types of ConsensusMessage that the engine never sees. On the wire: the values stay. Releases that
 * do not know them ignore them. In those of a snapshot transfer, `request` names the attempt. */
enum {
    /* index, index_term: a committed entry that the snapshot must have. hint: the follower's
     * position. is_forced: it is damaged. */
    MESSAGE_SNAPSHOT_ASK = 32,
    /* hint: the chunk's number. asker: names the snapshot, of which index, index_term and members
     * tell. term: the leader's. is_forced: the last chunk. Without a record: hint chunks were sent.
     * is_rejected: no such transfer; hint is the leader, if known. A leader that has committed in
     * its term adds that term, and as commit its last index. */
    MESSAGE_SNAPSHOT_CHUNK = 33,
    /* hint: so many chunks came. commit: so many may be sent. is_rejected: send again from hint.
     * index 1: answer, without a record. is_forced: the snapshot transfer is over. */
    MESSAGE_SNAPSHOT_ACK = 34,
    MESSAGE_TELL = 35,    /* journal_tell */
    MESSAGE_DIGEST = 36,  /* replica_digest.c */
    MESSAGE_WITNESS = 37, /* replica_witness.c */
    MESSAGE_FORGET = 38,  /* a follower lacks memory: its leader calls GroupOps.forget_expired */
};

enum {
    /* Chunks on their way to one worker or not yet durable there; its snapshot transfers share
       them. */
    SNAPSHOT_WINDOW_CHUNKS = 16,
    /* The window grows by as many chunks for each such part of the round trip, up to the maximum.
     */
    SNAPSHOT_WINDOW_RTT_MS = 32,
    SNAPSHOT_WINDOW_CHUNKS_MAX = 128,
    /* Snapshot transfers that one worker receives at a time; the others wait. */
    SNAPSHOT_RECEIVERS_MAX = 16,
    /* Either side gives a snapshot transfer up after so many ticks without a message from the
       other. */
    SNAPSHOT_SILENCE_TICKS = 200,
    /* Replicas compare digests at multiples of this index, and when the group is idle. */
    DIGEST_ENTRIES = 4096,
};

/* A hash of the checksums of the entries from `first` to `last`, and so of their payloads. */
typedef struct EntryChain {
    uint64_t first, last, hash;
} EntryChain;

/* The chain begins anew after each multiple of DIGEST_ENTRIES, after a start and after a snapshot
 * transfer. */
static inline void entry_chain_add(EntryChain *chain, uint64_t index, uint32_t checksum) {
    if (chain->last + 1 != index || chain->last % DIGEST_ENTRIES == 0)
        *chain = (EntryChain){.first = index};
    chain->last = index;
    chain->hash = (chain->hash + checksum) * UINT64_C(0x9e3779b97f4a7c15);
}

/* The leader's last sequence as of an entry. */
typedef struct SequenceCheck {
    uint64_t term, index, seq;
} SequenceCheck;

typedef struct Digest {
    uint64_t replica, index, hash;
    EntryChain chain; /* up to index; first is 0 when there is none */
} Digest;

/* Part of a Replica. */
typedef struct ReplicaSnapshots {
    struct SnapshotReceiver *receiver; /* NULL: it needs no snapshot */
    VEC(struct SnapshotSender *) senders;
    bool is_worthless;      /* its data: the next transfer starts from nothing */
    bool is_retaining;      /* the last checkpoint kept log for one of its followers */
    bool is_saved_early;    /* the last checkpoint lacks much that the start found in the log */
    EntryChain chain;       /* of what it has applied */
    Digest digest;          /* its own newest */
    VEC(Digest) digests;    /* the newest of each other member */
    SequenceCheck check;    /* that waits until its entry is applied */
    uint64_t digest_index;  /* all replicas compare digests there, as their sequences differ */
    uint64_t next_alarm_ns; /* a difference of sequences is not acted on again before */
    uint64_t blind_voters;  /* witness_blind_voters at its last commit */
    uint64_t patrolled_index;
    uint64_t position;        /* of its snapshot transfer, at the last patrol */
    unsigned stalled_patrols; /* for so many it has waited there for the disk */
    unsigned too_large;       /* so many snapshots in a row have not fit into its memory */
    Link patrolled;           /* in JournalSnapshots.patrolled */
} ReplicaSnapshots;

/* Part of a Journal. */
typedef struct JournalSnapshots {
    List waiting; /* SnapshotReceiver */
    unsigned running;
    Task start;
    Timer patrol;
    List patrolled;          /* replicas that are awake, or were a moment ago */
    bool has_forgotten;      /* its replicas know that the store has lost blocks */
    bool has_told_rollback;  /* to the groups without another replica */
    VEC(uint32_t) witnessed; /* servers that were sent MESSAGE_WITNESS in this turn */
    PeerBlocks heard;        /* by this worker, and not in the log yet */
} JournalSnapshots;

/* replica_snapshot.c */
void journal_snapshots_init(Journal *journal);
void journal_snapshots_done(Journal *journal);
/* In each submit step of a journal that has replicas. */
void journal_snapshots_end_turn(Journal *journal);
/* Sees each message first. True: it is not for the engine. */
bool replica_snapshot_on_message(Replica *replica, const ConsensusMessage *message, Slice records);
/* Entries were applied or records became durable: snapshot transfers go on in the next turn. */
void replica_snapshot_wake(Replica *replica);
/* Ends the snapshot transfers that it sends and receives. */
void replica_snapshot_cancel(Replica *replica);

/* replica_snapshot_receive.c */
/* The replica is partial or damaged. */
void snapshot_receiver_want(Replica *replica);
/* The leader offers a snapshot that the log here lacks. */
void snapshot_receiver_on_offer(Replica *replica, const ConsensusMessage *offer);
void snapshot_receiver_on_leader(Replica *replica, uint64_t leader);
/* chunk may be NULL. */
void snapshot_receiver_on_chunk(Replica *replica, const ConsensusMessage *message,
                                const Record *chunk);
void snapshot_receiver_wake(Replica *replica);
void snapshot_receiver_free(Replica *replica);
/* JournalSnapshots.start */
void snapshot_receivers_start(Task *task);
/* It neither accepts nor applies entries. */
bool replica_is_receiving_snapshot(const Replica *replica);
/* Its engine stays closed. */
bool replica_is_installing(const Replica *replica);

/* replica_snapshot_send.c */
void snapshot_sender_on_ask(Replica *replica, const ConsensusMessage *ask);
void snapshot_sender_on_ack(Replica *replica, const ConsensusMessage *ack);
void snapshot_senders_wake(Replica *replica);
void snapshot_senders_free(Replica *replica);
/* The snapshots that it sends release their records. The followers go on with newer ones. */
void replica_end_snapshots(Replica *replica);
bool replica_is_sending_snapshot(const Replica *replica, uint64_t member);
/* Late followers need the log from here on; 0: none does, or it would take too much space. */
LogPosition replica_retained_floor(Replica *replica);

/* replica_digest.c */
/* Sends the digest of the applied state to the other members. */
void replica_send_digest(Replica *replica);
/* Adds the leader's last sequence to an append; a follower takes it from there. */
void replica_add_sequence(const Replica *replica, ConsensusMessage *append);
void replica_on_sequence(Replica *replica, const ConsensusMessage *append);
/* The replica has applied the entry of snapshots.check. */
void replica_check_sequence(Replica *replica);
void replica_on_digest(Replica *replica, const ConsensusMessage *message);

/* replica_witness.c, witness_save.c. One for the store; any thread. */
typedef struct Witness Witness;
Witness *witness_new(JournalStore *store);
/* After the offload threads have ended. Saves what is new. */
void witness_free(Witness *witness);
/* After recovery: reads the WITNESS file. True: the store is a copy of a cluster member's. */
bool witness_find_copy(Witness *witness);
/* For the log: why the replicas count as damaged, if the start has found that they do. */
const char *witness_why_damaged(const Witness *witness);
/* After recovery. has_damage: the store has found by itself that it has lost blocks. */
void witness_start(JournalStore *store, bool has_damage);
/* The message that tells the server of `to` where both logs stand. */
ConsensusMessage witness_message(const Replica *replica, uint64_t to);
void witness_on_message(Replica *replica, const ConsensusMessage *message);
/* The server has started, and a peer that may remember more of it has not spoken yet. */
bool witness_is_waiting(const Witness *witness);
/* One more or one less of the store's replicas has yet to catch up after the start. */
void witness_count_restarting(Witness *witness, int change);
/* In each submit step of a journal that has replicas. */
void witness_end_turn(Journal *journal);
/* Marks all replicas of this worker as damaged, once, if the store has lost acknowledged blocks. */
void witness_check(Journal *journal);
/* While the catalog is damaged, a replica that seems new may have lived here before. */
void witness_set_catalog_damaged(Witness *witness, bool is_damaged);
bool witness_is_catalog_damaged(const Witness *witness);
/* The machine has booted since the last run, which did not sync all of its writes. */
bool witness_has_lost_power(const Witness *witness);
/* How often this run has met a server that had lost blocks, and has voted before it knew that. */
uint64_t witness_blind_voters(const Witness *witness);
/* Only the log says whom this start has missed, so the next start has to read that far back. */
bool witness_has_unsaved_misses(const Witness *witness);
/* The server of that member is one of those. */
bool witness_is_blind_voter(Witness *witness, uint64_t member);
/* The note for JournalSnapshots.heard, which it borrows. */
Record witness_note(const Journal *journal);
/* Recovery: such a note, or REPLICA_PEER_BLOCKS of a checkpoint. */
MUST_CHECK Status witness_load(Witness *witness, const Record *note);
