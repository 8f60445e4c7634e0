#include "jetstream/catalog/meta/min_replicas.h"

/* Of one cluster, those that a stream's tags allow. */
typedef struct ServerCount {
    int64_t reported; /* placement can choose them */
    int64_t expected; /* with those that are down, or have yet to join */
} ServerCount;

static Slice cluster_of(const ApiCall *call, const Asset *existing, const StreamConfig *config) {
    if (config->placement_cluster.len)
        return config->placement_cluster;
    return jetstream_cluster_of(
        call->js, existing ? assignment_cluster_server(&existing->assignment) : call->origin);
}

static bool tags_allow(const Members *members, uint32_t server, const StreamConfig *config) {
    for (size_t i = 0; i < config->placement_tag_count; i++) {
        const Slice tag = config->placement_tags[i];
        const bool is_excluded = slice_starts_with(tag, LIT("!"));
        if (members_has_tag(members, server, slice_from_at(tag, is_excluded)) == is_excluded)
            return false;
    }
    return !members_has_tag(members, server, LIT("!jetstream"));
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
    const Members *members = js->catalog->members;
    const Member *member;
    ServerCount count = {0};
    int64_t all = 0;

    for (size_t i = 0; (member = members_at(members, i)) != NULL; i++) {
        const uint32_t server = member->server->number;
        if (!member_is_staying(member) || !slice_equal(jetstream_cluster_of(js, server), cluster))
            continue;
        all++;
        if (!tags_allow(members, server, config))
            continue;
        count.expected++;
        count.reported += member->state == MEMBER_ACTIVE && member->status.level != 0;
    }
    if (count.expected == all)
        count.expected += count_joining(js, cluster, all);
    return count;
}

void min_replicas_apply(const ApiCall *call, const Asset *existing, StreamConfig *config) {
    const JetStream *js = call->js;
    const Slice cluster = cluster_of(call, existing, config);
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

size_t min_replicas_initial_count(const ApiCall *call, const StreamConfig *config) {
    const Slice cluster = cluster_of(call, NULL, config);
    const int64_t wanted = config->num_replicas;

    if (!call->js->catalog->members || jetstream_min_replicas(call->js, cluster) < wanted)
        return (size_t)wanted;
    const ServerCount count = count_servers(call->js, cluster, config);
    const bool lacks_minority =
        count.expected >= wanted && count.reported < wanted && count.reported > wanted / 2;
    return (size_t)(lacks_minority ? count.reported : wanted);
}
