/* Why a server has not joined its cluster, and what it does when it meets another JetStream. */
#include "base/log.h"
#include "catalog/keys/catalog_keys.h"
#include "catalog/meta/catalog_cluster.h"
#include "catalog/meta/lone_member.h"
#include "catalog/meta/restore_points.h"

/* A usual start is over before the first warning. */
#define FIRST_WARNING_NS ((uint64_t)4 * NS_PER_S)
#define NEXT_WARNING_NS  ((uint64_t)30 * NS_PER_S)

/* ---- another JetStream ---- */

/* Adds the neighbours that have the same meta group as server, which may be one of them. */
static BootstrapSide side_of(const CatalogCluster *cluster, const BootstrapServer *server) {
    BootstrapSide side = {server->cluster, 1, server->has_streams};

    for (size_t i = 0; server->cluster && i < cluster->count; i++) {
        const Neighbour *other = &cluster->all[i];
        if (&other->facts == server || other->facts.cluster != server->cluster)
            continue;
        side.servers += neighbour_is_online(cluster, other);
        side.has_streams |= other->facts.has_streams;
    }
    return side;
}

/* The worst outcome for this server. *out_other, the cause, is set unless that is BOOTSTRAP_STAYS.
 */
static BootstrapOutcome compare_sides(const CatalogCluster *cluster, const Neighbour **out_other) {
    const BootstrapServer own = neighbours_own_facts(cluster);
    BootstrapOutcome worst = BOOTSTRAP_STAYS;

    for (size_t i = 0; i < cluster->count; i++) {
        const Neighbour *other = &cluster->all[i];
        if (!neighbour_is_online(cluster, other) || !neighbour_is_foreign(cluster, other))
            continue;
        BootstrapOutcome outcome =
            bootstrap_compare(side_of(cluster, &own), side_of(cluster, &other->facts));
        if (outcome > worst) {
            worst = outcome;
            *out_other = other;
        }
    }
    return worst;
}

bool join_is_outnumbered(const CatalogCluster *cluster) {
    const Neighbour *other;
    return compare_sides(cluster, &other) != BOOTSTRAP_STAYS;
}

static void write_conflict(const CatalogCluster *cluster, const Neighbour *other, Buf *out) {
    if (!slice_equal(other->facts.cluster_name, neighbours_own_facts(cluster).cluster_name)) {
        buf_printf(out,
                   "JetStream of cluster \"%.*s\" was bootstrapped separately from this one, so no "
                   "messages "
                   "pass through the gateway. Take the gateway out, and choose the cluster to "
                   "keep. Copy the other's streams to it with `holdwater move`, then start the "
                   "other's servers with empty store directories and the gateway. To keep two "
                   "JetStreams, connect the clusters by leafnodes",
                   SLICE_ARG(other->facts.cluster_name));
        return;
    }
    buf_printf(out,
               "JetStream of another server was bootstrapped separately from this one: the store "
               "of \"%.*s\" "
               "does not belong with this server's, so no messages pass between them. Choose the "
               "side to keep. On the other, run `nats account backup`, restart its servers with "
               "empty store directories, then run `nats account restore`. If the route is a "
               "mistake, remove it",
               SLICE_ARG(other->facts.name));
}

static void log_conflicts(CatalogCluster *cluster) {
    for (size_t i = 0; i < cluster->count; i++) {
        Neighbour *other = &cluster->all[i];
        bool is_foreign =
            neighbour_is_online(cluster, other) && neighbour_is_foreign(cluster, other);
        if (is_foreign && !other->is_foreign) {
            Buf text = {0};
            write_conflict(cluster, other, &text);
            LOG_ERR("Cluster has two JetStreams:", "%s", buf_text(&text));
            buf_done(&text);
        }
        other->is_foreign = is_foreign;
    }
}

void join_yield(CatalogCluster *cluster, Slice name) {
    if (cluster->store_fate != STORE_IN_USE)
        return;
    LOG_WARNING(
        "JetStream gives up its meta group:",
        "it has no streams, and server \"%.*s\" has another JetStream, which this one joins",
        SLICE_ARG(name));
    journal_stop_replica(&cluster->catalog->group, "the cluster has another meta group");
    cluster->store_fate = STORE_YIELDED;
    neighbours_tell_report(cluster);
}

