/* The one definition of health, for streams and the meta group. Pure.
 *
 * A group is *settled* if no change or rescue is open, its voters are exactly the assigned
 * replicas, these are as many as configured, and all are current. A server can tell the last only
 * of its own replica, so a group is settled when all servers find it so (settled_check.h).
 * A weaker probe names the reasons that it tolerates (health.c). */
#pragma once

#include "journal/raft/replica_status.h"

/* Why a group is not settled. Of several, the first is shown. */
typedef enum GroupReason {
    REASON_NO_ACCOUNT = 1 << 0, /* on this server */
    REASON_NOT_CREATED = 1 << 1,
    REASON_DAMAGED = 1 << 2,
    REASON_NO_LEADER = 1 << 3,
    REASON_FORMER_STORE = 1 << 4,
    REASON_REMOVED_VOTER = 1 << 5,
    REASON_LEAVING_OFFLINE = 1 << 6,
    REASON_BEHIND = 1 << 7,
    REASON_NO_VOTE = 1 << 8,
    REASON_ONLY_VOTER = 1 << 9,
    REASON_OFFLINE = 1 << 10,
    REASON_RESCUE = 1 << 11,
    REASON_CHANGE = 1 << 12,
    REASON_REPLICA_COUNT = 1 << 13,
    REASON_OTHER_VOTERS = 1 << 14,
} GroupReason;

/* A set of GroupReason. */
typedef unsigned GroupReasons;
enum { GROUP_SETTLED = 0, REASONS_ALL = 2 * REASON_OTHER_VOTERS - 1 };

typedef enum GroupChange { GROUP_STEADY, GROUP_SCALING, GROUP_CHANGING, GROUP_RESCUE } GroupChange;

typedef enum ReplicaRole {
    ROLE_WANTED,
    ROLE_LEAVING,
    ROLE_REMOVED,      /* an operator has given it up, and it may still vote */
    ROLE_FORMER_STORE, /* its store had the name of this server */
} ReplicaRole;

typedef struct AssignedReplica {
    uint64_t id;
    ReplicaRole role;
    bool is_offline;
} AssignedReplica;

typedef enum OwnReplica { OWN_NONE, OWN_NO_ACCOUNT, OWN_NOT_CREATED, OWN_CREATED } OwnReplica;

typedef struct GroupFacts {
    GroupChange change;
    size_t configured, assigned_count;
    const AssignedReplica *assigned;
    OwnReplica own;
    const ReplicaStatus *status; /* with OWN_CREATED */
} GroupFacts;

GroupReasons group_health(const GroupFacts *group);
/* The part of it that needs no catalog: why the group cannot count on this replica. */
GroupReasons group_health_of_replica(const ReplicaStatus *status);

/* The first of the reasons, as static text; NULL: there is none. */
const char *group_health_stream_text(GroupReasons reasons);
const char *group_health_meta_text(GroupReasons reasons);
