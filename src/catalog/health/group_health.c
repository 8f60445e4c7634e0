#include "catalog/health/group_health.h"

static bool votes(const ReplicaStatus *status, uint64_t replica) {
    for (size_t i = 0; i < status->peer_count; i++)
        if (status->peers[i].replica == replica)
            return !status->peers[i].is_learner;
    return false;
}

GroupReasons group_health_of_replica(const ReplicaStatus *status) {
    GroupReasons reasons = GROUP_SETTLED;

    if (status->is_damaged)
        reasons |= REASON_DAMAGED;
    if (!status->leader)
        reasons |= REASON_NO_LEADER;
    if (!status->keeps_up)
        reasons |= REASON_BEHIND;
    if (!votes(status, status->replica))
        reasons |= REASON_NO_VOTE;
    return reasons;
}

static GroupReasons judge_voters(const GroupFacts *group) {
    const ReplicaStatus *status = group->status;
    GroupReasons reasons = GROUP_SETTLED;
    size_t voters = 0, assigned_voters = 0;

    for (size_t i = 0; i < status->peer_count; i++)
        voters += !status->peers[i].is_learner;
    for (size_t i = 0; i < group->assigned_count; i++)
        assigned_voters += votes(status, group->assigned[i].id);
    if (assigned_voters != group->assigned_count || assigned_voters != voters)
        reasons |= REASON_OTHER_VOTERS;
    if (group->change == GROUP_SCALING && group->configured > 1 && voters < 2)
        reasons |= REASON_ONLY_VOTER;
    return reasons;
}

static GroupReasons judge_assignment(const GroupFacts *group) {
    static const GroupReasons of_role[] = {[ROLE_WANTED] = GROUP_SETTLED,
                                           [ROLE_LEAVING] = REASON_CHANGE,
                                           [ROLE_REMOVED] = REASON_REMOVED_VOTER,
                                           [ROLE_FORMER_STORE] = REASON_FORMER_STORE};
    GroupReasons reasons = GROUP_SETTLED;
    size_t wanted = 0;

    for (size_t i = 0; i < group->assigned_count; i++) {
        const AssignedReplica *replica = &group->assigned[i];
        wanted += replica->role == ROLE_WANTED;
        reasons |= of_role[replica->role];
        if (replica->is_offline)
            reasons |= replica->role == ROLE_LEAVING ? REASON_LEAVING_OFFLINE : REASON_OFFLINE;
    }
    if (wanted != group->configured)
        reasons |= REASON_REPLICA_COUNT;
    if (group->change != GROUP_STEADY)
        reasons |= group->change == GROUP_RESCUE ? REASON_RESCUE : REASON_CHANGE;
    return reasons;
}

GroupReasons group_health(const GroupFacts *group) {
    const GroupReasons reasons = judge_assignment(group);

    if (group->own == OWN_NONE)
        return reasons;
    if (group->own == OWN_CREATED)
        return reasons | group_health_of_replica(group->status) | judge_voters(group);
    return reasons | (group->own == OWN_NO_ACCOUNT ? REASON_NO_ACCOUNT : REASON_NOT_CREATED);
}

/* ---- texts ---- */

/* As in nats-server. */
#define NO_META_LEADER "JetStream has not established contact with a meta leader"
#define META_BEHIND    "JetStream is not current with the meta leader"

static const struct ReasonText {
    GroupReason reason;
    const char *of_stream, *of_meta;
} texts[] = {
    {REASON_NO_ACCOUNT,
     "its account is unknown on this server, or has no JetStream; add the account, or give its "
     "streams to another with `holdwater transfer`",
     NO_META_LEADER},
    {REASON_NOT_CREATED, "replica is not created yet", NO_META_LEADER},
    {REASON_DAMAGED, "replica is damaged", META_BEHIND},
    {REASON_NO_LEADER, "group has no leader", NO_META_LEADER},
    {REASON_FORMER_STORE, "the replica of this server's former store has not been replaced",
     "JetStream is waiting for the replicas of its former store"},
    {REASON_REMOVED_VOTER, "a replica that was given up still has its vote",
     "JetStream is waiting for a removed server to lose its vote in the meta group"},
    {REASON_LEAVING_OFFLINE, "a replica that is being replaced is offline",
     "JetStream is removing a server that went offline before it had handed its streams over. "
     "Start it, or repeat `nats server cluster peer-remove` to give them up"},
    {REASON_BEHIND, "replica is catching up", META_BEHIND},
    {REASON_NO_VOTE, "replica has no vote yet", "JetStream has no vote in the meta group yet"},
    {REASON_ONLY_VOTER, "this is the only replica until the stream has been scaled up",
     "JetStream has only one voter in the meta group"},
    {REASON_OFFLINE, "a replica is offline", "JetStream has a server that is offline"},
    {REASON_RESCUE, "it is being rescued",
     "JetStream was rescued without some servers. Start or remove them"},
    {REASON_CHANGE, "its replicas are being scaled, moved or replaced",
     "JetStream is removing a server"},
    {REASON_REPLICA_COUNT,
     "it lacks a replica, until a server that is online has the tags and the room for it",
     "JetStream lacks a replica of the meta group"},
    {REASON_OTHER_VOTERS, "its voters are not yet the assigned replicas",
     "JetStream is changing the voters of the meta group"},
};

static struct ReasonText first_of(GroupReasons reasons) {
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        if (reasons & texts[i].reason)
            return texts[i];
    return (struct ReasonText){0};
}

const char *group_health_stream_text(GroupReasons reasons) {
    return first_of(reasons).of_stream;
}

/* Tools look for nats-server's text whenever there is no meta leader. */
const char *group_health_meta_text(GroupReasons reasons) {
    return reasons & REASON_NO_LEADER ? NO_META_LEADER : first_of(reasons).of_meta;
}
