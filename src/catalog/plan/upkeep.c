#include "catalog/plan/upkeep.h"

#include "catalog/meta/reassign.h"
#include "catalog/placeholder.h"
#include "catalog/plan/server_state.h"

enum { STREAMS_PER_TICK = 256 };

/* False: no server can be a reason for a move. */
static bool watch_members(const Catalog *catalog) {
    bool has_reason = server_states_watch(catalog) || members_have_clusters(catalog->members);
    const Member *member;

    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++)
        has_reason |= member_is_staying(member) && member->is_evacuated;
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
