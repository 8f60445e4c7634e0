#include "catalog/plan/catalog_assign.h"

#include "base/log.h"
#include "base/mem.h"
#include "catalog/meta/catalog_cluster.h"
#include "catalog/meta/min_replicas.h"
#include "catalog/meta/read_placement.h"
#include "catalog/meta/reassign.h"
#include "catalog/meta/super_cluster.h"
#include "catalog/plan/server_state.h"

/* A change that has lasted so long may be stuck, and no longer holds up others. */
#define INCOMING_NS ((int64_t)600 * NS_PER_S)

enum { CHANGES_COUNTED_MAX = 4096 }; /* more than all servers together may receive */

/* ---- loads ---- */

static PlanStream describe_config(const StreamConfig *config, uint64_t bytes) {
    static const Assignment none;
    return (PlanStream){.assignment = &none,
                        .replicas = (size_t)config->num_replicas,
                        .storage = config->storage,
                        .bytes = bytes,
                        .reserved = stream_config_reserves(config),
                        .cluster = config->placement_cluster,
                        .tags = config->placement_tags,
                        .tag_count = config->placement_tag_count};
}

static ServerLoad *load_of(Catalog *catalog, uint32_t server) {
    ServerLoad *load = map64_get(&catalog->loads, server);
    if (!load) {
        load = mem_zalloc(sizeof *load);
        map64_put(&catalog->loads, server, load);
    }
    return load;
}

void catalog_count_replicas(Catalog *catalog, Asset *asset, int change) {
    const PlanStream stream = describe_config(asset->config, asset->bytes);

    for (size_t i = 0; i < asset->assignment.count; i++) {
        ServerLoad *load = load_of(catalog, replica_server(asset->assignment.replicas[i]));
        server_load_count(load, &stream, asset->assignment.marks[i], change);
        load->firsts += i == 0 ? (uint32_t)change : 0;
    }
    if (change > 0 && asset->assignment.change != CHANGE_NONE)
        map64_put(&catalog->changing, asset->group, asset);
    else
        (void)map64_remove(&catalog->changing, asset->group);
}

void catalog_count_proposed(Catalog *catalog, const Proposal *proposal, int change) {
    const PlanStream stream = {.replicas = (size_t)proposal->replicas,
                               .storage = proposal->storage,
                               .bytes = proposal->replica_bytes,
                               .reserved = (uint64_t)proposal->replica_reserve};

    for (size_t i = 0; i < proposal->server_count; i++) {
        ServerLoad *load = load_of(catalog, proposal->servers[i]);
        server_load_count(load, &stream, proposal->marks[i], change);
        load->firsts += i == 0 ? (uint32_t)change : 0;
    }
}

void catalog_free_loads(Catalog *catalog) {
    map64_done_with_values(&catalog->loads);
    map64_done(&catalog->changing);
}

ServerLoad catalog_load_of(const Catalog *catalog, uint32_t server) {
    const ServerLoad *load = map64_get(&catalog->loads, server);
    return load ? *load : (ServerLoad){0};
}

/* ---- the planner's view ---- */

static ServerUse use_of(const Member *member) {
    if (member_is_staying(member))
        return member->is_evacuated ? USE_EVACUATED : USE_NORMAL;
    return member->state == MEMBER_LOST ? USE_LOST : USE_ENDED;
}

static PlanServer describe_member(const Catalog *catalog, const Member *member) {
    const uint64_t now_ns = catalog->js->home->now_ns;
    const RemoteServer *server = member->server;
    const bool has_meta_replica = member->state == MEMBER_ACTIVE || member->state == MEMBER_LEAVING;
    const ServerState state = server_state_of(catalog, member);

    return (PlanServer){
        .number = server->number,
        .use = use_of(member),
        .name = member_name(member),
        .cluster = members_have_clusters(catalog->members)
                       ? super_cluster_name_of(catalog, server->number)
                       : member_cluster(member),
        .tags = member->tag_slices,
        .tag_count = member->tag_count,
        .is_online = has_meta_replica && remote_server_is_online(server, now_ns),
        .has_reported = has_meta_replica && member->status.level != 0,
        .is_unfit = state.fault == FAULT_DISK || now_ns < atomic_count_get(&server->unfit_until_ns),
        .has_failed_disk = member->has_failed_disk,
        .has_broken_link = catalog_links_of(catalog, server->number) == LINK_BROKEN,
        .missed_ns = state.missed_ns,
        .away_ns = member->absence.last_ns,
        .back_ns = now_ns - member->absence.ended_ns,
        .room = member->room,
        .load = catalog_load_of(catalog, server->number),
    };
}