/* A catalog that is behind may have streams after all, so its peers get time to report them. */
static void consider_yielding(CatalogCluster *cluster) {
    const JournalGroup *group = &cluster->catalog->group;
    const Neighbour *other = NULL;
    bool is_behind =
        journal_is_damaged(group) || group->index_applied < journal_last_entry(group).index;

    if (group->home->now_ns - cluster->newest_ns >=
            (is_behind ? NEIGHBOUR_SILENCE_NS / 2 : NEIGHBOURS_QUIET_NS) &&
        compare_sides(cluster, &other) == BOOTSTRAP_YIELDS)
        join_yield(cluster, other->facts.name);
}

/* ---- an empty server that waits ---- */

/* Among the servers with a meta group or streams, this finds the one that is closest to admitting
 * this one. */
static const Neighbour *find_awaited(const CatalogCluster *cluster) {
    const Neighbour *found = NULL;

    for (size_t i = 0; i < cluster->count; i++) {
        const Neighbour *other = &cluster->all[i];
        bool is_online = neighbour_is_online(cluster, other);
        if (is_online && other->has_leader)
            return other;
        if ((is_online && other->has_begun) || (!found && other->facts.has_streams))
            found = other;
    }
    return found;
}

static void write_awaited(const CatalogCluster *cluster, const Neighbour *other, Buf *out) {
    const char *next = "It has to begin the cluster: start the other servers of its routes, or see "
                       "its log";

    if (!neighbour_is_online(cluster, other))
        next = "It is offline. Start it; if it is gone for good, restart this server";
    else if (other->has_leader)
        next = "Its meta leader has yet to admit this server: if that lasts, see the leader's log";
    else if (other->has_begun)
        next = "It has no meta leader to admit this server, whose store is empty. Start the other "
               "members with their stores; if those are lost, run `holdwater rescue`";
    buf_printf(out, "JetStream waits for a server that has %s: \"%.*s\". %s",
               other->facts.has_streams ? "streams" : "a meta group", SLICE_ARG(other->facts.name),
               next);
}

typedef struct Present {
    BootstrapServer own, others[NEIGHBOURS_MAX];
    size_t count; /* of the others */
} Present;

/* This server is the first; NULL: position is past the last. */
static const BootstrapServer *present_at(const Present *all, size_t position) {
    if (position > all->count)
        return NULL;
    return position ? &all->others[position - 1] : &all->own;
}

static bool write_missing_servers(const Present *all, Buf *out) {
    const BootstrapServer *widest = NULL, *one;
    uint32_t present = 0;

    for (size_t i = 0; (one = present_at(all, i)) != NULL; i++) {
        uint32_t count =
            bootstrap_count_servers(&all->own, all->others, all->count, one->cluster_name);
        if (count < one->named && (!widest || one->named > widest->named)) {
            widest = one;
            present = count;
        }
    }
    if (!widest)
        return false;
    buf_printf(out,
               "JetStream waits for other servers, as its store is empty and theirs may have "
               "data. Start them with their cluster blocks, or take the routes that lead to no "
               "other server out of the configuration of \"%.*s\" and reload it. %u of %u "
               "servers ",
               SLICE_ARG(widest->name), present, widest->named);
    if (widest->cluster_name.len)
        buf_printf(out, "of cluster \"%.*s\" ", SLICE_ARG(widest->cluster_name));
    buf_append_lit(out, "are connected:");
    for (size_t i = 0; (one = present_at(all, i)) != NULL; i++)
        if (slice_equal(one->cluster_name, widest->cluster_name))
            buf_printf(out, " \"%.*s\"%s", SLICE_ARG(one->name), --present ? "," : "");
    return true;
}

static bool write_missing_clusters(const JetStream *js, const Present *all, Buf *out) {
    const uint32_t present = bootstrap_count_clusters(&all->own, all->others, all->count);
    const BootstrapServer *widest = NULL, *one;
    size_t count = 0;

    for (size_t i = 0; !widest && (one = present_at(all, i)) != NULL; i++)
        widest = present <= one->other_clusters ? one : NULL;
    if (!widest)
        return false;
    buf_printf(out,
               "JetStream waits for other clusters, as its store is empty and theirs may have "
               "data. Start them, or take them out of the gateways of \"%.*s\" and reload it. %u "
               "of %u clusters are connected",
               SLICE_ARG(widest->name), present, widest->other_clusters + 1);
    const Slice *names = jetstream_has_gateway(js)
                             ? js->remote_ops->other_clusters(js->remote_ops->cookie, &count)
                             : NULL;
    for (size_t i = 0; i < count; i++)
        if (bootstrap_count_servers(&all->own, all->others, all->count, names[i]) == 0)
            buf_printf(out, "; \"%.*s\" is not", SLICE_ARG(names[i]));
    return true;
}

