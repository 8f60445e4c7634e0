/* What a server knows of one peer, and what a MESSAGE_WITNESS changes in that (replica_witness.c).
 * Pure. */
#pragma once

#include "journal/raft/consensus.h"
#include "store/format/witness_file.h"

typedef struct WitnessMessage {
    /* These describe the sender. */
    uint64_t run;         /* random for each start */
    uint64_t start_block; /* of that run; 0 when a peer has shown it a loss */
    uint64_t last_block;
    bool has_recovered; /* it had forgotten something */
    bool is_waiting;    /* for its peers */
    /* These describe the receiver. */
    uint64_t known_run, known_block; /* as the sender remembers them */
    bool is_unheard;                 /* the sender has not heard from it yet, and wants an answer */
    bool was_missed;                 /* the sender has voted without hearing from it */
    bool is_warned; /* and has gone on without a block that was dropped or rolled back */
} WitnessMessage;

WitnessMessage witness_message_parse(const ConsensusMessage *message);
/* Leaves the type, the sender and the receiver to the caller. */
ConsensusMessage witness_message_write(const WitnessMessage *message);

typedef enum PeerContact {
    PEER_UNHEARD,
    PEER_RECOVERING, /* it waits for its own peers */
    PEER_READY,
} PeerContact;

typedef struct KnownPeer {
    PeerBlock last;
    /* For so much more time in contact, it is told that a lost block was given up without it. */
    unsigned warning_ms;
    /* In this run. */
    PeerContact contact;
    uint64_t earlier_miss; /* last.heard_in at the start, if that had PEER_MISSED; else 0 */
    bool has_answered;     /* it has heard from this server too */
    bool was_missed;       /* this server has voted without its word, in this run or before */
    uint64_t blind_run;    /* its last run that counts in Witness.blind_voters */
} KnownPeer;

/* What a message means beyond the peer's own fields. */
typedef struct PeerNews {
    bool is_first;       /* in this server's run */
    bool is_changed;     /* KnownPeer.last must be saved */
    bool has_recovered;  /* its new run ends a loss that this server has saved */
    bool is_blind_voter; /* it has voted with lost data, and this is the first sign in its run */
    bool needs_warning;  /* this server has, and the peer may have that data */
} PeerNews;

/* is_accused: some peer has shown this server a loss in own_run. */
PeerNews known_peer_hear(KnownPeer *peer, const WitnessMessage *message, uint64_t own_run,
                         bool is_accused);
