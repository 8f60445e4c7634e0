#include "catalog/meta/super_cluster.h"

#include <string.h>

#include "base/log.h"

/* The payload of RECORD_SERVER_CLUSTER, little-endian; the cluster's name follows. The subject is
 * the server's name. An unknown server joins as by RECORD_MEMBER. Number 0 stands for all members
 * whose cluster is not recorded yet. */
typedef struct __attribute__((packed)) ClusterEntry {
    uint32_t number;
    uint64_t store;
} ClusterEntry;

static Slice recorded_or_own(const Catalog *catalog, const Member *member) {
    if (member && member->store == STORE_OF_NATS_SERVER) /* it is in none of ours */
        return member_name(member);
    return member && member->recorded_cluster ? member_cluster(member)
                                              : catalog->js->options->cluster_name;
}

Slice super_cluster_name_of(const Catalog *catalog, uint32_t server) {
    return recorded_or_own(catalog, members_find(catalog->members, server));
}

/* ---- members ---- */

/* Without a gateway this server hears only those of its own cluster. */
static Slice reported_or_own(const Catalog *catalog, Slice reported) {
    return jetstream_has_gateway(catalog->js) ? reported : catalog->js->options->cluster_name;
}

bool super_cluster_concerns(const Catalog *catalog, const BootstrapServer *server) {
    return members_have_clusters(catalog->members) ||
           !slice_equal(reported_or_own(catalog, server->cluster_name),
                        catalog->js->options->cluster_name);
}

const Member *super_cluster_find_namesake(const Catalog *catalog, const BootstrapServer *server) {
    const Member *member;

    if (!catalog->members || !super_cluster_concerns(catalog, server) ||
        members_number_of(catalog->members, server->name, server->store))
        return NULL;
    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++)
        if (!member_is_gone(member) && slice_equal(member_name(member), server->name) &&
            !slice_equal(recorded_or_own(catalog, member),
                         reported_or_own(catalog, server->cluster_name)))
            return member;
    return NULL;
}

static void append_entry(Catalog *catalog, ClusterEntry entry, Slice server, Slice cluster) {
    Buf payload = {0};

    buf_append_bytes(&payload, &entry, sizeof entry);
    buf_append(&payload, cluster);
    catalog_append(catalog, catalog_new_proposal(catalog, NULL), RECORD_SERVER_CLUSTER, server,
                   buf_slice(&payload));
    buf_done(&payload);
}

/* The members so far come first. The server's own entry is proposed with a later report. */
static void propose(Catalog *catalog, ClusterEntry entry, Slice server, Slice cluster) {
    if (members_have_clusters(catalog->members))
        append_entry(catalog, entry, server, cluster);
    else
        append_entry(catalog, (ClusterEntry){0}, (Slice){0}, catalog->js->options->cluster_name);
}

static bool has_level(const Catalog *catalog) {
    return members_have_clusters(catalog->members) ||
           jetstream_has_level(catalog->js, REGIONS_LEVEL);
}

/* Empty: all other members have REGIONS_LEVEL. */
static Slice find_outdated(const Catalog *catalog) {
    const Member *member;

    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++)
        if (atomic_count_get(&member->server->level) < REGIONS_LEVEL)
            return member_name(member);
    return (Slice){0};
}

void super_cluster_admit(Catalog *catalog, Neighbour *neighbour, uint8_t level) {
    const BootstrapServer *server = &neighbour->facts;
    const Slice cluster = reported_or_own(catalog, server->cluster_name);
    const Member *namesake = super_cluster_find_namesake(catalog, server);

    if (!namesake && level >= REGIONS_LEVEL && has_level(catalog)) {
        neighbour->is_refused = false;
        propose(catalog, (ClusterEntry){members_last_number(catalog->members) + 1, server->store},
                server->name, cluster);
        return;
    }
    bool awaits_commit = !namesake && level >= REGIONS_LEVEL && !find_outdated(catalog).len;
    if (neighbour->is_refused || awaits_commit)
        return;
    neighbour->is_refused = true;
    if (namesake) {
        const Slice its = recorded_or_own(catalog, namesake);
        LOG_ERR("server cannot join JetStream:",
                "\"%.*s\" of cluster \"%.*s\" has the name of a member in cluster \"%.*s\". Give "
                "it another server_name, or remove that member",
                SLICE_ARG(server->name), SLICE_ARG(cluster), SLICE_ARG(its));
    } else {
        const Slice old = level < REGIONS_LEVEL ? server->name : find_outdated(catalog);
        LOG_ERR("server cannot join JetStream:",
                "\"%.*s\" of cluster \"%.*s\" would be part of a super-cluster, for which server "
                "\"%.*s\" has to be upgraded first",
                SLICE_ARG(server->name), SLICE_ARG(cluster), SLICE_ARG(old));
    }
}