static bool write_missing(const CatalogCluster *cluster, Buf *out) {
    Present all = {.own = neighbours_own_facts(cluster)};

    all.count = neighbours_list_online(cluster, all.others);
    return write_missing_servers(&all, out) ||
           write_missing_clusters(cluster->catalog->js, &all, out);
}

/* ---- clusters around a hub ---- */

static bool knows_cluster(const JetStream *js, Slice name) {
    size_t count;
    const Slice *others = js->remote_ops->other_clusters(js->remote_ops->cookie, &count);

    for (size_t i = 0; i < count; i++)
        if (slice_equal(others[i], name))
            return true;
    return slice_equal(name, js->options->cluster_name);
}

static bool lacks_a_cluster(const Catalog *catalog) {
    const Member *member;

    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++)
        if (!member_is_gone(member) && member->recorded_cluster &&
            !knows_cluster(catalog->js, member_cluster(member)))
            return true;
    return false;
}

bool join_is_spoke(const CatalogCluster *cluster) {
    const JetStream *js = cluster->catalog->js;

    for (size_t i = 0; i < cluster->count && jetstream_has_gateway(js); i++)
        if (neighbour_is_online(cluster, &cluster->all[i]) &&
            cluster->all[i].facts.other_clusters > jetstream_other_cluster_count(js))
            return lacks_a_cluster(cluster->catalog);
    return false;
}

/* ---- the reason ---- */

/* The others send what is meant for this store to the name under which it joined. */
static bool write_wrong_name(const Catalog *catalog, Buf *out) {
    const Member *own = members_find(catalog->members, members_own_number(catalog->members));

    if (!own || slice_equal(member_name(own), catalog->js->options->server_name))
        return false;
    buf_printf(out,
               "JetStream cannot reach its cluster, because the store belongs to server \"%.*s\". "
               "Use that server_name, or an empty store directory",
               SLICE_ARG(member_name(own)));
    return true;
}

bool catalog_write_join_trouble(const Catalog *catalog, Buf *out) {
    const CatalogCluster *cluster = catalog->cluster;
    const Neighbour *other = NULL;

    if (!cluster)
        return false;
    if (compare_sides(cluster, &other) != BOOTSTRAP_STAYS) {
        write_conflict(cluster, other, out);
        return true;
    }
    if (meta_replica_write_rivalry(catalog, out) || lone_member_write_trouble(catalog, out) ||
        restore_points_write_trouble(cluster->restore_points, out))
        return true;
    if (catalog->members)
        return !journal_leader(&catalog->group) && write_wrong_name(catalog, out);
    if (!catalog_is_bootstrapping(catalog))
        return false;
    other = find_awaited(cluster);
    if (!other)
        return write_missing(cluster, out);
    write_awaited(cluster, other, out);
    return true;
}

static void log_trouble(CatalogCluster *cluster) {
    uint64_t now_ns = cluster->catalog->js->home->now_ns;
    Buf text = {0};

    (void)catalog_write_join_trouble(cluster->catalog, &text);
    if (!slice_equal(buf_slice(&text), buf_slice(&cluster->trouble))) {
        cluster->warning_ns = now_ns + FIRST_WARNING_NS;
    } else if (text.len && now_ns >= cluster->warning_ns) {
        cluster->warning_ns = now_ns + NEXT_WARNING_NS;
        LOG_WARNING("Server has not joined its cluster:", "%s", buf_text(&text));
    }
    buf_done(&cluster->trouble);
    cluster->trouble = text;
}

void join_tick(CatalogCluster *cluster) {
    Catalog *catalog = cluster->catalog;

    if (cluster->store_fate != STORE_IN_USE)
        return;
    if (!catalog->members &&
        !catalog_is_bootstrapping(catalog)) /* no other server is expected now */
        catalog_release_all(catalog);
    if (catalog->js->home->now_ns - cluster->newest_ns >= FIRST_WARNING_NS)
        log_conflicts(cluster);
    log_trouble(cluster);
    consider_yielding(cluster);
}

void join_announce(const CatalogCluster *cluster) {
    const Catalog *catalog = cluster->catalog;
    const RemoteOps *remote = catalog->js->remote_ops;
    JetStreamIdentity identity = {.is_new = !catalog->members && catalog->group_last == 0 &&
                                            catalog_key_count(catalog) == 0,
                                  .store_fate = cluster->store_fate};

    if (catalog->members && neighbours_has_own_jetstream(cluster))
        identity.id = meta_replica_identity(catalog);
    else if (!catalog->members && !catalog_is_bootstrapping(catalog))
        identity.id = cluster->single_id;
    remote->announce(remote->cookie, identity);
}
