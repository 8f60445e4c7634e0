#include "catalog/plan/balance_request.h"

#include "catalog/meta/reassign.h"
#include "catalog/plan/balance_plan.h"
#include "io/chore.h"
#include "proto/json_members.h"

enum {
    ANSWER_BYTES_MAX = 256 * 1024, /* the moves beyond it are only counted */
    REQUEST_MOVES_MAX = 256,       /* a request with more is refused */
};

static void begin_element(Buf *out) {
    buf_append(out, out->ptr[out->len - 1] == '[' ? LIT("{") : LIT(",{"));
}

/* False: the call is answered. */
static bool check_cluster(ApiCall *call) {
    if (call->js->catalog->members)
        return true;
    api_reply_error(call, api_error(JSClusterRequiredErr));
    return false;
}

/* ---- the plan ---- */

typedef struct Planning {
    Chore chore; /* first */
    BalancePlan plan;
    Catalog *catalog;
    const Members *members; /* that the plan is about */
    ApiCall *call;          /* NULL: it is answered */
    Arena *arena;
    PlanServer *before;
    VEC(uint32_t) groups; /* that the plan has yet to get */
} Planning;

/* Reports replace the tags of members while the plan is made. */
static PlanServer *copy_servers(const Planner *planner, Arena *arena) {
    PlanServer *servers = arena_alloc(arena, (planner->count + 1) * sizeof *servers);

    for (size_t i = 0; i < planner->count; i++) {
        const PlanServer *server = &planner->servers[i];
        Slice *tags = arena_alloc(arena, (server->tag_count + 1) * sizeof *tags);
        for (size_t k = 0; k < server->tag_count; k++)
            tags[k] = arena_copy(arena, server->tags[k]);
        servers[i] = *server;
        servers[i].tags = tags;
        servers[i].cluster = arena_copy(arena, server->cluster);
    }
    return servers;
}

static bool describe(BalancePlan *plan, uint32_t group, PlanStream *out) {
    const Catalog *catalog = CONTAINER_OF(plan, Planning, plan)->catalog;
    const Asset *asset = map64_get(&catalog->by_group, group);

    if (asset)
        *out = catalog_plan_stream(catalog, &plan->planner, asset);
    return asset != NULL;
}

static void write_server(Buf *out, const PlanServer *now, const PlanServer *planned) {
    begin_element(out);
    json_add_text(out, "name", now->name);
    json_add_text(out, "cluster", now->cluster);
    json_add_true_if(out, "offline", !now->is_online);
    json_add_true_if(out, "evacuated", now->use == USE_EVACUATED);
    json_add_u64(out, "max_bytes", now->room.limit[STORAGE_FILE]);
    json_add_u64(out, "bytes", now->load.taken[STORAGE_FILE]);
    json_add_u64(out, "replicas", now->load.replicas);
    json_add_u64(out, "planned_bytes", planned->load.taken[STORAGE_FILE]);
    json_add_u64(out, "planned_replicas", planned->load.replicas);
    buf_append_char(out, '}');
}

static void write_move(Buf *out, const Planning *planning, const PlannedMove *move) {
    const Asset *asset = map64_get(&planning->catalog->by_group, move->stream);

    if (!asset)
        return;
    begin_element(out);
    json_add_u64(out, "id", move->stream);
    json_add_text(out, "account", asset_account(asset));
    json_add_text(out, "stream", asset->config->name);
    json_add_text(out, "from", planner_server(&planning->plan.planner, move->from)->name);
    json_add_text(out, "to", planner_server(&planning->plan.planner, move->to)->name);
    json_add_u64(out, "bytes", move->bytes);
    json_add_text(out, "reason", slice_of_text(move_reason_text(move->reason)));
    buf_append_char(out, '}');
}

static void answer_plan(const Planning *planning) {
    const BalancePlan *plan = &planning->plan;
    uint64_t bytes = 0, unlisted = 0;
    Buf out;

    api_begin(planning->call, &out);
    buf_append_lit(&out, ",\"servers\":[");
    for (size_t i = 0; i < plan->planner.count; i++)
        if (planning->before[i].use < USE_ENDED)
            write_server(&out, &planning->before[i], &plan->planner.servers[i]);
    buf_append_lit(&out, "],\"moves\":[");
    for (size_t i = 0; i < plan->moves.len; i++) {
        bytes += plan->moves.at[i].bytes;
        if (out.len < ANSWER_BYTES_MAX)
            write_move(&out, planning, &plan->moves.at[i]);
        else
            unlisted++;
    }
    buf_append_char(&out, ']');
    json_add_u64(&out, "more", unlisted);
    json_add_u64(&out, "bytes", bytes);
    json_add_u64(&out, "changing", planning->catalog->changing.len);
    json_add_u64(&out, "skipped", plan->unsteady);
    json_add_u64(&out, "misplaced", plan->misplaced);
    api_finish(planning->call, &out);
}

static bool plan_some(Chore *chore) {
    Planning *planning = (Planning *)chore;

    if (planning->catalog->members != planning->members)
        return true;
    for (int i = 0; i < BALANCE_STEP_STREAMS && planning->groups.len; i++)
        balance_plan_add(&planning->plan, vec_pop(&planning->groups));
    if (planning->groups.len || !balance_plan_step(&planning->plan))
        return false;
    answer_plan(planning);
    planning->call = NULL;
    return true;
}

static void end_planning(Chore *chore) {
    Planning *planning = (Planning *)chore;

    if (planning->call)
        api_drop(planning->call);
    balance_plan_done(&planning->plan);
    vec_done(&planning->groups);
    arena_free(planning->arena);
    mem_free(planning);
}

