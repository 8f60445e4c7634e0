#include "catalog/plan/removal_check.h"

#include "catalog/plan/catalog_assign.h"

static void write_obstacles(const Planner *planner, const PlanStream *stream, Vacancy vacancy,
                            Buf *out) {
    size_t count = 0;

    for (const PlanServer *server = planner->servers; server < planner->servers + planner->count;
         server++) {
        const Obstacle obstacle = placement_obstacle(planner, stream, vacancy, server);
        if (obstacle != OBSTACLE_ELSEWHERE && obstacle != OBSTACLE_EVACUATED)
            buf_printf(out, "%s%.*s %s", count++ ? ", " : "", SLICE_ARG(server->name),
                       obstacle_text(obstacle));
    }
    if (count == 0)
        buf_printf(out, "it has %zu replicas, and too few servers would remain", stream->replicas);
}

static bool has_staying_replica(const Assignment *assignment, uint32_t server) {
    const int at = assignment_find(assignment, server);
    return at >= 0 && !(assignment->marks[at] & (MARK_ABANDONED | MARK_LEAVING));
}

/* Each move counts in the load of its server, so that all of them have to fit together. */
static bool plan_stream(const Catalog *catalog, Planner *planner, const Asset *asset,
                        const uint32_t *servers, size_t count, Buf *out_why) {
    PlanStream stream = catalog_plan_stream(catalog, planner, asset);
    Assignment planned = asset->assignment;

    stream.assignment = &planned;
    for (size_t i = 0; i < count; i++) {
        const Vacancy vacancy = {servers[i], .share = move_share(MOVE_EVACUATE)};
        if (assignment_find(&planned, servers[i]) < 0 ||
            (stream.is_led && !has_staying_replica(&planned, servers[i])))
            continue;
        Move move = planner_replace(planner, &stream, MOVE_EVACUATE, servers[i],
                                    placement_fill(planner, &stream, vacancy));
        if (!stream.is_led || !move.reason) {
            buf_printf(out_why,
                       "stream %.*s > %.*s cannot leave %.*s: ", SLICE_ARG(asset_account(asset)),
                       SLICE_ARG(asset->config->name),
                       SLICE_ARG(planner_server(planner, servers[i])->name));
            if (stream.is_led)
                write_obstacles(planner, &stream, vacancy, out_why);
            else
                buf_append_lit(out_why, "it has no leader");
            return false;
        }
        assignment_advance(&move.next, UINT32_MAX, true);
        planner_note(planner, &stream, &move.next);
        planned = move.next;
    }
    return true;
}

bool removal_check(const Catalog *catalog, const uint32_t *servers, size_t count, Buf *out_why) {
    Planner planner = catalog_planner(catalog);
    uint64_t group;
    void *asset;

    for (size_t i = 0; i < count; i++) {
        PlanServer *server = planner_server(&planner, servers[i]);
        if (server->use == USE_NORMAL)
            server->use = USE_EVACUATED;
    }
    for (size_t at = 0; map64_next(&catalog->by_group, &at, &group, &asset);)
        if (!plan_stream(catalog, &planner, asset, servers, count, out_why))
            return false;
    return true;
}
