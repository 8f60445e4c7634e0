/* Chooses the servers of a stream's replicas, and counts what each server has. */
#include "base/log.h"
#include "base/mem.h"
#include "jetstream/catalog/catalog_private.h"
#include "jetstream/catalog/meta/min_replicas.h"
#include "jetstream/catalog/meta/super_cluster.h"

static int64_t *reserve_of(ServerLoad *load, Storage storage) {
    return storage == STORAGE_MEMORY ? &load->reserves.memory : &load->reserves.file;
}

static ServerLoad *load_of(Catalog *catalog, uint32_t server) {
    ServerLoad *load = map64_get(&catalog->loads, server);
    if (!load) {
        load = mem_zalloc(sizeof *load);
        map64_put(&catalog->loads, server, load);
    }
    return load;
}

static void count_taken(ServerLoad *load, Storage storage, uint64_t bytes, uint64_t reserved,
                        int change) {
    load->taken[storage] += (uint64_t)change * (bytes > reserved ? bytes : reserved);
}

void catalog_count_replicas(Catalog *catalog, const Asset *asset, int change) {
    for (size_t i = 0; i < asset->assignment.count; i++) {
        ServerLoad *load = load_of(catalog, replica_server(asset->assignment.replicas[i]));
        load->replicas += (uint32_t)change;
        load->firsts += i == 0 ? (uint32_t)change : 0;
        load->ha_assets += asset->config->num_replicas > 1 ? (uint32_t)change : 0;
        *reserve_of(load, asset->config->storage) +=
            change * (int64_t)stream_config_reserves(asset->config);
        count_taken(load, asset->config->storage, asset->bytes,
                    stream_config_reserves(asset->config), change);
    }
}

void catalog_count_proposed(Catalog *catalog, const Proposal *proposal, int change) {
    for (size_t i = 0; i < proposal->server_count; i++) {
        ServerLoad *load = load_of(catalog, proposal->servers[i]);
        load->replicas += (uint32_t)change;
        load->firsts += i == 0 ? (uint32_t)change : 0;
        load->ha_assets += proposal->replicas > 1 ? (uint32_t)change : 0;
        *reserve_of(load, proposal->storage) += change * proposal->replica_reserve;
        count_taken(load, proposal->storage, proposal->replica_bytes,
                    (uint64_t)proposal->replica_reserve, change);
    }
}

void catalog_free_loads(Catalog *catalog) {
    map64_done_with_values(&catalog->loads);
}

ServerLoad catalog_load_of(const Catalog *catalog, uint32_t server) {
    const ServerLoad *load = map64_get(&catalog->loads, server);
    return load ? *load : (ServerLoad){0};
}

/* In the turn's arena. */
typedef struct Servers {
    PlacementServer *at;
    uint32_t *numbers, *firsts;
    size_t count;
} Servers;

static Servers list_servers(const Catalog *catalog, Storage storage) {
    const Worker *home = catalog->js->home;
    Servers servers;

    servers.count = members_list(catalog->members, storage == STORAGE_MEMORY, home->now_ns,
                                 home->turn, &servers.at, &servers.numbers);
    servers.firsts = arena_alloc(home->turn, (servers.count + 1) * sizeof *servers.firsts);
    for (size_t i = 0; i < servers.count; i++) {
        PlacementServer *server = &servers.at[i];
        ServerLoad load = catalog_load_of(catalog, servers.numbers[i]);
        uint64_t reserved = (uint64_t)*reserve_of(&load, storage);
        servers.firsts[i] = load.firsts;
        server->replicas = load.replicas;
        server->ha_assets = load.ha_assets;
        server->free_bytes = server->free_bytes > reserved ? server->free_bytes - reserved : 0;
    }
    return servers;
}

/* Where those of numbers stand that are listed; returns how many are. */
static size_t find_servers(const Servers *servers, const uint32_t *numbers, size_t count,
                           size_t *out_positions) {
    size_t found = 0;
    for (size_t k = 0; k < count; k++)
        for (size_t i = 0; i < servers->count; i++)
            if (servers->numbers[i] == numbers[k])
                out_positions[found++] = i;
    return found;
}

