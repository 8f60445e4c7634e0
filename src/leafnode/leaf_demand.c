#include "leafnode/leaf_demand.h"

bool leaf_hears_of_leaf(const LeafConn *to, const LeafConn *from, bool is_loop) {
    if (from == to || (from->cluster.len > 0 && slice_equal(from->cluster, to->cluster)))
        return false;
    return is_loop || (!(from->is_spoke && to->is_spoke) && !to->is_isolated);
}

/* A hub hears of it from that server itself. */
bool leaf_hears_of_peer(const LeafConn *to, const Sub *sub) {
    Slice origin = sub_sid(sub);
    if (sub->port->ops->kind != PORT_PEER || to->is_spoke)
        return false;
    return origin.len == 0 || (!slice_equal(origin, to->cluster) &&
                               (!to->is_isolated || leaf_is_loop_subject(sub_subject(sub))));
}

static void add_to(LeafShares *shares, const Sub *sub) {
    const PortKind kind = sub->port->ops->kind;
    uint64_t *share = kind == PORT_PEER  ? &shares->of_peers
                      : kind == PORT_HUB ? &shares->of_hubs
                                         : &shares->of_leafs;
    *share += sub_members(sub);
}

static LeafShares *shares_of(LeafDemand *demand, Slice cluster) {
    LeafShares *shares = map_get(&demand->by_cluster, cluster);
    if (shares)
        return shares;
    if (!demand->arena)
        demand->arena = arena_new_small();
    shares = arena_zalloc(demand->arena, sizeof *shares);
    (void)map_put(&demand->by_cluster, cluster, shares);
    return shares;
}

static void add(void *cookie, Sub *sub) {
    LeafDemand *demand = cookie;
    const LeafConn *from =
        sub->port->ops->kind == PORT_PEER ? NULL : CONTAINER_OF(sub->port, LeafConn, port);
    const Slice cluster = from ? from->cluster : sub_sid(sub);
    if (sub == demand->except || (from && !from->is_listed)) /* its subscriptions go in steps */
        return;
    if (!from && cluster.len == 0) {
        demand->of_peer_clients += sub_members(sub);
        return;
    }
    add_to(&demand->all, sub);
    if (cluster.len)
        add_to(shares_of(demand, cluster), sub);
}

void leaf_demand_init(LeafDemand *demand, const LeafAccount *account, Slice subject, Slice queue,
                      const Sub *except) {
    *demand = (LeafDemand){.subject = subject, .queue = queue, .except = except};
    account_each_server_sub(account->account, subject, queue, add, demand);
}

void leaf_demand_done(LeafDemand *demand) {
    map_done(&demand->by_cluster);
    arena_free(demand->arena);
}

/* The shares are those of its cluster, or without a cluster its own. */
static LeafShares own_shares(const LeafDemand *demand, const LeafConn *to) {
    LeafShares own = {0};
    if (to->cluster.len) {
        const LeafShares *shares = map_get(&demand->by_cluster, to->cluster);
        return shares ? *shares : own;
    }
    const LeafSub *sub = leaf_find_sub(to, demand->subject, demand->queue);
    if (sub && sub->sub)
        add_to(&own, sub->sub);
    return own;
}

uint64_t leaf_demand_heard_by(const LeafDemand *demand, const LeafConn *to) {
    const LeafShares *all = &demand->all;
    const bool is_loop = leaf_is_loop_subject(demand->subject);
    uint64_t sum = to->is_spoke ? 0 : demand->of_peer_clients;
    if (all->of_leafs + all->of_hubs + all->of_peers == 0 || (to->is_isolated && !is_loop))
        return sum;
    const LeafShares own = own_shares(demand, to);
    sum += all->of_leafs - own.of_leafs;
    if (!to->is_spoke || is_loop)
        sum += all->of_hubs - own.of_hubs;
    if (!to->is_spoke)
        sum += all->of_peers - own.of_peers;
    return sum;
}
