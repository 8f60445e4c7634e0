#include "catalog/plan/take_back.h"

#include "base/arith.h"
#include "base/log.h"
#include "catalog/health/server_summary.h"
#include "catalog/meta/reassign.h"

/* After a cancel, if heal_after is off. */
#define CANCEL_PAUSE_NS ((uint64_t)30 * NS_PER_S)
/* Before a server that has filled up is tried again. The size of a copy is only an estimate, so it
 * may fill up again, and then the pause doubles. */
#define FULL_PAUSE_MIN_NS ((uint64_t)5 * NS_PER_S)
#define FULL_PAUSE_MAX_NS ((uint64_t)3600 * NS_PER_S)

/* A replica that is being copied, by positions in the assignment. */
typedef struct Copy {
    int to, from; /* from -1: it replaces none that could stay */
} Copy;

typedef struct Copies {
    Copy at[ASSIGNED_MAX];
    size_t count;
} Copies;

static uint32_t server_at(const Assignment *assignment, int at) {
    return replica_server(assignment->replicas[at]);
}

static bool is_added(const Assignment *assignment, int at) {
    return !(assignment->marks[at] & MARK_LEAVING) &&
           replica_incarnation(assignment->replicas[at]) > 1;
}

/* ---- which replicas are new ---- */

static Copies list_beyond_origin(const Assignment *assignment) {
    Copies copies = {0};

    for (int i = 0; i < assignment->count; i++) {
        bool is_new = is_added(assignment, i) && !assignment_is_read(assignment, (size_t)i);
        for (size_t k = 0; k < assignment->origin_count; k++)
            is_new &= assignment->origin[k] != server_at(assignment, i);
        if (is_new)
            copies.at[copies.count++] = (Copy){i, -1};
    }
    return copies;
}

/* New replicas are appended, so each stands behind the one that it replaces. */
static Copies list_replacements(const Planner *planner, const PlanStream *stream) {
    const Assignment *assignment = stream->assignment;
    uint32_t voters[ASSIGNED_MAX];
    const bool has_all_voters = assignment_wanted(assignment, voters) >= stream->replicas;
    unsigned paired = 0;
    Copies copies = {0};

    for (int to = assignment->count - 1; to > 0; to--) {
        const unsigned kind = assignment->marks[to] & MARK_READ;
        if (!is_added(assignment, to) || (!kind && !has_all_voters))
            continue;
        for (int from = 0; from < to; from++) {
            if (paired >> from & 1 ||
                (assignment->marks[from] & ~(unsigned)MARK_SEED) != (MARK_LEAVING | kind) ||
                !slice_equal(planner_cluster_of(planner, server_at(assignment, from)),
                             planner_cluster_of(planner, server_at(assignment, to))))
                continue;
            paired |= 1u << from;
            copies.at[copies.count++] = (Copy){to, from};
            break;
        }
    }
    return copies;
}

/* The replica that makes up for a lost one: the last, if the change has nothing else left to do. No
 * copy comes back for it, so it is given up only beside two other voters, and a majority. */
static Copies list_repair(const Planner *planner, const PlanStream *stream) {
    const Assignment *assignment = stream->assignment;
    const int last = assignment->count - 1;
    size_t others = 0;

    if (assignment->change != CHANGE_REPLACE || !is_added(assignment, last) ||
        assignment_is_read(assignment, (size_t)last))
        return (Copies){0};
    for (int i = 0; i < last; i++) {
        const PlanServer *server = planner_server(planner, server_at(assignment, i));
        if (assignment->marks[i] & MARK_LEAVING)
            return (Copies){0};
        others += !assignment->marks[i] && server && plan_server_works(server);
    }
    if (others < 2 || 2 * others <= stream->replicas)
        return (Copies){0};
    return (Copies){{{last, -1}}, 1};
}

static Copies list_copies(const Planner *planner, const PlanStream *stream) {
    const Assignment *assignment = stream->assignment;

    if (assignment->change == CHANGE_NONE || assignment->rescue != RESCUE_NONE ||
        assignment_is_failing_over(assignment))
        return (Copies){0};
    if (assignment->origin_count)
        return list_beyond_origin(assignment);
    const Copies copies = list_replacements(planner, stream);
    return copies.count ? copies : list_repair(planner, stream);
}

/* ---- the way back ---- */

static void undo_copy(Assignment *next, Copy copy) {
    next->marks[copy.to] |= MARK_LEAVING;
    if (copy.from >= 0)
        next->marks[copy.from] &= (uint8_t)~MARK_LEAVING;
}

/* Other updates since then stay. */
static ApiError return_to_origin(const Catalog *catalog, const Asset *asset, Assignment *next,
                                 StreamConfig *config) {
    PlacementGoal goal = {.count = next->origin_count,
                          .kept_count = next->origin_count,
                          .keeps_all = true,
                          .cluster_of = next->origin[0]};

    config->num_replicas = asset->origin->num_replicas;
    config->has_placement = asset->origin->has_placement;
    config->placement_cluster = asset->origin->placement_cluster;
    config->placement_tags = asset->origin->placement_tags;
    config->placement_tag_count = asset->origin->placement_tag_count;
    memcpy(goal.kept, next->origin, next->origin_count * sizeof *next->origin);
    return catalog_choose_next(catalog, asset, config, &goal, next);
}

static Assignment next_of(const Planner *planner, const Asset *asset) {
    return assignment_next(&asset->assignment, asset->assignment.change, planner->now_ns);
}

