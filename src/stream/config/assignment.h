/* Assignment: the replicas of a stream, and the change of them that is under way. The catalog
 * decides it, servers create and delete their replicas by it, and the stream's leader brings the
 * members of its group into line with it. A plain value.
 *
 * A replica leaves the assignment only after its group has committed its removal, or by a rescue.
 * So a server may be listed twice: with a lost replica, and with the one that follows it. */
#pragma once

#include <stddef.h>
#include <stdint.h>

enum {
    STREAM_REPLICAS_MAX = 5,
    READ_REPLICAS_MAX = 5,
    /* Old and new replicas together; a change that needs more is refused. */
    ASSIGNED_MAX = 16,
};

/* A replica's id is the number of its server and its incarnation: 1 for the replicas that a stream
 * was created with, else one more than the epoch that added it. */
static inline uint64_t replica_of(uint32_t server, uint32_t incarnation) {
    return (uint64_t)server << 32 | incarnation;
}
static inline uint32_t replica_server(uint64_t replica) {
    return (uint32_t)(replica >> 32);
}
static inline uint32_t replica_incarnation(uint64_t replica) {
    return (uint32_t)replica;
}

/* The values of these three enums are stored. */
typedef enum ReplicaMark {
    MARK_LEAVING = 1,   /* not wanted any more */
    MARK_LOST = 2,      /* and takes part in nothing: damaged, or its store is gone */
    MARK_ABANDONED = 4, /* and a rescue does not wait for it */
    MARK_SEED = 8,      /* bootstraps the group as its only member */
    /* A read replica: a learner in another cluster. Only a new replica gets this mark, so one that
     * has it has never voted. */
    MARK_READ = 16,
    MARKS_ALL = 31,
} ReplicaMark;

typedef enum AssignmentChange {
    CHANGE_NONE, /* the group's voters are the assigned replicas */
    CHANGE_SCALE,
    CHANGE_MOVE,
    CHANGE_REPLACE,       /* of single replicas */
    CHANGE_READ_REPLICAS, /* and no voter; any other change takes its place */
} AssignmentChange;

typedef enum RescuePhase {
    RESCUE_NONE,
    RESCUE_FROZEN, /* all replicas stand still, so that their logs can be compared */
    RESCUE_SEEDED, /* the seed makes itself the only member */
} RescuePhase;

typedef struct Assignment {
    uint64_t replicas[ASSIGNED_MAX];
    uint8_t marks[ASSIGNED_MAX];
    uint8_t count, origin_count;
    bool is_restored; /* and not on a majority yet (lifecycle/restored_stream.h); LIMITS_LEVEL */
    AssignmentChange change;
    RescuePhase rescue;
    uint32_t epoch;                       /* counts the changes */
    uint32_t rescue_epoch, rescue_term;   /* of the last rescue; 0: there was none */
    uint32_t evacuated;                   /* a server that repairs do not choose; 0: none */
    uint32_t origin[STREAM_REPLICAS_MAX]; /* the servers that a cancel goes back to */
    uint32_t cluster_of;                  /* see assignment_cluster_server; may be 0 */
    int64_t since_ns;                     /* when the change began */
    int64_t rescue_ns;                    /* of the last rescue; 0: none from INTEGRITY_LEVEL on */

    /* The last failover (catalog/failover/failover.h) left this home. It is 0 if there was none. */
    uint32_t former_home; /* a server of the cluster that the stream has left */
    int64_t failover_ns;  /* when it was forced; 0 for a planned one */
    uint64_t seed_seq;    /* the last message that the promoted replica had applied */
    int64_t seed_time_ns;
} Assignment;

/* The stream has a consensus group. One that goes back to one replica keeps it. */
static inline bool assignment_is_replicated(const Assignment *assignment) {
    return assignment->count > 1 || assignment->epoch > 0;
}

/* In a super-cluster the replicas belong in the cluster of this server, which may have left. */
static inline uint32_t assignment_cluster_server(const Assignment *assignment) {
    return assignment->cluster_of ? assignment->cluster_of
                                  : replica_server(assignment->replicas[0]);
}

static inline bool assignment_is_read(const Assignment *assignment, size_t at) {
    return (assignment->marks[at] & MARK_READ) != 0;
}

static inline bool assignment_changes_voters(const Assignment *assignment) {
    return assignment->change != CHANGE_NONE && assignment->change != CHANGE_READ_REPLICAS;
}

/* The change that is under way began with a forced failover. */
static inline bool assignment_is_failing_over(const Assignment *assignment) {
    return assignment->failover_ns && assignment->failover_ns == assignment->since_ns;
}

bool assignment_equal(const Assignment *a, const Assignment *b);
/* Where the replica is listed that server keeps now; -1: it has none. */
int assignment_find(const Assignment *assignment, uint32_t server);
/* That replica; 0: none. */
uint64_t assignment_replica_on(const Assignment *assignment, uint32_t server);
/* The marks of a replica; one that is not listed is leaving and lost. */
unsigned assignment_marks(const Assignment *assignment, uint64_t replica);
/* The servers of the voters that are not leaving; returns how many. */
size_t assignment_wanted(const Assignment *assignment, uint32_t out_servers[ASSIGNED_MAX]);
/* This returns the servers of the read replicas in the same way. */
size_t assignment_read_servers(const Assignment *assignment, uint32_t out_servers[ASSIGNED_MAX]);
/* How many of the listed replicas vote, or may. */
size_t assignment_voters(const Assignment *assignment);
/* The server is listed, and only with read replicas. */
bool assignment_only_reads_on(const Assignment *assignment, uint32_t server);
/* The server of the first voter that is not lost; 0: there is none. */
uint32_t assignment_survivor(const Assignment *assignment);
/* During a change, the server of the newest replica, if a change has added it and it is wanted. */
uint32_t assignment_newcomer(const Assignment *assignment);

/* A copy with the next epoch, for the functions below to change. A change that is under way keeps
 * its kind and its origin. */
Assignment assignment_next(const Assignment *assignment, AssignmentChange change, int64_t now_ns);
/* Exactly these servers shall have a voter. A read replica on one of them becomes it; the others
 * stay. False: the list has no room for them. */
bool assignment_want(Assignment *assignment, const uint32_t *servers, size_t count);
/* The server shall have a replica too; kind: MARK_READ, or 0. It has none, or one of that kind that
 * is leaving and not lost, which then stays. False: the list is full. */
bool assignment_add(Assignment *assignment, uint32_t server, unsigned kind);
/* Adds marks to all replicas of server. */
void assignment_mark(Assignment *assignment, uint32_t server, unsigned marks);
/* The group has removed the replicas whose positions are the bits of removed. is_done: its voters
 * are the wanted replicas, which ends the change, unless a read replica has yet to leave. */
void assignment_advance(Assignment *assignment, unsigned removed, bool is_done);
/* The group begins anew in term with seed as its only voter. The read replicas whose positions are
 * the bits of followers stay; all other replicas are lost. */
void assignment_seed(Assignment *assignment, uint64_t seed, unsigned followers, uint32_t term);