void super_cluster_tick(Catalog *catalog) {
    const Member *member;

    if (!catalog->group.replica || !catalog_is_leading(catalog) ||
        !jetstream_has_gateway(catalog->js) || !has_level(catalog))
        return;
    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++) {
        if (!member->cluster || member_is_gone(member))
            continue;
        const Slice reported = slice_of_text(member->cluster);
        if (!slice_equal(reported, recorded_or_own(catalog, member)) ||
            (!member->recorded_cluster && members_have_clusters(catalog->members)))
            propose(catalog, (ClusterEntry){member->server->number, member->store},
                    member_name(member), reported);
    }
}

static void record_all(Catalog *catalog, Slice cluster) {
    const Member *member;

    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++)
        if (!member->recorded_cluster && member->store != STORE_OF_NATS_SERVER)
            members_record_cluster(catalog->members, member->server->number, cluster);
}

static void record_one(Catalog *catalog, ClusterEntry entry, Slice server, Slice cluster) {
    (void)catalog_add_member(catalog, entry.number, entry.store, server);
    const uint32_t number = members_number_of(catalog->members, server, entry.store);
    if (number == 0) /* another server has got that number meanwhile */
        return;
    const char *before = members_find(catalog->members, number)->recorded_cluster;
    if (catalog->is_started && before && !slice_equal(slice_of_text(before), cluster))
        LOG_WARNING("JetStream server is in another cluster now, with its replicas",
                    "name=%.*s cluster=%.*s before=%s", SLICE_ARG(server), SLICE_ARG(cluster),
                    before);
    members_record_cluster(catalog->members, number, cluster);
}

void super_cluster_apply(Catalog *catalog, const Record *record) {
    ClusterEntry entry;

    if (record->payload.len <= sizeof entry || !catalog->members)
        return;
    memcpy(&entry, record->payload.ptr, sizeof entry);
    const Slice cluster = slice_from_at(record->payload, sizeof entry);
    if (entry.number == 0)
        record_all(catalog, cluster);
    else
        record_one(catalog, entry, record->subject, cluster);
    catalog_tell_servers(catalog);
}

/* ---- clusters that cannot be reached ---- */

ClusterCount super_cluster_count(const Catalog *catalog, Slice cluster) {
    ClusterCount count = {0};
    const Member *member;

    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++) {
        const uint32_t server = member->server->number;
        const bool is_online = catalog_is_online(catalog, server);
        if (!member->recorded_cluster || !slice_equal(member_cluster(member), cluster))
            continue;
        if (count.online == 0)
            count.server = server;
        if (member_is_gone(member) && !(member->state == MEMBER_LOST && is_online))
            continue;
        count.members++;
        count.online += is_online;
        count.long_gone +=
            members_is_long_gone(catalog->members, server, catalog->js->home->now_ns);
    }
    return count;
}

bool super_cluster_is_reached(const Catalog *catalog, const Member *member) {
    return super_cluster_count(catalog, member_cluster(member)).online > 0;
}

/* NULL: there is none. */
static const char *find_unreachable(const Catalog *catalog, const Assignment *assignment) {
    for (size_t i = 0; i < assignment->count; i++) {
        const Member *member =
            members_find(catalog->members, replica_server(assignment->replicas[i]));
        if (member && member->recorded_cluster && !member_is_gone(member) &&
            !assignment_is_read(assignment, i) && !super_cluster_is_reached(catalog, member))
            return member->recorded_cluster;
    }
    return NULL;
}

ApiError super_cluster_check_reach(const Catalog *catalog, const Asset *asset) {
    const char *cluster = members_have_clusters(catalog->members)
                              ? find_unreachable(catalog, &asset->assignment)
                              : NULL;
    ApiError error = api_error(JSStreamOfflineErr);
    Buf text = {0};

    if (!cluster)
        return API_OK;
    buf_printf(&text,
               "%.*s: cluster \"%s\" cannot be reached and may still serve \"%.*s\"; if that "
               "cluster is lost, run `holdwater failover` first",
               SLICE_ARG(error.text), cluster, SLICE_ARG(asset->config->name));
    error.text = arena_copy(catalog->js->home->turn, buf_slice(&text));
    buf_done(&text);
    return error;
}

ApiError super_cluster_check_account(const Catalog *catalog, Slice account) {
    ApiError error = API_OK;
    uint64_t group;
    void *asset;

    if (!members_have_clusters(catalog->members))
        return API_OK;
    for (size_t at = 0; !api_failed(error) && map64_next(&catalog->by_group, &at, &group, &asset);)
        if (slice_equal(asset_account(asset), account))
            error = super_cluster_check_reach(catalog, asset);
    return error;
}
