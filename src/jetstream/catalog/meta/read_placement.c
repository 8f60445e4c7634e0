#include "jetstream/catalog/meta/read_placement.h"

#include "jetstream/catalog/meta/reassign.h"
#include "jetstream/catalog/meta/super_cluster.h"

/* Longer than a reboot takes: a new replica gets the whole stream from another region. */
#define ABSENCE_NS ((uint64_t)300 * NS_PER_S)
#define RETURN_NS  ((uint64_t)30 * NS_PER_S)

typedef enum Verdict {
    VERDICT_KEEP,
    VERDICT_REPLACE, /* if another server can take it */
    VERDICT_DROP,
} Verdict;

/* The first server of a cut-off cluster that reports again must not get all its read replicas, so
 * the time counts only while another one is online. */
static bool is_absent(const Catalog *catalog, const Member *member) {
    return member->missed_ns && catalog->js->home->now_ns - member->missed_ns >= ABSENCE_NS &&
           !catalog_is_online(catalog, member->server->number);
}

/* After a failover, a cluster gets all its read replicas at once. They wait a while for the rest of
 * its servers, or the first one would get them all. */
static bool is_returning(const Catalog *catalog, Slice cluster) {
    const Member *member;

    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++)
        if (member->state == MEMBER_LOST && slice_equal(member_cluster(member), cluster) &&
            (!member->missed_ns || catalog->js->home->now_ns - member->missed_ns < RETURN_NS))
            return true;
    return false;
}

static bool is_any_in(const Catalog *catalog, const uint32_t *servers, size_t count,
                      Slice cluster) {
    for (size_t i = 0; i < count; i++)
        if (slice_equal(super_cluster_name_of(catalog, servers[i]), cluster))
            return true;
    return false;
}

static ReadClusters wanted_clusters(const Catalog *catalog, const Asset *asset) {
    ReadClusters named = read_clusters_of(asset->config);
    ReadClusters wanted = {0};
    uint32_t voters[ASSIGNED_MAX];
    const size_t count = assignment_wanted(&asset->assignment, voters);

    if (asset->assignment.former_home)
        read_clusters_swap(
            &named, super_cluster_name_of(catalog, assignment_cluster_server(&asset->assignment)),
            super_cluster_name_of(catalog, asset->assignment.former_home));
    for (size_t i = 0; i < named.count && stream_config_can_replicate(asset->config); i++)
        if (!is_any_in(catalog, voters, count, named.at[i]))
            wanted.at[wanted.count++] = named.at[i];
    return wanted;
}

/* Of the read replica on servers[at]. */
static Verdict judge(const Catalog *catalog, const Asset *asset, const ReadClusters *wanted,
                     const uint32_t *servers, size_t at) {
    const Member *member = members_find(catalog->members, servers[at]);
    const Slice cluster = super_cluster_name_of(catalog, servers[at]);

    if (!member || !member_is_staying(member) || !read_clusters_have(wanted, cluster) ||
        is_any_in(catalog, servers, at, cluster))
        return VERDICT_DROP;
    return servers[at] == asset->assignment.evacuated || is_absent(catalog, member)
               ? VERDICT_REPLACE
               : VERDICT_KEEP;
}

bool read_placement_is_due(const Catalog *catalog, const Asset *asset) {
    const ReadClusters wanted = wanted_clusters(catalog, asset);
    uint32_t servers[ASSIGNED_MAX];
    const size_t count = assignment_read_servers(&asset->assignment, servers);

    for (size_t i = 0; i < count; i++)
        if (judge(catalog, asset, &wanted, servers, i) != VERDICT_KEEP)
            return true;
    return count < wanted.count;
}

/* The stream's tags describe the servers of its voters, often by their region. They do not apply.
 */
static bool add_in(const Catalog *catalog, const Asset *asset, Slice cluster, uint32_t avoided,
                   Assignment *next) {
    const PlacementGoal goal = {.account = asset_account(asset),
                                .count = 1,
                                .avoided = avoided,
                                .needed_bytes = asset->bytes};
    StreamConfig config = *asset->config; /* borrows */
    uint32_t server;

    config.placement_cluster = cluster;
    config.placement_tag_count = 0;
    return !api_failed(catalog_choose(catalog, &config, &goal, &server)) &&
           !catalog_server_lacks_account(catalog, server, goal.account) &&
           assignment_find(next, server) < 0 && assignment_add_read(next, server);
}