bool catalog_has_room(const Catalog *catalog, const Asset *asset, int64_t bytes) {
    Servers servers = list_servers(catalog, asset->config->storage);

    for (size_t i = 0; bytes > 0 && i < servers.count; i++)
        if (servers.at[i].is_online && servers.at[i].free_bytes < (uint64_t)bytes &&
            assignment_find(&asset->assignment, servers.numbers[i]) >= 0)
            return false;
    return true;
}

static uint64_t limit_of(const Catalog *catalog, uint32_t server, Storage storage) {
    const Member *member = members_find(catalog->members, server);
    return storage == STORAGE_MEMORY ? member->max_memory : member->max_file;
}

/* Neither reserved nor filled. */
static uint64_t free_room(const Catalog *catalog, uint32_t server, Storage storage) {
    const uint64_t max = limit_of(catalog, server, storage);
    const uint64_t taken = catalog_load_of(catalog, server).taken[storage];
    return max > taken ? max - taken : 0;
}

bool catalog_may_grow(const Catalog *catalog, const Asset *asset, uint64_t bytes) {
    const Storage storage = asset->config->storage;
    const Servers servers = list_servers(catalog, storage);
    const uint64_t reserved = stream_config_reserves(asset->config);
    const uint64_t taken = asset->bytes > reserved ? asset->bytes : reserved;

    for (size_t i = 0; bytes > taken && i < servers.count; i++)
        if (servers.at[i].is_online &&
            free_room(catalog, servers.numbers[i], storage) < bytes - taken &&
            assignment_find(&asset->assignment, servers.numbers[i]) >= 0)
            return false;
    return true;
}

/* A stream does not overflow while servers are joining: they may be those that it lacks. */
static void choose_clusters(const Catalog *catalog, const PlacementGoal *goal, PlacementAsk *ask) {
    size_t count = 0;

    if (ask->cluster.len || !members_have_clusters(catalog->members))
        return;
    ask->cluster = super_cluster_name_of(catalog, goal->cluster_of);
    if (!goal->may_overflow || catalog_expects_servers(catalog))
        return;
    while (members_cluster_name_at(catalog->members, count))
        count++;
    Slice *others = arena_alloc(catalog->js->home->turn, count * sizeof *others);
    for (size_t i = 0; i < count; i++) {
        const Slice name = slice_of_text(members_cluster_name_at(catalog->members, i));
        if (!slice_equal(name, ask->cluster))
            others[ask->other_cluster_count++] = name;
    }
    ask->other_clusters = others;
}

/* Most streams reserve nothing, so their sizes count too. */
static void note_full_servers(const Catalog *catalog, Servers servers, const StreamConfig *config,
                              const PlacementGoal *goal) {
    const Asset *asset = catalog_find(catalog, goal->account, config->name);
    const uint64_t bytes = asset ? asset->bytes : goal->needed_bytes;

    for (size_t i = 0; i < servers.count; i++) {
        const uint64_t max = limit_of(catalog, servers.numbers[i], config->storage);
        const uint64_t taken = catalog_load_of(catalog, servers.numbers[i]).taken[config->storage];
        if ((taken <= max && bytes <= max - taken) ||
            (asset && assignment_find(&asset->assignment, servers.numbers[i]) >= 0))
            continue;
        servers.at[i].is_unfit = true;
        servers.at[i].lacks_storage |= goal->needed_bytes > 0;
    }
}

static ApiError choose_among(const Catalog *catalog, Servers servers, const StreamConfig *config,
                             const PlacementGoal *goal, uint32_t *out_servers) {
    size_t kept[ASSIGNED_MAX], avoided, chosen[STREAM_REPLICAS_MAX];
    Buf why = {0};
    PlacementAsk ask = {
        .cluster = config->placement_cluster,
        .tags = config->placement_tags,
        .tag_count = config->placement_tag_count,
        .unique_tag = catalog->js->options->unique_tag,
        .replicas = goal->count,
        .bytes = stream_config_reserves(config),
        .kept = kept,
        .kept_count = find_servers(&servers, goal->kept, goal->kept_count, kept),
        .keeps_all = goal->keeps_all,
        .avoided = &avoided,
        .avoided_count = find_servers(&servers, &goal->avoided, 1, &avoided),
        .takes_offline = goal->takes_offline,
        .ha_assets_max = config->num_replicas > 1 ? catalog->js->options->max_ha_assets : 0,
    };

    choose_clusters(catalog, goal, &ask);
    note_full_servers(catalog, servers, config, goal);
    for (size_t i = 0; goal->account.len && i < servers.count; i++)
        servers.at[i].lacks_account =
            catalog_server_lacks_account(catalog, servers.numbers[i], goal->account);
    if (goal->count > STREAM_REPLICAS_MAX ||
        placement_choose(servers.at, servers.count, &ask, chosen, &why) != OK) {
        ApiError error =
            api_error_with(catalog->js->home->turn, JSClusterNoPeersErrF, buf_slice(&why));
        buf_done(&why);
        return error;
    }
    for (size_t i = 0; i < goal->count; i++)
        out_servers[i] = servers.numbers[chosen[i]];
    return API_OK;
}

