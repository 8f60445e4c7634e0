#include "catalog/meta/read_placement.h"

#include "catalog/meta/reassign.h"
#include "catalog/meta/super_cluster.h"

static bool is_any_in(const Catalog *catalog, const uint32_t *servers, size_t count,
                      Slice cluster) {
    for (size_t i = 0; i < count; i++)
        if (slice_equal(super_cluster_name_of(catalog, servers[i]), cluster))
            return true;
    return false;
}

ReadClusters read_placement_wanted(const Catalog *catalog, const Asset *asset) {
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

bool read_placement_is_due(const Catalog *catalog, const Asset *asset) {
    const ReadClusters wanted = read_placement_wanted(catalog, asset);
    uint32_t servers[ASSIGNED_MAX];
    const size_t count = assignment_read_servers(&asset->assignment, servers);

    for (size_t i = 0; i < count; i++) {
        const Member *member = members_find(catalog->members, servers[i]);
        if (!member || !member_is_staying(member) || servers[i] == asset->assignment.evacuated)
            return true;
    }
    for (size_t i = 0; i < wanted.count; i++)
        if (!is_any_in(catalog, servers, count, wanted.at[i]))
            return true;
    return count > wanted.count;
}

ApiError read_placement_replace(const Catalog *catalog, const Asset *asset, uint32_t server,
                                Assignment *out_next) {
    const Assignment *now = &asset->assignment;

    if (now->rescue != RESCUE_NONE ||
        assignment_marks(now, assignment_replica_on(now, server)) & MARK_LEAVING)
        return api_error(JSStreamReconfigureInProgressErr);
    const Planner planner = catalog_planner(catalog);
    const PlanStream stream = catalog_plan_stream(catalog, &planner, asset);
    const Move move = planner_replace(&planner, &stream, MOVE_EVACUATE, server,
                                      placement_fill(&planner, &stream, (Vacancy){server}));
    if (!move.reason)
        return api_error(JSPeerRemapErr);
    *out_next = move.next;
    if (planner.keeps_read_replicas &&
        assignment_find(now, now->evacuated) < 0) /* or it could be spread back at once */
        out_next->evacuated = server;
    return API_OK;
}
