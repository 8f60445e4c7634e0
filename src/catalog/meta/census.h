/* What the reports of a leaderless stream's replicas tell the meta leader: whether they can still
 * elect, and from which one a rescue goes on. Pure functions. */
#pragma once

#include "stream/config/assignment.h"

/* What a replica tells the meta leader; on the wire, little-endian. Sets of replicas are bits,
 * by their position in the assignment of that epoch. */
typedef struct __attribute__((packed)) VoterSet {
    uint16_t bits;
    uint8_t count; /* with those that are not assigned */
} VoterSet;
typedef struct __attribute__((packed)) ReplicaReport {
    uint32_t group, epoch;
    uint64_t replica, term, last_term, last_index;
    VoterSet voters, last_voters; /* as applied; as of its last entry */
    uint16_t removed;             /* a leader's: leaving, and no members any more */

    uint8_t leads, is_done;
    uint8_t damage; /* ReplicaDamage */

    uint64_t last_seq; /* of the messages that it has applied; older releases send neither */
    int64_t last_time_ns;

    uint8_t ends_restore; /* a leader's: a majority of the restored stream's replicas votes */
} ReplicaReport;

/* The last reports of the replicas that know no leader, by position. */
typedef struct ReplicaReports {
    ReplicaReport at[ASSIGNED_MAX];
    uint64_t heard_ns[ASSIGNED_MAX]; /* 0: never */
} ReplicaReports;

typedef struct Census {
    /* The report of the latest log; NULL: nobody reports one. */
    const ReplicaReport *best;
    const ReplicaReport *best_able;  /* the same among the replicas that can vote */
    const ReplicaReport *best_whole; /* among those without damage, lost or not */
    unsigned silent;       /* how many are healthy, as far as is known, and do not report */
    unsigned unable;       /* bits: lost or damaged */
    unsigned absent;       /* bits: lost with a store that may come back */
    unsigned whole;        /* bits: have reported a log without damage */
    unsigned unheard_read; /* bits: read replicas that are not lost, and do not report */
    unsigned whole_read;   /* bits: those that have reported a log without damage */
    uint64_t term;         /* the highest that was reported */
    bool has_seed;         /* one replica is to bootstrap the group */
    /* The seed of the last rescue is absent, and no reported log goes on from it. The seed may have
     * acknowledged messages alone. */
    bool misses_seed;
} Census;

/* reports may be NULL; the census points into it. */
Census census_take(const Assignment *assignment, const ReplicaReports *reports, uint64_t now_ns);
/* The replicas can elect a leader without a rescue. */
bool census_has_quorum(const Census *census);
/* The assignment changed before any server had made its replica, so each waits for a snapshot. */
bool census_is_unborn(const Census *census);
/* No replica that is still to report can have acknowledged what the others lack. */
bool census_is_complete(const Census *census);
/* Bits: the read replicas without damage whose logs end no later than the seed's. */
unsigned census_followers(const Census *census, const ReplicaReports *reports,
                          const ReplicaReport *seed);
/* The replica from which a rescue goes on. Somebody must have reported a log. */
uint64_t census_seed(const Census *census);