static bool replace(const Catalog *catalog, const Asset *asset, uint32_t server, Assignment *next) {
    if (!add_in(catalog, asset, super_cluster_name_of(catalog, server), server, next))
        return false;
    assignment_mark(next, server, MARK_LEAVING);
    return true;
}

static Assignment next_of(const Asset *asset) {
    return assignment_next(&asset->assignment, CHANGE_READ_REPLICAS, clock_wall_ns());
}

ApiError read_placement_replace(const Catalog *catalog, const Asset *asset, uint32_t server,
                                Assignment *out_next) {
    *out_next = next_of(asset);
    if (asset->assignment.rescue != RESCUE_NONE ||
        assignment_marks(out_next, assignment_replica_on(out_next, server)) & MARK_LEAVING)
        return api_error(JSStreamReconfigureInProgressErr);
    return replace(catalog, asset, server, out_next) ? API_OK : api_error(JSPeerRemapErr);
}

/* A restored stream gets its voters first. */
static bool is_steady(const Catalog *catalog, const Asset *asset) {
    const RemoteServer *leader = catalog_remote_of(catalog, asset);

    return asset->assignment.change == CHANGE_NONE && catalog_is_led(catalog, asset) &&
           (!leader || catalog_is_online(catalog, leader->number)) &&
           (assignment_is_replicated(&asset->assignment) || asset->config->num_replicas == 1);
}

void read_placement_repair(Catalog *catalog, Asset *asset) {
    if (!is_steady(catalog, asset) || !repair_may_propose(catalog, asset) ||
        !members_have_clusters(catalog->members) ||
        !jetstream_has_level(catalog->js, READ_REPLICAS_LEVEL))
        return;
    const ReadClusters wanted = wanted_clusters(catalog, asset);
    Assignment next = next_of(asset);
    uint32_t servers[ASSIGNED_MAX];
    size_t count = assignment_read_servers(&next, servers), changes = 0;

    for (size_t i = 0; i < count; i++) {
        const Verdict verdict = judge(catalog, asset, &wanted, servers, i);
        if (verdict == VERDICT_DROP)
            assignment_mark(&next, servers[i], MARK_LEAVING);
        changes += verdict == VERDICT_DROP ||
                   (verdict == VERDICT_REPLACE && replace(catalog, asset, servers[i], &next));
    }
    count = assignment_read_servers(&next, servers);
    for (size_t i = 0; i < wanted.count; i++)
        if (!is_any_in(catalog, servers, count, wanted.at[i]) &&
            !is_returning(catalog, wanted.at[i]))
            changes += add_in(catalog, asset, wanted.at[i], next.evacuated, &next) ||
                       add_in(catalog, asset, wanted.at[i], 0, &next);
    if (changes)
        reassign_propose(catalog, asset, &next, NULL, NULL);
}

/* Returns whether it is absent. */
static bool watch_member(const Catalog *catalog, Member *member) {
    const bool is_offline =
        member_is_staying(member) && !catalog_is_online(catalog, member->server->number);

    if (!(is_offline || member->state == MEMBER_LOST) || !super_cluster_is_reached(catalog, member))
        member->missed_ns = 0;
    else if (!member->missed_ns)
        member->missed_ns = catalog->js->home->now_ns;
    return is_offline && is_absent(catalog, member);
}

void read_placement_sweep(Catalog *catalog) {
    bool is_any_absent = false;
    Member *member;
    uint64_t group;
    void *value;

    if (!members_have_clusters(catalog->members))
        return;
    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++)
        is_any_absent |= watch_member(catalog, member);
    if (!is_any_absent || !catalog_is_leading(catalog))
        return;
    for (size_t at = 0; map64_next(&catalog->by_group, &at, &group, &value);) {
        Asset *asset = value;
        if (assignment_voters(&asset->assignment) < asset->assignment.count &&
            read_placement_is_due(catalog, asset))
            reconciler_wake(catalog, asset);
    }
}
