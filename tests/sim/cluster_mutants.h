/* Clusters that are wrong on purpose: the simulation must notice. The linker sends some calls
 * between the server's files through cluster_mutants.c (--wrap, in meson.build). */
#pragma once

typedef enum ClusterMutation {
    CLUSTER_UNCHANGED,
    ACK_APPEND_BEFORE_SYNC,
    VOTE_BEFORE_SYNC,
    COUNT_OLD_TERMS,
    LEAD_BEFORE_FIRST_ENTRY,
    APPLY_WITHOUT_COMMIT,
    FLOOR_FROM_LOG_HEAD,
    NO_VOID_NOTE,
    NO_CATALOG_COMMIT_NOTE,
    EXPIRE_WITHOUT_ENTRY,
    READ_WITHOUT_QUORUM,
    REFUSE_WITHOUT_QUORUM,
    DELIVER_WITHOUT_QUORUM,
    DELIVER_BY_AN_EARLIER_QUORUM,
    DELIVER_BEFORE_COMMIT,
    MISS_NO_PEER_HEARTBEAT,
    SNAPSHOT_WITHOUT_REMOVALS,
    RESTORED_STORE_VOTES,
    COPIED_STORE_VOTES,
    VOTE_BEFORE_WITNESSES,
    WITNESS_FORGETS,
    IGNORE_DROPPED_BLOCK,
    CAUGHT_UP_AT_A_HEARTBEAT,
    WARN_NO_PEER,
    GUESS_MISSED_PEERS,
    FORGET_MISSED_PEERS,
    TRUST_OWN_CLOCK,
    TRUST_LATE_READINGS,
    EXPIRE_EARLY,
    TRIM_TOO_MUCH,
    WATCHER_MISSES_A_MESSAGE,
    ANSWER_TWICE,
    IGNORE_IF_MATCH,
    FREE_OLDER_CHUNKS,
    FREE_SHARED_CHUNKS,
    EXPIRE_NEWER_OBJECT,
    TAKE_LATE_BUCKET_CHANGES,
    DELETE_REOPENED_BUCKET,
    GET_FROM_A_LATE_REPLICA,
    IGNORE_HANDSHAKES,
    HEALTHY_WITHOUT_REPLICAS,
    SETTLED_DURING_A_CHANGE,
    IGNORE_A_ROLLBACK_OF_THE_ORIGIN,
    RESCUE_WITHOUT_SURVIVOR,
    RESCUE_WITHOUT_JUMP,
    PROMOTE_THE_OLDER_REPLICA,
    WRITE_WHILE_REJOINING,
    WRITE_WHILE_UNCONFIRMED,
    CONFIRMATION_ENDS_ALL_DOUBTS,
    GET_BETWEEN_TWO_LEADERS,
    FORGET_A_COMMIT,
    NEW_LEADER_IGNORES_THE_HOLD,
    ANSWER_BRINGS_NO_COMMITS,
    IGNORE_RECEIPTS,
    MISS_DROPPED_RECEIPTS,
    LOAD_NO_RECEIPTS,
    PROPOSE_BEFORE_THE_ANSWER_ARRIVES,
    RUN_OVERTAKEN_ATTEMPTS,
    RUN_EXPIRED_CALLS,
    RUN_ROUND_WITHOUT_PAUSE,
    ANSWER_CALL_WITHOUT_QUORUM,
    LET_WOKEN_WAITERS_RACE,
    CLUSTER_MUTATIONS
} ClusterMutation;

typedef struct ClusterMutant {
    const char *name;
    const char *scenario; /* that must catch it; NULL: random runs */
} ClusterMutant;

extern const ClusterMutant cluster_mutants[CLUSTER_MUTATIONS];
/* The one in force. */
extern ClusterMutation cluster_mutation;

/* Declares real_<name>, the server's own, and mutant_<name>, which its callers get. */
#define WRAP(name)                                                                                 \
    typeof(name) real_##name __asm__("__real_" #name), mutant_##name __asm__("__wrap_" #name)

/* Before the first stream is made. */
void cluster_mutants_init(void);