ApiError take_back_all(Catalog *catalog, Asset *asset, Assignment *out_next,
                       StreamConfig *out_config) {
    const Planner planner = catalog_planner(catalog);
    const PlanStream stream = catalog_plan_stream(catalog, &planner, asset);
    const uint64_t pause_ns = planner.heal_after_ns ? planner.heal_after_ns : CANCEL_PAUSE_NS;

    *out_next = next_of(&planner, asset);
    *out_config = *asset->config;
    if (asset->origin)
        return return_to_origin(catalog, asset, out_next, out_config);
    const Copies copies = list_copies(&planner, &stream);
    if (copies.count == 0)
        return api_error(JSStreamReconfigureNotInProgressErr);
    for (size_t i = 0; i < copies.count; i++)
        undo_copy(out_next, copies.at[i]);
    const bool is_repair = copies.at[0].from < 0;
    asset->taken_back = (TakenBack){.server = is_repair ? server_at(out_next, copies.at[0].to) : 0,
                                    .is_cancelled = true,
                                    .until_ns = catalog->js->home->now_ns + pause_ns};
    LOG_INFO("move is cancelled", "account=%.*s stream=%.*s pause_s=%llu",
             SLICE_ARG(asset_account(asset)), SLICE_ARG(asset->config->name),
             (unsigned long long)(pause_ns / NS_PER_S));
    return API_OK;
}

void take_back_forget_cancels(Catalog *catalog) {
    uint64_t group;
    void *asset;

    for (size_t at = 0; map64_next(&catalog->by_group, &at, &group, &asset);)
        if (((Asset *)asset)->taken_back.is_cancelled)
            ((Asset *)asset)->taken_back = (TakenBack){0};
}

/* ---- a server that fills up ---- */

/* A new meta leader does not know why a move began, and lets it have the last tenth. */
static bool has_filled_up(const Catalog *catalog, const Planner *planner, const Asset *asset,
                          const PlanStream *stream, Copy copy) {
    const PlanServer *to = planner_server(planner, server_at(&asset->assignment, copy.to));
    const bool may_exceed_limit = copy.from < 0 && !asset->origin;

    if (!to || !to->is_online)
        return false;
    const RoomLack lack = placement_excess(
        planner, stream, to, to->number == asset->spared ? ROOM_NINE_TENTHS : ROOM_ALL);
    if (!lack.of_volume && (!lack.of_limit || may_exceed_limit) && !to->room.is_memory_full)
        return false;
    const ServerSummary summary = server_summary_of(catalog, to->name);
    return server_summary_fault(&summary, asset->group) != FAULT_NONE; /* else it is complete */
}

/* `holdwater failover` follows its own moves, and tells what they wait for. */
static bool is_planned_failover(const Planner *planner, const Assignment *assignment) {
    const Slice former = planner_cluster_of(planner, assignment->former_home);
    return assignment->former_home && assignment->origin_count &&
           slice_equal(former, planner_cluster_of(planner, assignment->origin[0])) &&
           !slice_equal(former, planner_cluster_of(planner, assignment->cluster_of));
}

static void note_full(const Catalog *catalog, Asset *asset, const PlanServer *server) {
    const uint64_t now_ns = catalog->js->home->now_ns;
    const TakenBack last = asset->taken_back;
    uint64_t pause_ns = now_ns < last.until_ns + FULL_PAUSE_MAX_NS ? 2 * last.pause_ns : 0;

    pause_ns = pause_ns ? least_nonzero(pause_ns, FULL_PAUSE_MAX_NS) : FULL_PAUSE_MIN_NS;
    asset->taken_back =
        (TakenBack){.server = server->number, .until_ns = now_ns + pause_ns, .pause_ns = pause_ns};
    LOG_WARNING("a move is taken back, as the new server has too little room",
                "account=%.*s stream=%.*s server=%.*s next=\"no data is lost; add %s there%s\"",
                SLICE_ARG(asset_account(asset)), SLICE_ARG(asset->config->name),
                SLICE_ARG(server->name), server->room.is_memory_full ? "memory" : "room",
                asset->assignment.change == CHANGE_MOVE ? ", and ask for the move again" : "");
}

/* A scaling only gives up that replica: the stream gets it when a server has the room. */
bool take_back_if_full(Catalog *catalog, const Planner *planner, Asset *asset) {
    if (!repair_may_propose(catalog, asset) || is_planned_failover(planner, &asset->assignment))
        return false;
    const PlanStream stream = catalog_plan_stream(catalog, planner, asset);
    const Copies copies = stream.is_led ? list_copies(planner, &stream) : (Copies){0};
    const bool is_update = asset->origin && asset->assignment.change == CHANGE_MOVE;

    for (size_t i = 0; i < copies.count; i++) {
        if (!has_filled_up(catalog, planner, asset, &stream, copies.at[i]))
            continue;
        Assignment next = next_of(planner, asset);
        StreamConfig config = *asset->config; /* borrows */
        if (!is_update)
            undo_copy(&next, copies.at[i]);
        else if (!list_is_empty(stream_bucket(&catalog->proposals_by_name, config.name)) ||
                 api_failed(return_to_origin(catalog, asset, &next, &config)))
            return false; /* the entry must not undo an update that is in flight */
        if (!assignment_wanted(&next, (uint32_t[ASSIGNED_MAX]){0}))
            return false;
        note_full(catalog, asset, planner_server(planner, server_at(&next, copies.at[i].to)));
        reassign_propose(catalog, asset, &next, is_update ? &config : NULL, NULL);
        return true;
    }
    return false;
}
