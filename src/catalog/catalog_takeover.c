#include "catalog/catalog_takeover.h"

#include "catalog/meta/reassign.h"

void catalog_set_takeover(Catalog *catalog, CatalogTakeover *takeover) {
    catalog->takeover = takeover;
}

Slice catalog_takeover_wait(const Catalog *catalog) {
    return catalog->takeover ? buf_slice(&catalog->takeover->wait) : (Slice){0};
}

void catalog_takeover_end_wait(Catalog *catalog) {
    buf_done(&catalog->takeover->wait);
    catalog_release_all(catalog);
}

void catalog_takeover_tell(const Catalog *catalog, Slice server, Slice body) {
    const RemoteOps *remote = catalog->js->remote_ops;
    remote->tell(remote->cookie, server, CATALOG_TAKEOVER, body);
}

const Members *catalog_members(const Catalog *catalog) {
    return catalog->members;
}

bool catalog_has_caught_up(const Catalog *catalog) {
    const Members *members = catalog->members;
    const Member *leader = members ? members_find(members, members_leader(members)) : NULL;

    return leader && members_own_number(members) &&
           (catalog_is_leading(catalog) ||
            (leader->index_last && catalog->group.index_applied >= leader->index_last));
}

size_t catalog_stream_count(const Catalog *catalog) {
    return catalog->assets.len;
}

bool catalog_has_replicated(const Catalog *catalog, uint32_t group) {
    const Asset *asset = map64_get(&catalog->by_group, group);
    return asset && asset->assignment.change == CHANGE_NONE && !repair_is_coming(catalog, asset);
}

/* The stream was admitted once, so the server's limits on configs do not apply again. */
ApiError catalog_takeover_check(const Catalog *catalog, Slice account, StreamConfig *config,
                                uint64_t first_seq) {
    const ConfigLimits limits = {.max_stream_bytes = -1, .is_clustered = true};
    ApiError error =
        catalog_prepare_restore(account, config, &limits, first_seq, catalog->js->home->turn);
    if (!api_failed(error) && catalog_overlaps(catalog, account, config))
        return api_error(JSStreamSubjectOverlapErr);
    return error;
}