Planner catalog_planner(const Catalog *catalog) {
    const JetStreamOptions *options = catalog->js->options;
    Planner planner = {.has_clusters = members_have_clusters(catalog->members),
                       .keeps_read_replicas =
                           members_committed_level(catalog->members) >= INTEGRITY_LEVEL,
                       .own_cluster = options->cluster_name,
                       .unique_tag = options->unique_tag,
                       .ha_assets_max = options->max_ha_assets,
                       .heal_after_ns = options->heal_after_ns,
                       .now_ns = clock_wall_ns()};

    while (members_at(catalog->members, planner.count))
        planner.count++;
    planner.servers =
        arena_alloc(catalog->js->home->turn, (planner.count + 1) * sizeof *planner.servers);
    for (size_t i = 0; i < planner.count; i++)
        planner.servers[i] = describe_member(catalog, members_at(catalog->members, i));
    return planner;
}

static bool has_online_leader(const Catalog *catalog, const Asset *asset) {
    const RemoteServer *leader = catalog_remote_of(catalog, asset);
    return catalog_is_led(catalog, asset) &&
           (!leader || catalog_is_online(catalog, leader->number));
}

static void add_incoming(Planner *planner, uint32_t number, uint64_t bytes) {
    PlanServer *server = planner_server(planner, number);

    if (!server)
        return;
    server->incoming++;
    server->incoming_bytes += bytes;
}

void catalog_count_incoming(const Catalog *catalog, Planner *planner) {
    size_t left = CHANGES_COUNTED_MAX;
    uint64_t group;
    void *value;

    for (size_t at = 0; left > 0 && map64_next(&catalog->changing, &at, &group, &value); left--) {
        const Asset *asset = value;
        if (asset->assignment.since_ns > planner->now_ns - INCOMING_NS &&
            has_online_leader(catalog, asset))
            add_incoming(planner, assignment_newcomer(&asset->assignment), asset->bytes);
    }
    LIST_FOR_EACH(link, &catalog->proposals) {
        const Proposal *proposal = CONTAINER_OF(link, Proposal, link);
        for (size_t i = 0; !proposal->is_new && i < proposal->server_count; i++) {
            add_incoming(planner, proposal->servers[i], proposal->replica_bytes);
            planner->proposed_replicas++;
        }
    }
}

static const bool *list_lacking(const Catalog *catalog, const Planner *planner, Slice account) {
    bool *lacks = arena_alloc(catalog->js->home->turn, planner->count + 1);

    for (size_t i = 0; i < planner->count; i++)
        lacks[i] = planner->servers[i].use == USE_NORMAL &&
                   catalog_server_lacks_account(catalog, planner->servers[i].number, account);
    return lacks;
}

PlanStream catalog_plan_stream(const Catalog *catalog, const Planner *planner, const Asset *asset) {
    PlanStream stream = describe_config(asset->config, asset->bytes);

    stream.assignment = &asset->assignment;
    if (planner->has_clusters && members_committed_level(catalog->members) >= READ_REPLICAS_LEVEL)
        stream.read_clusters = read_placement_wanted(catalog, asset);
    stream.lacks_account = list_lacking(catalog, planner, asset_account(asset));
    stream.is_led = has_online_leader(catalog, asset);
    stream.is_pinned =
        !assignment_is_replicated(&asset->assignment) &&
        (stream.storage == STORAGE_MEMORY || !stream_config_can_replicate(asset->config));
    if (catalog->js->home->now_ns < asset->taken_back.until_ns) {
        stream.barred = asset->taken_back.server;
        stream.is_paused = asset->taken_back.is_cancelled;
    }
    return stream;
}

