/* ReplicaStatus: what one replica knows of itself and its peers, for monitoring and health checks.
 * On the group's home. */
#pragma once

#include "journal/raft/replica.h"

/* Further members of a group are not shown. */
enum { REPLICA_PEERS_MAX = 64 };

typedef struct ReplicaPeer {
    uint64_t replica;
    uint64_t durable;  /* the last index that it has; only the leader knows, else 0 */
    uint64_t heard_ns; /* monotonic: its last message to this replica; 0: none since the start */
    bool is_learner, needs_snapshot;
    bool is_reluctant; /* journal_set_reluctant; only the leader knows */
} ReplicaPeer;

typedef struct ReplicaStatus {
    ConsensusRole role;
    uint64_t replica, leader, term, vote;
    uint64_t first, last, last_term; /* of the entries that it can send */
    uint64_t committed, applied;
    uint64_t lag; /* committed entries that it has not applied, as far as the leader told */
    bool is_damaged, had_leader;
    bool keeps_up; /* it leads, or applies what its leader commits without falling behind */
    size_t peer_count;
    ReplicaPeer peers[REPLICA_PEERS_MAX]; /* all members, this one too */
} ReplicaStatus;

/* False: the group has one replica; *out_status is untouched. */
bool journal_replica_status(const JournalGroup *group, ReplicaStatus *out_status);

/* 0: that server is away. Else a number that changes whenever messages to it or from it may have
 * been lost (ReplicaWire.epoch). */
uint64_t journal_server_epoch(const JournalGroup *group, uint32_t server);

/* This counts the entries that the replica can still send, and is 0 with one replica. It costs
 * O(entries). */
uint64_t journal_replica_log_bytes(const JournalGroup *group);

/* On the leader: that member acknowledges each commit within a second and a round trip. */
bool journal_peer_keeps_up(const JournalGroup *group, uint64_t member);
/* Its link is down, or it has been silent for a second. */
bool journal_is_server_away(const Journal *journal, uint32_t server);
