/* ReplicaSurvey: what the replicas of a range of groups have, on all servers that are online. It
 * needs no leader of any kind. On the catalog's worker. */
#pragma once

#include "catalog/route/remote_ask.h"

/* These three are on the wire, little-endian. */
typedef struct __attribute__((packed)) GroupRange {
    uint32_t first, last;
} GroupRange;

typedef struct __attribute__((packed)) SurveyedReplica {
    uint32_t group, server;
    uint64_t last_term, last_index; /* of its log; 0: it is unreplicated, or gets a snapshot */
    uint64_t last_seq;              /* of the messages that it has applied */
    int64_t last_time_ns;
    uint64_t lag;     /* entries that it knows to be committed, and lacks */
    uint64_t held_by; /* the id of a transaction, or 0 */
    uint8_t leads, is_damaged;
    uint8_t is_overdue; /* the outcome of that transaction */
} SurveyedReplica;

/* From a leader's txn_state_each_shared. One of the two groups is in the range. */
typedef struct __attribute__((packed)) SharedCommit {
    uint32_t group, partner;
    uint64_t id;
    int64_t time_ns;
} SharedCommit;

typedef struct SurveyFindings {
    VEC(SurveyedReplica) replicas; /* also the leaders of groups with a SharedCommit */
    VEC(SharedCommit) commits;
} SurveyFindings;

typedef struct ReplicaSurvey ReplicaSurvey;
struct ReplicaSurvey {
    GroupRange range;
    /* Once, also when the server stops. is_complete: each server that is online has answered. */
    void (*end)(ReplicaSurvey *survey, bool is_complete);
    SurveyFindings found; /* valid during end */
    RemoteAsk ask;        /* private */
};

static inline bool group_range_has(GroupRange range, uint32_t group) {
    return group >= range.first && group <= range.last;
}

/* Zero it, and set range and end. */
void replica_survey_start(ReplicaSurvey *survey, Catalog *catalog);
/* NULL: no replica has said that it leads. */
const SurveyedReplica *replica_survey_leader(const ReplicaSurvey *survey, uint32_t group);
/* CATALOG_ASK_REPLICAS */
void replica_survey_on_question(Catalog *catalog, Slice server, Slice body);
