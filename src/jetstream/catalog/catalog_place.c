/* Chooses the servers of a new stream's copies. */
#include "base/mem.h"
#include "jetstream/catalog/catalog_private.h"

/* Those that the catalog has given each server; numbers: of servers. */
static void count_copies(const Catalog *catalog, PlacementServer *servers, const uint32_t *numbers,
                         size_t count) {
    for (size_t i = 0; i < count; i++)
        servers[i].copies = members_copies(catalog->members, numbers[i]);
    /* What is on its way counts, or streams that come together would all go to one server. */
    LIST_FOR_EACH(link, &catalog->proposals) {
        const Proposal *proposal = CONTAINER_OF(link, Proposal, link);
        for (size_t k = 0; k < proposal->copy_count; k++)
            for (size_t i = 0; i < count; i++)
                servers[i].copies += numbers[i] == replica_server((uint64_t)proposal->copies[k]);
    }
}

ApiError catalog_place(const ApiCall *call, const StreamConfig *config, AssetFacts *facts) {
    const Catalog *catalog = call->js->catalog;
    Arena *arena = api_arena(call);
    PlacementServer *servers;
    uint32_t *numbers;
    Buf why = {0};

    if (!catalog->members)
        return API_OK;
    size_t count = members_list(catalog->members, config->storage == STORAGE_MEMORY,
                                call->home->now_ns, arena, &servers, &numbers);
    PlacementAsk ask = {
        .cluster = config->placement_cluster,
        .tags = config->placement_tags,
        .tag_count = config->placement_tag_count,
        .unique_tag = catalog->js->options->unique_tag,
        .copies = config->num_replicas > 1 ? (size_t)config->num_replicas : 1,
        .bytes = stream_config_reserves(config),
    };
    size_t *chosen = arena_alloc(arena, ask.copies * sizeof *chosen);
    count_copies(catalog, servers, numbers, count);
    if (placement_choose(servers, count, &ask, chosen, &why) != OK) {
        ApiError error = api_error_with(arena, JSClusterNoPeersErrF, buf_slice(&why));
        buf_done(&why);
        return error;
    }
    facts->copies = arena_alloc(arena, ask.copies * sizeof *facts->copies);
    facts->copy_count = ask.copies;
    for (size_t i = 0; i < ask.copies; i++)
        facts->copies[i] = (int64_t)replica_of(numbers[chosen[i]], 1);
    return API_OK;
}

void catalog_count_copies(Catalog *catalog, const Asset *asset, int change) {
    for (size_t i = 0; catalog->members && i < asset->copy_count; i++)
        members_count_copy(catalog->members, replica_server(asset->copies[i]), change);
}

bool catalog_server_has_tags(const Catalog *catalog, uint32_t server, const Slice *tags,
                             size_t count) {
    for (size_t i = 0; i < count; i++)
        if (!members_has_tag(catalog->members, server, tags[i]))
            return false;
    return true;
}
