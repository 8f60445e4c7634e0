/* What replica_witness.c shares with witness_save.c and replica_restart.c. */
#pragma once

#include "io/lock.h"
#include "journal/raft/known_peer.h"
#include "journal/raft/replica_private.h"

/* In the id of a run that the file may lack. */
enum { RUN_UNSAVED = 1 };

/* A start that gives up on a peer saves that before its replicas vote. */
typedef enum WaitPhase {
    WAIT_OVER,
    WAIT_ASKING,
    WAIT_MISSES_UNSAVED, /* the unheard peers have PEER_MISSED */
    WAIT_MISSES_SAVING,  /* and so has Witness.file */
} WaitPhase;

struct Witness {
    JournalStore *store;
    /* As the start has found them. */
    bool is_copy;
    bool lacks_misses;  /* WitnessFile.lacks_misses */
    uint64_t lost_boot; /* WitnessFile.unsynced_boot, if that was an earlier boot; else 0 */
    int64_t backup_ns;
    uint64_t run, start_block;
    OwnRuns runs; /* the earlier ones, and this one */

    AtomicCount has_forgotten, is_catalog_damaged, is_waiting, is_restoring;
    AtomicCount is_accused;         /* a peer remembers more than the store has */
    AtomicCount is_rolled_back;     /* the same, also if it was known to be a copy or damaged */
    AtomicCount has_unsaved_misses; /* the file could not be written, so the log takes them */
    AtomicCount blind_voters;
    AtomicCount recovered_peers; /* whose loss the file may still have */
    /* This start or an earlier one has, and the block is neither made up for nor given up. */
    AtomicCount has_dropped_block;
    AtomicCount restarting; /* replicas */
    Lock lock;
    VEC(KnownPeer) peers; /* under the lock */
    bool is_unsaved;      /* under the lock */

    /* The first worker's own. */
    Timer timer;
    WaitPhase wait_phase;
    unsigned waited_ms, connected_ms; /* since the start; since the last handshake */
    uint64_t unsynced_boot;           /* of this run */
    bool is_loss_known;               /* to the next start as well */
    bool is_damage_unsaved;           /* no checkpoint has it: meanwhile the file keeps it */
    uint64_t checkpoint;              /* which will have it */
    bool has_told_recovery;
    bool has_file;  /* the server is a member of a cluster */
    bool is_saving; /* the rest belongs to the job meanwhile */
    OffloadJob job;
    WitnessFile file;
    Status status;
};

/* In a set of servers. */
static inline uint64_t server_bit(uint64_t server) {
    return UINT64_C(1) << server % 64;
}

/* Under the lock. */
KnownPeer *witness_peer(Witness *witness, uint64_t server);
/* With the server of that member; PEER_UNHEARD also while it is away. */
PeerContact witness_contact(const Replica *replica, uint64_t member);
bool witness_has_dropped_block(const Witness *witness);
/* The replica has waited in vain. No other one waits any longer, and absent peers are warned. */
void witness_give_up_block(const Replica *replica);
/* NULL: the server is no member of a cluster. */
Replica *witness_catalog(const Witness *witness);

/* The last block that the store has of an earlier run. */
uint64_t witness_end_of_run(const Witness *witness, uint64_t run);
/* Names this run, and saves it before a peer can hear of it. Blocks. */
void witness_begin_run(Witness *witness);
/* After the log has stopped. Blocks. */
void witness_end_run(Witness *witness);
/* On the first worker: writes the file in the background, if it is out of date. */
void witness_save(Witness *witness, Journal *journal);
/* The next records of this worker's replicas take peer along into the log. */
void witness_log_soon(Journal *journal, const PeerBlock *peer);
/* A replica of this worker is about to vote. If the file lacks the peers that the start has missed,
 * its first record takes them along. */
void witness_log_misses(Journal *journal);
