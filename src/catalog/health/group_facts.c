#include "catalog/health/group_facts.h"

bool member_is_former_store(const Catalog *catalog, const Member *member) {
    return member->server->number != members_own_number(catalog->members) &&
           slice_equal(member_name(member), catalog->js->options->server_name);
}

static ReplicaRole role_in_stream(const Catalog *catalog, const Assignment *assignment, size_t at) {
    const uint32_t server = replica_server(assignment->replicas[at]);
    const Member *member = members_find(catalog->members, server);

    if (assignment->marks[at] & MARK_ABANDONED)
        return ROLE_REMOVED;
    if (member && member_is_former_store(catalog, member))
        return ROLE_FORMER_STORE;
    if (!member || !member_is_staying(member) || member->is_evacuated ||
        server == assignment->evacuated)
        return ROLE_LEAVING;
    return assignment->marks[at] & MARK_LEAVING ? ROLE_LEAVING : ROLE_WANTED;
}

static GroupChange change_of(const Assignment *assignment) {
    if (assignment->rescue != RESCUE_NONE)
        return GROUP_RESCUE;
    if (!assignment_changes_voters(assignment))
        return GROUP_STEADY;
    return assignment->change == CHANGE_SCALE ? GROUP_SCALING : GROUP_CHANGING;
}

GroupFacts group_facts_of_stream(const Catalog *catalog, const Asset *asset,
                                 AssignedReplica room[ASSIGNED_MAX]) {
    const Assignment *assignment = &asset->assignment;
    GroupFacts facts = {.change = change_of(assignment),
                        .configured = (size_t)asset->config->num_replicas,
                        .assigned = room};

    for (size_t i = 0; i < assignment->count; i++) {
        const uint32_t server = replica_server(assignment->replicas[i]);
        if (!assignment_is_read(assignment, i))
            room[facts.assigned_count++] =
                (AssignedReplica){assignment->replicas[i], role_in_stream(catalog, assignment, i),
                                  !catalog_is_online(catalog, server)};
    }
    if (catalog_own_replica(catalog, asset) && catalog_has_voter_here(catalog, asset))
        facts.own = asset->account ? OWN_NOT_CREATED : OWN_NO_ACCOUNT;
    return facts;
}

/* By its server, because a member that goes gets a new replica id. */
static bool has_vote(const ReplicaStatus *status, const Member *member) {
    for (size_t i = 0; i < status->peer_count; i++)
        if (replica_server(status->peers[i].replica) == member->server->number &&
            !status->peers[i].is_learner)
            return true;
    return false;
}

/* False: the member has no part in the meta group any more. */
static bool find_role_in_meta(const Catalog *catalog, const ReplicaStatus *status,
                              const Member *member, ReplicaRole *out_role) {
    const bool has_left = member_is_gone(member) && !has_vote(status, member);

    /* A cluster with an outdated member cannot replace stores. */
    if (member_is_former_store(catalog, member) &&
        !members_find_outdated(catalog->members, member->server->number)) {
        *out_role = ROLE_FORMER_STORE;
        return !has_left || status->applied == 0;
    }
    *out_role = member_is_gone(member)            ? ROLE_REMOVED
                : member->state == MEMBER_LEAVING ? ROLE_LEAVING
                                                  : ROLE_WANTED;
    return !has_left && member->state != MEMBER_REPLACED;
}

GroupFacts group_facts_of_meta(const Catalog *catalog, const ReplicaStatus *status,
                               AssignedReplica room[META_REPLICAS_MAX]) {
    GroupFacts facts = {.assigned = room, .own = OWN_CREATED, .status = status};
    const Member *member;
    ReplicaRole role;

    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++) {
        if (facts.assigned_count == META_REPLICAS_MAX ||
            !find_role_in_meta(catalog, status, member, &role))
            continue;
        room[facts.assigned_count++] = (AssignedReplica){
            member_replica(member), role, !catalog_is_online(catalog, member->server->number)};
        facts.configured += role == ROLE_WANTED;
        if (member->state == MEMBER_WITHOUT_META_REPLICA)
            facts.change = GROUP_RESCUE;
    }
    return facts;
}
