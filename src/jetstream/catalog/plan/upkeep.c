#include "jetstream/catalog/plan/upkeep.h"

#include "jetstream/catalog/meta/reassign.h"
#include "jetstream/catalog/meta/super_cluster.h"
#include "jetstream/catalog/placeholder.h"

enum { STREAMS_PER_TICK = 256 };

/* After an outage of a region or of the majority, the first servers that are back must not get the
 * replicas of the others. So that time does not count. */
static bool is_missed(const Catalog *catalog, const Member *member) {
    const bool is_offline =
        member_is_staying(member) && !catalog_is_online(catalog, member->server->number);

    return (is_offline || member->state == MEMBER_LOST) && !catalog_has_lost_quorum(catalog) &&
           (!members_have_clusters(catalog->members) || super_cluster_is_reached(catalog, member));
}

/* False: no server can be a reason for a move. */
static bool watch_members(const Catalog *catalog) {
    bool has_reason = members_have_clusters(catalog->members);
    Member *member;

    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++) {
        if (!is_missed(catalog, member))
            member->missed_ns = 0;
        else if (!member->missed_ns)
            member->missed_ns = catalog->js->home->now_ns;
        has_reason |= member_is_staying(member) && (member->missed_ns || member->is_evacuated);
    }
    return has_reason;
}

static void visit_streams(Upkeep *upkeep, Catalog *catalog, Planner *planner) {
    uint64_t group;
    void *asset;

    catalog_count_incoming(catalog, planner);
    for (int i = 0; i < STREAMS_PER_TICK; i++) {
        if (!map64_next(&catalog->by_group, &upkeep->at, &group, &asset)) {
            upkeep->at = 0;
            return;
        }
        const bool has_move =
            !asset_is_placeholder(catalog, asset) && repair_placement(catalog, planner, asset);
        upkeep->fruitless = has_move ? 0 : upkeep->fruitless + 1;
    }
}

bool upkeep_tick(Upkeep *upkeep, Catalog *catalog) {
    if (watch_members(catalog) && catalog_is_leading(catalog)) {
        Planner planner = catalog_planner(catalog);
        if (planner_has_upkeep(&planner)) {
            visit_streams(upkeep, catalog, &planner);
            return upkeep->fruitless < catalog->by_group.len;
        }
    }
    *upkeep = (Upkeep){0};
    return false;
}