bool catalog_start_move(Catalog *catalog, Planner *planner, Asset *asset, const PlanStream *stream,
                        const Move *move) {
    if (!planner_may_start(planner, stream, move))
        return false;
    if (move->reason != MOVE_REPAIR)
        LOG_INFO("replica moves", "account=%.*s stream=%.*s from=%.*s to=%.*s reason=%s",
                 SLICE_ARG(asset_account(asset)), SLICE_ARG(asset->config->name),
                 SLICE_ARG(planner_server(planner, move->from)->name),
                 SLICE_ARG(planner_server(planner, move->to)->name),
                 move_reason_text(move->reason));
    if (move_share(move->reason) == ROOM_NINE_TENTHS)
        asset->spared = move->to;
    planner_note(planner, stream, &move->next);
    reassign_propose(catalog, asset, &move->next, NULL, NULL);
    return true;
}

/* ---- requests ---- */

static bool hosts_have(const Catalog *catalog, const Asset *asset, uint64_t bytes,
                       uint64_t (*room_of)(const PlanServer *server, Storage storage)) {
    for (size_t i = 0; i < asset->assignment.count; i++) {
        const Member *member =
            members_find(catalog->members, replica_server(asset->assignment.replicas[i]));
        if (!member || !member_is_staying(member))
            continue;
        const PlanServer server = describe_member(catalog, member);
        if (server.is_online && room_of(&server, asset->config->storage) < bytes)
            return false;
    }
    return true;
}

bool catalog_has_room(const Catalog *catalog, const Asset *asset, int64_t bytes) {
    return bytes <= 0 || hosts_have(catalog, asset, (uint64_t)bytes, placement_unreserved_bytes);
}

bool catalog_may_grow(const Catalog *catalog, const Asset *asset, uint64_t bytes) {
    const PlanStream stream = describe_config(asset->config, asset->bytes);
    const uint64_t taken = plan_stream_size(&stream);

    return bytes <= taken || hosts_have(catalog, asset, bytes - taken, placement_free_bytes);
}

/* A stream does not overflow while servers are joining: they may be those that it lacks. */
static ApiError choose(const Catalog *catalog, const Planner *planner, const PlanStream *stream,
                       PlacementGoal goal, uint32_t *out_servers) {
    ApiError error = API_OK;
    Buf why = {0};

    goal.may_overflow =
        goal.may_overflow && planner->has_clusters && !catalog_expects_servers(catalog);
    if (placement_choose(planner, stream, &goal, out_servers, &why) != OK)
        error = api_error_with(catalog->js->home->turn, JSClusterNoPeersErrF, buf_slice(&why));
    buf_done(&why);
    return error;
}

ApiError catalog_choose(const Catalog *catalog, const Asset *asset, const StreamConfig *config,
                        const PlacementGoal *goal, uint32_t *out_servers) {
    const Planner planner = catalog_planner(catalog);
    PlanStream stream = describe_config(config, asset ? asset->bytes : 0);

    if (asset) {
        stream.assignment = &asset->assignment;
        stream.lacks_account = list_lacking(catalog, &planner, asset_account(asset));
    }
    return choose(catalog, &planner, &stream, *goal, out_servers);
}

static bool want(const Catalog *catalog, Assignment *assignment, const uint32_t *servers,
                 size_t count) {
    if (members_have_clusters(catalog->members))
        assignment->cluster_of = servers[0];
    return assignment_want(assignment, servers, count);
}

ApiError catalog_choose_next(const Catalog *catalog, const Asset *asset, const StreamConfig *config,
                             const PlacementGoal *goal, Assignment *next) {
    uint32_t servers[STREAM_REPLICAS_MAX];
    const ApiError error = catalog_choose(catalog, asset, config, goal, servers);

    if (api_failed(error) || want(catalog, next, servers, goal->count))
        return error;
    return api_error(JSStreamReconfigureInProgressErr);
}

