#include "catalog/plan/server_state.h"

#include "catalog/meta/catalog_cluster.h"
#include "catalog/meta/super_cluster.h"

/* The meta group went on without it. It asks for a new replica of that group, or is receiving its
 * snapshot. */
static bool is_rejoining(const MemberStatus *status) {
    return status->meta_replica_request || (status->meta_replica > 1 && status->last_index == 0);
}

static Fault fault_when_online(const Catalog *catalog, const Member *member) {
    const JetStream *js = catalog->js;
    const RemoteServer *server = member->server;

    if (member->status.is_damaged)
        return is_rejoining(&member->status) ? FAULT_CATCHING_UP : FAULT_CORRUPT;
    const bool is_unfit = (member->unfit_reason == UNFIT_DISK &&
                           js->home->now_ns < atomic_count_get(&server->unfit_until_ns)) ||
                          (server->number == members_own_number(catalog->members) &&
                           journal_health(js->journal) != OK);
    return is_unfit || member->has_failed_disk ? FAULT_DISK : FAULT_NONE;
}

static bool has_other_store(const Catalog *catalog, const Member *member) {
    const Slice name = member_name(member);
    return member->state == MEMBER_REPLACED ||
           slice_equal(name, catalog->js->options->server_name) ||
           (catalog->cluster && catalog_hears_other_store(catalog, name, member->store));
}

/* The others may not have noticed yet that a server has stopped. So it is called offline for the
 * first seconds in any case. */
static ServerState observe(const Catalog *catalog, const Member *member) {
    const uint32_t number = member->server->number;

    if (member->store == STORE_OF_NATS_SERVER)
        return (ServerState){FAULT_NOT_TAKEN_OVER, .is_down = true};
    if (catalog_is_online(catalog, number))
        return (ServerState){fault_when_online(catalog, member), member->has_failed_disk};
    if (has_other_store(catalog, member))
        return (ServerState){FAULT_OTHER_STORE, .is_down = true};
    if (!server_summaries_hear(catalog, number))
        return (ServerState){FAULT_OFFLINE, .is_down = true};
    return (ServerState){members_is_long_gone(catalog->members, number, catalog->js->home->now_ns)
                             ? FAULT_NO_LINK
                             : FAULT_OFFLINE};
}

/* A member that was lost with its cluster is missed until it has joined again. */
static bool is_away(const Member *member, ServerState state) {
    return member_is_staying(member) ? state.is_down : member->state == MEMBER_LOST;
}

ServerState server_state_of(const Catalog *catalog, const Member *member) {
    const uint64_t heal_after_ns = catalog->js->options->heal_after_ns;
    ServerState state = observe(catalog, member);

    if (member->absence.since_ns && is_away(member, state))
        state.missed_ns = catalog->js->home->now_ns - member->absence.since_ns;
    state.is_dead = heal_after_ns && state.missed_ns >= heal_after_ns;
    return state;
}

/* Servers with failed disks are heard, but do not vote. */
static bool is_majority_down(const Catalog *catalog) {
    size_t voters = 0, down = 0, failed = 0;
    const Member *member;

    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++) {
        if (member->state != MEMBER_ACTIVE)
            continue;
        const bool is_online = catalog_is_online(catalog, member->server->number);
        voters++;
        down += !is_online;
        failed += is_online && member->has_failed_disk;
    }
    return catalog_has_lost_quorum(catalog) || (failed && 2 * (down + failed) >= voters);
}

/* A short restart does not hide the long absence before it. */
static void end_absence(Absence *absence, uint64_t now_ns, uint64_t heal_after_ns) {
    const uint64_t length_ns = now_ns - absence->since_ns;

    if (length_ns > absence->last_ns || now_ns - absence->ended_ns >= heal_after_ns)
        *absence = (Absence){.last_ns = length_ns, .ended_ns = now_ns};
    absence->since_ns = 0;
}

/* After an outage of a region or of the majority, the first servers that are back must not get the
 * replicas of the others. So that time does not count. */
bool server_states_watch(const Catalog *catalog) {
    const uint64_t now_ns = catalog->js->home->now_ns;
    const bool is_outage = is_majority_down(catalog);
    bool is_any_missed = false;
    Member *member;

    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++) {
        Absence *absence = &member->absence;
        const bool is_missed =
            !is_outage && is_away(member, observe(catalog, member)) &&
            (!members_have_clusters(catalog->members) || super_cluster_is_reached(catalog, member));
        if (is_missed && !absence->since_ns)
            absence->since_ns = now_ns;
        else if (!is_missed && absence->since_ns)
            end_absence(absence, now_ns, catalog->js->options->heal_after_ns);
        is_any_missed |= is_missed && member_is_staying(member);
    }
    return is_any_missed;
}
