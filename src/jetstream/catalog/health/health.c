#include "jetstream/catalog/health/health.h"

#include "jetstream/catalog/meta/meta_view.h"
#include "jetstream/catalog/meta/reassign.h"

typedef struct AssignedReplica {
    uint32_t group;
    uint64_t replica;
    UnhealthyStream if_missing;
    bool is_scaling; /* to several replicas, whose servers may not know of them yet */
} AssignedReplica;

/* ---- repairs ---- */

static bool is_former_store(const Catalog *catalog, const Member *member) {
    return member && member_is_gone(member) &&
           slice_equal(member_name(member), catalog->js->options->server_name);
}

typedef struct Membership {
    bool is_replacement; /* another store had this server's name */
    int64_t servers;     /* of its cluster that may have replicas */
} Membership;

static Membership membership_of(const Catalog *catalog) {
    Membership membership = {0};
    const Member *member;

    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++) {
        membership.is_replacement |= is_former_store(catalog, member);
        membership.servers +=
            member_is_staying(member) && !jetstream_is_far(catalog->js, member->server->number);
    }
    return membership;
}

/* The repair cannot end before a server returns, and it is not this server that caused it. Or no
 * replica is left that waiting could protect. */
static bool is_stalled_elsewhere(const Catalog *catalog, const Assignment *assignment) {
    bool has_survivor = false, is_stalled = false, is_own = false;

    for (size_t i = 0; i < assignment->count; i++) {
        uint32_t server = replica_server(assignment->replicas[i]);
        const Member *member = members_find(catalog->members, server);
        is_own |= is_former_store(catalog, member);
        if (!member || member_is_gone(member))
            continue;
        has_survivor = true;
        is_stalled |= members_is_long_gone(catalog->members, server, catalog->js->home->now_ns);
    }
    return !has_survivor || (is_stalled && !is_own);
}

static bool has_abandoned_replica(const Assignment *assignment) {
    for (size_t i = 0; i < assignment->count; i++)
        if (assignment->marks[i] & MARK_ABANDONED)
            return true;
    return false;
}

/* NULL: this server need not wait for the stream. */
static const char *awaited_repair(const Catalog *catalog, Membership membership,
                                  const Asset *asset) {
    const Assignment *assignment = &asset->assignment;

    if (asset->config->num_replicas < 2 || is_stalled_elsewhere(catalog, assignment))
        return NULL;
    if (jetstream_is_far(catalog->js, assignment_cluster_server(assignment)) &&
        !catalog_is_here(catalog, asset))
        return NULL;
    if (has_abandoned_replica(assignment) && catalog_is_here(catalog, asset))
        return "a replica that was given up still has its vote";
    if (catalog->has_seen_repairs_end) /* the meta leader may be about to choose this server */
        return !catalog_is_here(catalog, asset) && repair_is_coming(catalog, asset)
                   ? "a replica is being placed"
                   : NULL;
    /* A move or a scaling keeps its kind when it also has to replace a lost replica. */
    if (assignment->change == CHANGE_REPLACE || repair_is_coming(catalog, asset) ||
        asset->has_lost_own_replica ||
        (assignment->change != CHANGE_NONE && membership.is_replacement))
        return "a replica is being replaced";
    if (membership.is_replacement && repair_is_due(catalog, asset) &&
        membership.servers - (assignment->evacuated != 0) >= asset->config->num_replicas)
        return "it lacks a replica, and no server that is online has the tags and the room for it";
    return NULL;
}

void health_tick(Catalog *catalog) {
    MetaView meta;

    if (catalog->has_seen_repairs_end)
        return;
    meta_view_take(catalog, &meta);
    if (meta_view_trouble(&meta))
        return;
    const Membership membership = membership_of(catalog);
    LIST_FOR_EACH(link, &catalog->unsettled) {
        if (awaited_repair(catalog, membership, CONTAINER_OF(link, Asset, unsettled)))
            return;
    }
    catalog->has_seen_repairs_end = true;
}

/* ---- on the catalog's worker ---- */

static void report(Health *health, UnhealthyStream stream) {
    if (health->stream_count < HEALTH_STREAMS_MAX)
        health->streams[health->stream_count] = stream;
    health->stream_count++;
}

static UnhealthyStream describe(const Health *health, const Asset *asset, const char *why) {
    Slice key = arena_copy(health->names, asset_key(asset));
    return (UnhealthyStream){slice_first(key, asset->account_len),
                             slice_from_at(key, asset->account_len + 1), why};
}

static void check_asset(Health *health, const Catalog *catalog, Membership membership,
                        const Asset *asset) {
    static const char no_account[] = "its account is unknown on this server, or has no JetStream; "
                                     "add the account, or purge it if it is gone for good";
    uint64_t own = catalog_own_replica(catalog, asset);
    const char *repair =
        link_is_listed(&asset->unsettled) ? awaited_repair(catalog, membership, asset) : NULL;

    if (repair) {
        report(health, describe(health, asset, own && !asset->account ? no_account : repair));
    } else if (own) {
        const char *why = asset->account ? "replica is not created yet" : no_account;
        bool is_scaling = asset->assignment.change == CHANGE_SCALE &&
                          asset->config->num_replicas > 1 &&
                          !is_stalled_elsewhere(catalog, &asset->assignment);
        vec_push(&health->assigned,
                 ((AssignedReplica){asset->group, own, describe(health, asset, why), is_scaling}));
    }
}

static void check_catalog(Health *health, const Catalog *catalog) {
    MetaView meta;
    uint64_t group;
    void *asset;

    meta_view_take(catalog, &meta);
    const char *trouble = meta_view_trouble(&meta);
    health->meta_trouble = trouble ? slice_to_text(slice_of_text(trouble)) : NULL;
    if (health->is_meta_only || !catalog->members)
        return;
    const Membership membership = membership_of(catalog);
    health->names = arena_new();
    if (health->stream.len) {
        asset = catalog_find(catalog, health->account, health->stream);
        if (asset)
            check_asset(health, catalog, membership, asset);
        return;
    }
    for (size_t at = 0; map64_next(&catalog->by_group, &at, &group, &asset);)
        if (health->account.len == 0 || slice_equal(asset_account(asset), health->account))
            check_asset(health, catalog, membership, asset);
}

/* ---- on each worker ---- */

static void check_replica(Health *health, const JetStream *js, const AssignedReplica *assigned) {
    const Stream *stream = map64_get(&js->streams, assigned->group);
    UnhealthyStream found = assigned->if_missing;
    GroupView view;

    if (stream && group_view_take(js, &stream->group, &view) &&
        view.status.replica == assigned->replica) {
        found.why = group_view_trouble(&view);
        if (!found.why && assigned->is_scaling && view.voters < 2)
            found.why = "this is the only replica until the stream has been scaled up";
    }
    if (found.why)
        report(health, found);
}

void health_visit(Health *health, const JetStream *js) {
    if (js->catalog)
        check_catalog(health, js->catalog);
    for (size_t i = 0; i < health->assigned.len; i++)
        if (jetstream_home_of(js->home, health->assigned.at[i].group) == js->home)
            check_replica(health, js, &health->assigned.at[i]);
}

void health_done(Health *health) {
    mem_free(health->meta_trouble);
    if (health->names)
        arena_free(health->names);
    vec_done(&health->assigned);
}
