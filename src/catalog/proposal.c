/* An entry of the catalog between its append and its apply, and what it reserves meanwhile. */
#include "base/mem.h"
#include "catalog/catalog_private.h"
#include "catalog/meta/reassign.h"

Proposal *catalog_new_proposal(Catalog *catalog, ApiCall *call) {
    Proposal *proposal = mem_zalloc(sizeof *proposal);

    proposal->call = call;
    proposal->account = call ? account_index(call->account) : SIZE_MAX;
    list_push_back(&catalog->proposals, &proposal->link);
    link_init(&proposal->by_name);
    if (call)
        list_push_back(stream_bucket(&catalog->proposals_by_name, call_stream_name(call)),
                       &proposal->by_name);
    return proposal;
}

void proposal_reserve(Proposal *proposal, const StreamConfig *config, const StreamConfig *old) {
    proposal->is_new = !old;
    proposal->storage = config->storage;
    proposal->replicas = config->num_replicas;
    proposal->reserve = reserved_by_replicas(config) - (old ? reserved_by_replicas(old) : 0);
    proposal->replica_reserve = (int64_t)stream_config_reserves(config);
}

void proposal_assign(Catalog *catalog, Proposal *proposal, const Assignment *next,
                     const Assignment *before) {
    for (size_t i = 0; i < next->count; i++) {
        uint32_t server = replica_server(next->replicas[i]);
        if (before && assignment_find(before, server) >= 0)
            continue;
        proposal->marks[proposal->server_count] = next->marks[i];
        proposal->servers[proposal->server_count++] = server;
    }
    catalog_count_proposed(catalog, proposal, 1);
}

ApiCall *proposal_end(Catalog *catalog, Proposal *proposal) {
    if (!proposal)
        return NULL;
    ApiCall *call = proposal->call;
    catalog_count_proposed(catalog, proposal, -1);
    list_remove(&proposal->link);
    list_remove(&proposal->by_name);
    mem_free(proposal);
    return call;
}