ApiError catalog_choose(const Catalog *catalog, const StreamConfig *config,
                        const PlacementGoal *goal, uint32_t *out_servers) {
    return choose_among(catalog, list_servers(catalog, config->storage), config, goal, out_servers);
}

bool catalog_want(const Catalog *catalog, Assignment *assignment, const uint32_t *servers,
                  size_t count) {
    if (members_have_clusters(catalog->members))
        assignment->cluster_of = servers[0];
    return assignment_want(assignment, servers, count);
}

/* The first replica leads a new stream. It is on the online server with the fewest first replicas,
 * or one would lead all streams that have a replica on each server. Among equals the client's
 * server wins: a client that creates a stream often uses it, and then its messages save a hop. */
static void put_leader_first(const ApiCall *call, const Servers *all, uint32_t *servers,
                             size_t count) {
    const Catalog *catalog = call->js->catalog;
    uint32_t asker = call->origin ? call->origin : members_own_number(catalog->members);
    uint32_t fewest = UINT32_MAX;
    size_t at = 0, positions[STREAM_REPLICAS_MAX];
    size_t found = find_servers(all, servers, count, positions);

    for (size_t i = 0; i < found; i++) {
        uint32_t firsts = all->firsts[positions[i]];
        if (catalog_is_online(catalog, servers[i]) && !all->at[positions[i]].is_unfit &&
            (firsts < fewest || (firsts == fewest && servers[i] == asker))) {
            fewest = firsts;
            at = i;
        }
    }
    uint32_t leader = servers[at];
    servers[at] = servers[0];
    servers[0] = leader;
}

/* The client's error is that of nats-server, which has no figures. */
static void log_lack_of_room(const Catalog *catalog, const Servers *all, Slice account,
                             const StreamConfig *config) {
    const uint64_t bytes = stream_config_reserves(config);
    Buf free_bytes = {0};
    size_t lacking = 0;

    for (size_t i = 0; i < all->count; i++) {
        const PlacementServer *server = &all->at[i];
        if (!server->has_reported)
            continue;
        lacking += server->lacks_storage || server->free_bytes < bytes;
        buf_printf(&free_bytes, " %.*s=%llu", SLICE_ARG(server->name),
                   (unsigned long long)free_room(catalog, all->numbers[i], config->storage));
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
    const PlacementGoal goal = {.account = account_name(call->account),
                                .count = min_replicas_initial_count(call, config),
                                .takes_offline = true,
                                .cluster_of = call->origin,
                                .may_overflow = true,
                                .needed_bytes = bytes};
    uint32_t servers[STREAM_REPLICAS_MAX];

    if (!call->js->catalog->members)
        return API_OK;
    Servers all = list_servers(call->js->catalog, config->storage);
    ApiError error = choose_among(call->js->catalog, all, config, &goal, servers);
    if (api_failed(error)) {
        log_lack_of_room(call->js->catalog, &all, goal.account, config);
        return error;
    }
    put_leader_first(call, &all, servers, goal.count);
    (void)catalog_want(call->js->catalog, &facts->assignment, servers, goal.count);
    return API_OK;
}

bool catalog_server_has_tags(const Catalog *catalog, uint32_t server, const Slice *tags,
                             size_t count) {
    for (size_t i = 0; i < count; i++)
        if (!members_has_tag(catalog->members, server, tags[i]))
            return false;
    return true;
}
