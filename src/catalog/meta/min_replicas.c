#include "catalog/meta/min_replicas.h"

#include "catalog/plan/catalog_assign.h"

/* These count the servers of one cluster that a stream's tags allow. */
typedef struct ServerCount {
    int64_t reported; /* placement can choose them */
    int64_t members;  /* with those that are down or evacuated */
    int64_t expected; /* and with those that have yet to join */
} ServerCount;

static Slice cluster_of(const JetStream *js, uint32_t server, const StreamConfig *config) {
    return config->placement_cluster.len ? config->placement_cluster
                                         : jetstream_cluster_of(js, server);
}

/* A cluster begins with a majority of its routes, and a removed server usually gets a successor. */
static int64_t count_joining(const JetStream *js, Slice cluster, int64_t members) {
    if (!slice_equal(cluster, js->options->cluster_name))
        return 0;
    const int64_t named = js->remote_ops->named(js->remote_ops->cookie);
    if (members < named && members > named / 2)
        return named - members;
    return !jetstream_is_super_cluster(js) && catalog_expects_servers(js->catalog);
}

static ServerCount count_servers(const JetStream *js, Slice cluster, const StreamConfig *config) {
    const Planner planner = catalog_planner(js->catalog);
    ServerCount count = {0};
    int64_t all = 0;

    for (size_t i = 0; i < planner.count; i++) {
        const PlanServer *server = &planner.servers[i];
        if (server->use >= USE_ENDED ||
            !slice_equal(planner_cluster_of(&planner, server->number), cluster))
            continue;
        all++;
        if (!placement_has_tags(server, config->placement_tags, config->placement_tag_count))
            continue;
        count.members++;
        count.reported += server->has_reported && server->use == USE_NORMAL;
    }
    count.expected = count.members + (count.members == all ? count_joining(js, cluster, all) : 0);
    return count;
}

void min_replicas_apply(const ApiCall *call, const Asset *existing, StreamConfig *config) {
    const JetStream *js = call->js;
    const Slice cluster = cluster_of(
        js, existing ? assignment_cluster_server(&existing->assignment) : call->origin, config);
    const int64_t asked = config->num_replicas ? config->num_replicas : 1;
    const int64_t minimum = jetstream_min_replicas(js, cluster);

    if (!js->catalog->members || asked < 0 || asked >= minimum ||
        !stream_config_can_replicate(config))
        return;
    if (existing && asked <= existing->config->num_replicas) {
        config->num_replicas = existing->config->num_replicas;
        return;
    }
    const JetStreamAccountLimits *limits =
        jetstream_limits(js->options, account_index(call->account));
    const int64_t servers = count_servers(js, cluster, config).expected;
    int64_t replicas = minimum;
    while (replicas > asked && (replicas > servers || jetstream_tier(limits, replicas)->is_absent))
        replicas--;
    config->num_replicas = replicas;
}

size_t min_replicas_initial_count(const Catalog *catalog, uint32_t server,
                                  const StreamConfig *config) {
    const Slice cluster = cluster_of(catalog->js, server, config);
    const int64_t wanted = config->num_replicas;

    if (!catalog->cluster)
        return (size_t)wanted;
    const ServerCount count = count_servers(catalog->js, cluster, config);
    if (count.reported >= wanted || count.reported <= wanted / 2)
        return (size_t)wanted;
    const bool has_enough = jetstream_min_replicas(catalog->js, cluster) >= wanted
                                ? count.expected >= wanted
                                : count.members >= wanted && !catalog_expects_servers(catalog);
    return (size_t)(has_enough ? count.reported : wanted);
}
