#include "catalog/plan/plan_status.h"

Downtime plan_downtime(const Catalog *catalog, const Member *member) {
    const uint64_t now_ns = catalog->js->home->now_ns;
    const uint64_t reported_ns = atomic_count_get(&member->server->reported_ns);
    const uint64_t since_ns = reported_ns ? reported_ns : member->awaited_ns;

    if (catalog_is_online(catalog, member->server->number))
        return (Downtime){0};
    return (Downtime){.ns = since_ns && now_ns > since_ns ? now_ns - since_ns : 1,
                      .is_at_least = !reported_ns};
}

bool plan_move_of(const Asset *asset, uint32_t *out_from, uint32_t *out_to) {
    const Assignment *assignment = &asset->assignment;

    *out_from = 0;
    *out_to = assignment_newcomer(assignment);
    for (size_t i = assignment->count; i-- > 0;)
        if (assignment->marks[i] & MARK_LEAVING)
            *out_from = replica_server(assignment->replicas[i]);
    return *out_from || *out_to;
}

Misplacement plan_misplacement(const Catalog *catalog, const Planner *planner, const Asset *asset) {
    const PlanStream stream = {.assignment = &asset->assignment,
                               .tags = asset->config->placement_tags,
                               .tag_count = asset->config->placement_tag_count};
    return placement_judge_stream(planner, &stream);
}

bool plan_is_stuck(const Catalog *catalog, const Planner *planner, const Asset *asset,
                   uint32_t server) {
    const Assignment *assignment = &asset->assignment;
    const PlanServer *host = planner_server(planner, server);

    if (!host ||
        assignment_marks(assignment, assignment_replica_on(assignment, server)) & MARK_LEAVING)
        return false;
    const PlanStream stream = catalog_plan_stream(catalog, planner, asset);
    const MoveReason reason = host->use == USE_NORMAL ? MOVE_HEAL : MOVE_EVACUATE;
    return !placement_fill(planner, &stream, (Vacancy){server, .share = move_share(reason)});
}

bool plan_can_evacuate(const Catalog *catalog, const Planner *planner, const Asset *asset,
                       uint32_t server) {
    const Assignment *assignment = &asset->assignment;
    const PlanServer *host = planner_server(planner, server);
    const int at = assignment_find(assignment, server);

    if (!host || at < 0 || (!host->is_online && !assignment_is_replicated(assignment)))
        return false;
    if (assignment->marks[at] & MARK_LEAVING)
        return true;
    const PlanStream stream = catalog_plan_stream(catalog, planner, asset);
    return placement_fill(planner, &stream, (Vacancy){server, .share = move_share(MOVE_EVACUATE)});
}

static RoomNeed need_of(const Move *move, size_t at) {
    if (move->reason == MOVE_REPAIR && !assignment_is_read(&move->next, at))
        return NEED_REPAIR;
    return move_share(move->reason) == ROOM_ALL ? NEED_ROOM : NEED_TENTH;
}

uint32_t plan_awaited_room(const Catalog *catalog, const Planner *planner, Planner *roomy,
                           const Asset *asset, RoomLack *out_lack) {
    const PlanStream stream = catalog_plan_stream(catalog, planner, asset);
    const Move move = planner_next_move(roomy, &stream, AIM_UPKEEP);

    if (!move.reason || move.reason == MOVE_SPREAD ||
        planner_next_move(planner, &stream, AIM_UPKEEP).reason)
        return 0;
    for (size_t i = asset->assignment.count; i < move.next.count; i++) {
        const PlanServer *to = planner_server(roomy, replica_server(move.next.replicas[i]));
        const RoomLack lack = placement_lack(roomy, &stream, to, need_of(&move, i));
        if (!lack.of_limit && !lack.of_volume)
            continue;
        planner_note(roomy, &stream, &move.next);
        *out_lack = lack;
        return to->number;
    }
    return 0;
}

static const char *text_for_cluster(Obstacle obstacle) {
    switch (obstacle) {
    case OBSTACLE_EVACUATED:
    case OBSTACLE_EXCLUDED:
        return "the servers there are evacuated, or have the tag !jetstream";
    case OBSTACLE_ROOM:
        return "no server there has room";
    case OBSTACLE_MEMORY:
        return "no server there has memory for more data";
    case OBSTACLE_HA_ASSETS:
        return "the servers there are at max_ha_assets";
    case OBSTACLE_ACCOUNT:
        return "no server there has the account";
    case OBSTACLE_UNFIT:
        return "the servers there have disk trouble";
    case OBSTACLE_BARRED:
        return "its last copy there was taken back";
    default:
        return "no server there is online";
    }
}

/* The obstacle is that of the server that has passed the most checks. */
const char *plan_why_no_read_replica(const Catalog *catalog, const Planner *planner,
                                     const Asset *asset, Slice cluster) {
    uint32_t servers[ASSIGNED_MAX];
    Obstacle last = OBSTACLE_ELSEWHERE;

    for (size_t i = assignment_read_servers(&asset->assignment, servers); i-- > 0;)
        if (slice_equal(planner_cluster_of(planner, servers[i]), cluster))
            return NULL;
    if (!jetstream_has_level(catalog->js, READ_REPLICAS_LEVEL))
        return "read replicas need cluster level 10";
    const PlanStream stream = catalog_plan_stream(catalog, planner, asset);
    if (!stream.is_led)
        return "the stream has no leader";
    if (asset->assignment.change != CHANGE_NONE)
        return "another change of its replicas has to end first";
    for (size_t i = 0; i < planner->count; i++) {
        const Obstacle obstacle = placement_obstacle(
            planner, &stream, (Vacancy){.cluster = cluster}, &planner->servers[i]);
        if (!obstacle)
            return "it is about to be assigned";
        last = obstacle > last ? obstacle : last;
    }
    return text_for_cluster(last);
}
