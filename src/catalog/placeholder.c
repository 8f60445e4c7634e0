#include "catalog/placeholder.h"

#include "base/limits.h"
#include "catalog/catalog_takeover.h"
#include "catalog/meta/catalog_cluster.h"

bool asset_is_placeholder(const Catalog *catalog, const Asset *asset) {
    const uint32_t server = replica_server(asset->assignment.replicas[0]);
    const Member *member = catalog->members ? members_find(catalog->members, server) : NULL;

    return member && member->store == STORE_OF_NATS_SERVER;
}

bool catalog_has_placeholder(const Catalog *catalog, Slice account, Slice stream) {
    const Asset *asset = catalog_find(catalog, account, stream);
    return asset && asset_is_placeholder(catalog, asset);
}

static void propose_stream(Catalog *catalog, Slice account, const StreamConfig *config,
                           uint32_t server) {
    AssetFacts facts = {.group = ++catalog->group_last,
                        .created_ns = jetstream_now_ns(catalog->js)};
    Buf key = {0}, payload = {0};

    (void)assignment_want(&facts.assignment, &server, 1);
    buf_printf(&key, "%.*s %.*s", SLICE_ARG(account), SLICE_ARG(config->name));
    asset_facts_write(&payload, &facts, config);
    catalog_append(catalog, catalog_new_proposal(catalog, NULL), RECORD_STREAM_PUT, buf_slice(&key),
                   buf_slice(&payload));
    buf_done(&key);
    buf_done(&payload);
}

void catalog_propose_placeholder(Catalog *catalog, Slice account, const StreamConfig *config,
                                 Slice cluster) {
    Buf name = {0};

    if (!catalog->members || !catalog_is_leading(catalog) ||
        !jetstream_has_level(catalog->js, PLACEHOLDER_LEVEL) ||
        catalog_find(catalog, account, config->name))
        return;
    buf_printf(&name, "nats-server@%.*s", SLICE_ARG(slice_first(cluster, LIMIT_NAME_BYTES)));
    const uint32_t server =
        members_number_of(catalog->members, buf_slice(&name), STORE_OF_NATS_SERVER);
    if (server)
        propose_stream(catalog, account, config, server);
    else
        neighbours_propose_member(catalog, buf_slice(&name), STORE_OF_NATS_SERVER);
    buf_done(&name);
}