/* The first replica leads a new stream. It is on the online server with the fewest first replicas,
 * or one would lead all streams that have a replica on each server. Among equals the client's
 * server wins: a client that creates a stream often uses it, and then its messages save a hop. */
static void put_leader_first(const ApiCall *call, const Planner *planner, Storage storage,
                             uint32_t *servers, size_t count) {
    const uint32_t asker =
        call->origin ? call->origin : members_own_number(call->js->catalog->members);
    uint32_t fewest = UINT32_MAX;
    size_t at = 0;

    for (size_t i = 0; i < count; i++) {
        const PlanServer *server = planner_server(planner, servers[i]);
        const uint32_t firsts = server->load.firsts;
        if (server->is_online && !server->is_unfit && !server->has_broken_link &&
            placement_free_bytes(server, storage) &&
            (firsts < fewest || (firsts == fewest && servers[i] == asker))) {
            fewest = firsts;
            at = i;
        }
    }
    const uint32_t leader = servers[at];
    servers[at] = servers[0];
    servers[0] = leader;
}

/* The client's error is that of nats-server, which has no figures. */
static void log_lack_of_room(const Planner *planner, Slice account, const StreamConfig *config,
                             uint64_t restored_bytes) {
    const uint64_t bytes = stream_config_reserves(config);
    Buf free_bytes = {0};
    size_t lacking = 0;

    for (size_t i = 0; i < planner->count; i++) {
        const PlanServer *server = &planner->servers[i];
        if (!server->has_reported || server->use != USE_NORMAL)
            continue;
        lacking += server->room.limit[config->storage] == 0 ||
                   placement_unreserved_bytes(server, config->storage) < bytes ||
                   placement_free_bytes(server, config->storage) < restored_bytes;
        buf_printf(&free_bytes, " %.*s=%llu", SLICE_ARG(server->name),
                   (unsigned long long)placement_free_bytes(server, config->storage));
    }
    if (lacking)
        LOG_WARNING("Too few servers have room for a stream:",
                    "account=%.*s stream=%.*s replicas=%lld max_bytes=%llu; free bytes:%s; "
                    "lower max_bytes or raise %s",
                    SLICE_ARG(account), SLICE_ARG(config->name), (long long)config->num_replicas,
                    (unsigned long long)bytes, buf_text(&free_bytes),
                    config->storage == STORAGE_MEMORY ? "max_memory_store" : "max_file_store");
    buf_done(&free_bytes);
}

ApiError catalog_assign(const ApiCall *call, const StreamConfig *config, uint64_t bytes,
                        AssetFacts *facts) {
    const Catalog *catalog = call->js->catalog;
    const Slice account = account_name(call->account);
    uint32_t servers[STREAM_REPLICAS_MAX];

    if (!catalog->members)
        return API_OK;
    PlacementGoal goal = {.count = min_replicas_initial_count(catalog, call->origin, config),
                          .takes_offline = true,
                          .cluster_of = call->origin,
                          .need = NEED_LIMIT};
    const Planner planner = catalog_planner(catalog);
    PlanStream stream = describe_config(config, bytes);
    stream.lacks_account = list_lacking(catalog, &planner, account);
    ApiError error = choose(catalog, &planner, &stream, goal, servers);
    if (api_failed(error) && planner.has_clusters) {
        /* Only the client's cluster is known to get servers for the remaining replicas. */
        goal.count = (size_t)config->num_replicas;
        goal.may_overflow = true;
        error = choose(catalog, &planner, &stream, goal, servers);
    }
    if (api_failed(error)) {
        log_lack_of_room(&planner, account, config, bytes);
        return error;
    }
    put_leader_first(call, &planner, config->storage, servers, goal.count);
    (void)want(catalog, &facts->assignment, servers, goal.count);
    return API_OK;
}

bool catalog_server_has_tags(const Catalog *catalog, uint32_t server, const Slice *tags,
                             size_t count) {
    for (size_t i = 0; i < count; i++)
        if (!members_has_tag(catalog->members, server, tags[i]))
            return false;
    return true;
}
