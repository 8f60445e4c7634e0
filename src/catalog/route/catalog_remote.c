/* Calls about streams in a cluster: brought to the server that leads the catalog, which decides,
 * and then to the one that leads the stream, which answers. */
#include "catalog/catalog_private.h"
#include "catalog/catalog_takeover.h"
#include "catalog/health/leader_advisory.h"
#include "catalog/meta/barrier.h"
#include "catalog/meta/cluster_level.h"
#include "catalog/meta/reassign.h"
#include "catalog/meta/redis_master.h"
#include "catalog/meta/start_wait.h"
#include "catalog/meta/super_cluster.h"
#include "catalog/route/local_answer.h"

bool catalog_is_here(const Catalog *catalog, const Asset *asset) {
    return !catalog->members ||
           assignment_find(&asset->assignment, members_own_number(catalog->members)) >= 0;
}

bool catalog_has_voter_here(const Catalog *catalog, const Asset *asset) {
    return catalog_is_here(catalog, asset) &&
           !assignment_only_reads_on(&asset->assignment, members_own_number(catalog->members));
}

uint64_t catalog_own_replica(const Catalog *catalog, const Asset *asset) {
    if (!catalog->members || !assignment_is_replicated(&asset->assignment))
        return 0;
    return assignment_replica_on(&asset->assignment, members_own_number(catalog->members));
}

StreamReplication catalog_replication_of(const Catalog *catalog, const Asset *asset) {
    StreamReplication replication = {.replicas = (uint32_t)asset->config->num_replicas,
                                     .rescue_epoch = asset->assignment.rescue_epoch,
                                     .failover_ns = asset->assignment.failover_ns};
    uint32_t servers[ASSIGNED_MAX];

    for (size_t i = assignment_read_servers(&asset->assignment, servers);
         catalog->members && i-- > 0;)
        if (slice_equal(super_cluster_name_of(catalog, servers[i]),
                        catalog->js->options->cluster_name))
            replication.read_server = servers[i];
    return replication;
}

const RemoteServer *catalog_remote_of(const Catalog *catalog, const Asset *asset) {
    if (!catalog->members || !catalog_is_led(catalog, asset))
        return NULL;
    return members_remote(catalog->members, assignment_is_replicated(&asset->assignment)
                                                ? leads_server(&catalog->leads, asset->group)
                                                : replica_server(asset->assignment.replicas[0]));
}

bool catalog_is_leading(const Catalog *catalog) {
    return !catalog->members ||
           members_leader(catalog->members) == members_own_number(catalog->members);
}

bool catalog_is_online(const Catalog *catalog, uint32_t server) {
    const RemoteServer *remote = members_remote(catalog->members, server);
    return !remote || remote_server_is_online(remote, catalog->js->home->now_ns);
}

uint32_t catalog_online_holder(const Catalog *catalog, const Asset *asset) {
    for (size_t i = 0; i < asset->assignment.count; i++)
        if (!assignment_is_read(&asset->assignment, i) &&
            catalog_is_online(catalog, replica_server(asset->assignment.replicas[i])))
            return replica_server(asset->assignment.replicas[i]);
    return 0;
}

void catalog_on_leader(Catalog *catalog, uint32_t number) {
    members_set_leader(catalog->members, number);
    atomic_count_set(&catalog->js->leads_catalog, number != 0 && catalog_is_leading(catalog));
    atomic_count_set(&catalog->js->meta_leader, number);
    if (number == 0)
        return;
    advise_meta_leader(catalog);
    start_wait_note_meta_leader(catalog);
    cluster_level_consider(catalog);
    redis_master_wake(catalog);
    catalog_release_all(catalog);
}

/* The entry is applied here: whoever leads the stream answers. */
static void answer_decided(Catalog *catalog, ApiCall *call) {
    const Asset *asset = asset_of_call(call);
    const RemoteServer *remote = asset ? catalog_remote_of(catalog, asset) : NULL;

    if (call->endpoint->run == catalog_on_stream_delete ||
        call->endpoint->run == catalog_on_account_purge)
        api_reply_success(call);
    else if (!asset)
        api_reply_error(call, api_error(JSStreamNotFoundErr));
    else if (remote)
        api_pass_on(call, remote);
    else if (!catalog_is_led(catalog, asset))
        catalog_hold(catalog, call);
    else if (call_is_update(call))
        catalog_tell_config(catalog, asset, call);
    else
        catalog_tell_shown(catalog, asset, call);
}

static void resume_decided(ApiCall *call) {
    answer_decided(call->js->catalog, call);
}

/* By way of the meta leader, a request can arrive before the subscription to its reply, which
 * comes straight from the client's server. */
static bool is_ahead_of_its_inbox(const ApiCall *call) {
    return call->hops > 1 && call->reply.len && !bus_has_interest(call->account, call->reply);
}

/* The meta leader. A server that was removed does not learn who that is, and takes a member that
 * knows. NULL: there is none. */
static const RemoteServer *way_to_leader(const Catalog *catalog) {
    const Member *member;

    if (!catalog_is_removed(catalog))
        return members_remote(catalog->members, members_leader(catalog->members));
    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++) {
        const RemoteServer *remote = members_remote(catalog->members, member->server->number);
        if (remote && member->status.has_leader && catalog_is_online(catalog, remote->number))
            return remote;
    }
    return NULL;
}

bool catalog_route(Catalog *catalog, ApiCall *call) {
    if (catalog_takeover_wait(catalog).len && call->account != catalog->js->system &&
        !(catalog->takeover->is_late && call->origin)) {
        catalog_hold(catalog, call);
        return true;
    }
    if (!catalog->members) {
        if (!catalog_is_bootstrapping(catalog))
            return false;
        catalog_hold(catalog, call);
        return true;
    }
    if (call->catalog_index > catalog->group.index_applied) {
        catalog_defer_until(catalog, call, call->catalog_index);
        return true;
    }
    if (call->stage == API_DECIDED) {
        if (is_ahead_of_its_inbox(call))
            barrier_hold(call, resume_decided);
        else
            answer_decided(catalog, call);
        return true;
    }
    if (call->stage == API_IN_QUESTION)
        return false;
    if (local_answer_by_read_replica(catalog, call))
        return true;
    if (catalog_is_leading(catalog))
        return cluster_level_delays(catalog, call);
    const RemoteServer *next = way_to_leader(catalog);
    if (next)
        api_pass_on(call, next);
    else if (!local_answer_give(catalog, call))
        catalog_hold(catalog, call);
    return true;
}

void catalog_let_answer(Catalog *catalog, ApiCall *call) {
    call->stage = API_DECIDED;
    call->catalog_index = catalog->group.index_applied;
    answer_decided(catalog, call);
}
