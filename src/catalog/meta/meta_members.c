/* The meta leader keeps the meta group in line with the members: each has a meta replica and a
 * vote. */
#include "catalog/meta/meta_members.h"

#include "catalog/meta/membership_step.h"
#include "catalog/meta/reassign.h"
#include "catalog/meta/step_down.h"

typedef struct MetaReplicas {
    ConsensusProgress at[META_REPLICAS_MAX];
    size_t count;
} MetaReplicas;

static bool is_online(const Catalog *catalog, const Member *member) {
    return remote_server_is_online(member->server, catalog->js->home->now_ns);
}

static const ConsensusProgress *meta_replica_of(const MetaReplicas *meta_replicas,
                                                const Member *member) {
    return membership_find(meta_replicas->at, meta_replicas->count, member_replica(member));
}

/* One that leaves has to follow the catalog until its last replica has moved. */
static bool needs_meta_replica(const Catalog *catalog, const Member *member) {
    return member->state == MEMBER_ACTIVE ||
           (member->state == MEMBER_LEAVING &&
            catalog_load_of(catalog, member->server->number).replicas > 0);
}

/* A learner that is offline cannot catch up, and would hold up all later changes. */
static bool stays_learner(const Catalog *catalog, const MetaReplicas *meta_replicas,
                          const Member *member) {
    const ConsensusProgress *meta_replica = meta_replica_of(meta_replicas, member);
    return (!meta_replica || meta_replica->is_learner) && !is_online(catalog, member);
}

static MembershipStep next_step(const Catalog *catalog, const MetaReplicas *meta_replicas) {
    ConsensusMember wanted[META_REPLICAS_MAX];
    MembershipGoal goal = {.wanted = {wanted, 0},
                           .leader = journal_replica(&catalog->group),
                           .caught_up = catalog->meta_replica.caught_up};
    const Member *member;

    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++)
        if (needs_meta_replica(catalog, member) && goal.wanted.count < META_REPLICAS_MAX)
            wanted[goal.wanted.count++] = (ConsensusMember){
                member_replica(member), stays_learner(catalog, meta_replicas, member)};
    return membership_step(&goal, meta_replicas->at, meta_replicas->count);
}

static bool is_replaced(const Catalog *catalog, const Member *member) {
    const Member *other;

    for (size_t i = 0; (other = members_at(catalog->members, i)) != NULL; i++)
        if (other != member && !member_is_gone(other) && is_online(catalog, other) &&
            slice_equal(member_name(other), member_name(member)))
            return true;
    return false;
}

/* kind 0: none is due. */
static ServerChange due_change(const Catalog *catalog, const MetaReplicas *meta_replicas,
                               const Member *member) {
    uint32_t number = member->server->number;
    const MemberStatus *status = &member->status;

    if (member->state == MEMBER_REMOVED)
        return (ServerChange){0};
    if (status->level && status->level != member->level)
        return (ServerChange){number, SERVER_LEVEL, status->level};
    if (members_find_outdated(catalog->members, number))
        return (ServerChange){0};
    if (is_online(catalog, member) && status->meta_replica_request &&
        status->meta_replica_request != member->meta_replica_request)
        return (ServerChange){number, SERVER_NEW_META_REPLICA, status->meta_replica_request};
    if (member->state != MEMBER_REPLACED && is_replaced(catalog, member))
        return (ServerChange){number, SERVER_REPLACE, 0};
    if (member->state == MEMBER_LEAVING && !needs_meta_replica(catalog, member) &&
        !meta_replica_of(meta_replicas, member))
        return (ServerChange){number, SERVER_REMOVE, 0};
    return (ServerChange){0};
}

/* What fails here is tried again with the next tick; an entry that comes twice changes nothing. */
bool meta_members_tick(Catalog *catalog) {
    JournalGroup *group = &catalog->group;
    const Member *member;
    MetaReplicas meta_replicas;
    bool is_busy = false;

    if (!journal_can_change_members(catalog->js->journal, group))
        return true;
    meta_replicas.count = journal_progress(group, meta_replicas.at, META_REPLICAS_MAX);
    if (meta_replicas.count > META_REPLICAS_MAX)
        meta_replicas.count = META_REPLICAS_MAX;
    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++) {
        ServerChange change = due_change(catalog, &meta_replicas, member);
        if (change.kind)
            server_change_propose(catalog, change, NULL);
        is_busy = is_busy || change.kind;
    }
    MembershipStep step = next_step(catalog, &meta_replicas);
    catalog->meta_replica.caught_up = group->index_applied;
    if (step.action == MEMBERSHIP_CHANGE)
        (void)(journal_change_member(catalog->js->journal, group, step.kind, step.replica) == OK);
    else if (step.action == MEMBERSHIP_HAND_OVER)
        (void)(step_down(catalog->js, group, replica_server(step.replica)) == OK);
    return is_busy || step.action != MEMBERSHIP_DONE;
}
