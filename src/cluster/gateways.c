/* Gateways: which other clusters this server admits, and how it dials them. Their servers are
 * members like those of its own cluster. On the main worker. */
#include "base/sort.h"
#include "cluster/cluster_private.h"

const GatewayRemote *gateway_find(const ClusterMain *main, Slice cluster) {
    for (size_t i = 0; i < main->gateway.remote_count; i++)
        if (slice_equal(main->gateway.remotes[i].name, cluster))
            return &main->gateway.remotes[i];
    return NULL;
}

const GossipMember *gateway_find_server(const ClusterMain *main, Slice cluster, Slice id) {
    const GossipMember *found = NULL;
    for (size_t i = 0; i < main->members.len && !found; i++) {
        const Member *member = main->members.at[i];
        if (!member->is_leaving && slice_equal(member->cluster, cluster))
            found = gossip_find_member(&member->gossip, id);
    }
    return found;
}

bool gateway_admits(const ClusterMain *main, Slice cluster) {
    return main->gateway.link.port != 0 && cluster.len > 0 &&
           !slice_equal(cluster, main->gateway.link.name) &&
           (!main->gateway.rejects_unknown || gateway_find(main, cluster));
}

ClusterUrl gateway_credentials(const ClusterMain *main, Slice cluster, const ClusterUrl *to) {
    const ClusterUrl *found = NULL;
    for (size_t i = 0; i < main->gateway.remote_count; i++) {
        const GatewayRemote *remote = &main->gateway.remotes[i];
        for (size_t k = 0; k < remote->url_count && slice_equal(remote->name, cluster); k++) {
            const ClusterUrl *url = &remote->urls[k];
            if (url->user.len + url->password.len > 0 && (!found || cluster_urls_meet(url, to)))
                found = url;
        }
    }
    const ClusterOptions *own = &main->gateway.link;
    return found ? *found : (ClusterUrl){.user = own->user, .password = own->password};
}

void gateways_check_members(Cluster *main) {
    for (size_t i = main->main->members.len; i-- > 0;) {
        Member *member = main->main->members.at[i];
        if (member->cluster.len && !gateway_admits(main->main, member->cluster))
            member_leave(member, "Wrong Gateway");
    }
}

/* ---- gossip ---- */

/* A dial proves the credentials for a cluster to whoever answers. So no third cluster may say where
 * a configured one is. */
static void learn(const Member *from, Slice cluster, Slice address, Slice id) {
    const ClusterMain *main = from->main->main;
    const bool is_hearsay = from->cluster.len && !slice_equal(from->cluster, cluster);
    if (gateway_admits(main, cluster) && !(is_hearsay && gateway_find(main, cluster)))
        routes_learn(from->main, cluster, address, id);
}

static void warn_without_gateway(const Member *from) {
    ClusterMain *main = from->main->main;
    if (main->has_warned_of_gateways || from->gossip.gateway_count == 0)
        return;
    main->has_warned_of_gateways = true;
    LOG_ERR("Gateway is not configured:",
            "server \"%.*s\" has one to cluster \"%.*s\", but no messages pass between this "
            "server and other clusters. Give each server of the cluster a gateway block",
            SLICE_ARG(from->name), SLICE_ARG(from->gossip.gateways[0].cluster));
}

void gateways_learn(const Member *from) {
    const Gossip *gossip = &from->gossip;
    if (from->main->main->gateway.link.port == 0) {
        warn_without_gateway(from);
        return;
    }
    learn(from, from->cluster, member_address(from, gossip->gateway_address), from->id);
    for (size_t i = 0; i < gossip->member_count; i++)
        learn(from, from->cluster, gossip->members[i].gateway_address, gossip->members[i].id);
    for (size_t i = 0; i < gossip->gateway_count; i++)
        learn(from, gossip->gateways[i].cluster, gossip->gateways[i].gateway_address,
              gossip->gateways[i].id);
}

/* ---- what others want to know ---- */

const GatewayOptions *cluster_gateway_options(const Cluster *main) {
    return &main->main->gateway;
}

/* All of its servers that anyone there knows of have a link, and say so. */
static bool lacks_jetstream(const ClusterMain *main, Slice cluster) {
    const size_t linked = members_count_in(main, cluster);
    for (size_t i = 0; i < main->members.len; i++) {
        const Member *member = main->members.at[i];
        if (!member->is_leaving && slice_equal(member->cluster, cluster) &&
            (member->gossip.jetstream != JETSTREAM_ABSENT || member->gossip.member_count >= linked))
            return false;
    }
    return linked > 0;
}

static void add_once(Slice *names, size_t *count, Slice name) {
    for (size_t i = 0; i < *count; i++)
        if (slice_equal(names[i], name))
            return;
    names[(*count)++] = name;
}

static int compare_names(const void *a, const void *b) {
    return slice_compare(*(const Slice *)a, *(const Slice *)b);
}

const Slice *cluster_others_with_jetstream(const Cluster *cluster, size_t *out_count) {
    const ClusterMain *main = cluster->main;
    const size_t most = main->gateway.remote_count + main->members.len;
    Slice *names = arena_alloc(cluster->home->turn, (most + 1) * sizeof *names);

    *out_count = 0;
    for (size_t i = 0; i < main->gateway.remote_count; i++) {
        const Slice name = main->gateway.remotes[i].name;
        if (gateway_admits(main, name) && !lacks_jetstream(main, name))
            add_once(names, out_count, name);
    }
    for (size_t i = 0; i < main->members.len; i++) {
        const Member *member = main->members.at[i];
        if (!member->is_leaving && member->cluster.len &&
            member->gossip.jetstream == JETSTREAM_PRESENT)
            add_once(names, out_count, member->cluster);
    }
    sort_array(names, *out_count, compare_names);
    return names;
}