void catalog_on_balance_plan(ApiCall *call) {
    Catalog *catalog = call->js->catalog;
    uint64_t group;
    void *asset;

    if (!check_cluster(call))
        return;
    Planning *planning = mem_alloc(sizeof *planning);
    *planning = (Planning){.chore = {.owner = call->js, .step = plan_some, .end = end_planning},
                           .plan = {.planner = catalog_planner(catalog), .describe = describe},
                           .catalog = catalog,
                           .members = catalog->members,
                           .call = call,
                           .arena = arena_new()};
    Planner *planner = &planning->plan.planner;
    planning->before = copy_servers(planner, planning->arena);
    planner->servers = copy_servers(planner, planning->arena);
    for (size_t i = 0; i < planner->count; i++)
        planner->servers[i].load = (ServerLoad){0};
    planner->own_cluster = arena_copy(planning->arena, planner->own_cluster);
    planner->unique_tag = arena_copy(planning->arena, planner->unique_tag);
    for (size_t at = 0; map64_next(&catalog->by_group, &at, &group, &asset);)
        vec_push(&planning->groups, (uint32_t)group);
    chore_begin(call->home, &planning->chore);
}

/* ---- its moves ---- */

typedef struct AskedMove {
    uint64_t id;
    Slice from, to;
} AskedMove;

typedef struct MoveList {
    AskedMove *at;
    size_t count;
} MoveList;

static const JsonField move_rows[] = {
    JSON_ROW(AskedMove, id, "id", JSON_UINT),
    JSON_ROW(AskedMove, from, "from", JSON_STRING),
    JSON_ROW(AskedMove, to, "to", JSON_STRING),
};
static const JsonSchema move_schema = JSON_SCHEMA("BalanceMove", move_rows);
static const JsonField list_rows[] = {
    JSON_STRUCTS_ROW(MoveList, at, count, AskedMove, "moves", &move_schema, "[]BalanceMove"),
};
static const JsonSchema list_schema = JSON_SCHEMA("BalanceMoveRequest", list_rows);

/* NULL: no member has that name. */
static const PlanServer *find_server(const Planner *planner, Slice name) {
    for (size_t i = planner->count; i-- > 0;)
        if (planner->servers[i].use < USE_ENDED && slice_equal(planner->servers[i].name, name))
            return &planner->servers[i];
    return NULL;
}

static Slice blocked_by(Buf *problem, const PlanServer *server, Obstacle obstacle) {
    buf_printf(problem, "%.*s %s", SLICE_ARG(server->name), obstacle_text(obstacle));
    return LIT("blocked");
}

static Slice blocked(Buf *problem, const char *text) {
    buf_printf(problem, "%s", text);
    return LIT("blocked");
}

/* The plan may be old, so the move is checked again. Returns its state. */
static Slice advance(Catalog *catalog, Planner *planner, const AskedMove *asked, Buf *problem) {
    Asset *asset = map64_get(&catalog->by_group, asked->id);
    const PlanServer *from = find_server(planner, asked->from);
    const PlanServer *to = find_server(planner, asked->to);

    if (!asset || !from || !to || from == to)
        return LIT("obsolete");
    const PlanStream stream = catalog_plan_stream(catalog, planner, asset);
    const bool has_old = assignment_find(stream.assignment, from->number) >= 0;
    const bool has_new = assignment_find(stream.assignment, to->number) >= 0;
    const bool is_changing = stream.assignment->change != CHANGE_NONE;
    if (!is_changing && (!has_old || has_new))
        return has_new && !has_old ? LIT("done") : LIT("obsolete");
    if (!stream.is_led)
        return blocked(problem, "the stream has no leader");
    if (!to->is_online || (has_new && to->is_unfit))
        return blocked_by(problem, to, to->is_online ? OBSTACLE_UNFIT : OBSTACLE_OFFLINE);
    if (has_new)
        return LIT("moving");
    if (is_changing || !repair_may_propose(catalog, asset))
        return blocked(problem, "another change of its replicas is under way");
    if (stream.is_paused)
        return blocked(problem, "its move was cancelled");
    if (!planner_is_steady(planner, &stream))
        return blocked(problem, "one of its replicas is offline or missing");
    const Vacancy vacancy = {from->number, .share = move_share(MOVE_BALANCE)};
    const Obstacle obstacle = placement_obstacle(planner, &stream, vacancy, to);
    if (obstacle)
        return blocked_by(problem, to, obstacle);
    const Move move = planner_replace(planner, &stream, MOVE_BALANCE, from->number, to->number);
    return move.reason && catalog_start_move(catalog, planner, asset, &stream, &move)
               ? LIT("moving")
               : LIT("waiting");
}

void catalog_on_balance_move(ApiCall *call) {
    Catalog *catalog = call->js->catalog;
    MoveList moves = {0};
    Buf out, problem = {0};

    if (!check_cluster(call) || !api_read_body(call, &list_schema, JSON_LOOSE, &moves))
        return;
    if (moves.count > REQUEST_MOVES_MAX) {
        api_reply_error(call, api_error(JSBadRequestErr));
        return;
    }
    Planner planner = catalog_planner(catalog);
    catalog_count_incoming(catalog, &planner);
    api_begin(call, &out);
    buf_append_lit(&out, ",\"moves\":[");
    for (size_t i = 0; i < moves.count; i++) {
        buf_clear(&problem);
        begin_element(&out);
        json_add_text(&out, "state", advance(catalog, &planner, &moves.at[i], &problem));
        json_add_text_unless_empty(&out, "problem", buf_slice(&problem));
        buf_append_char(&out, '}');
    }
    buf_append_char(&out, ']');
    buf_done(&problem);
    api_finish(call, &out);
}
