/* LeafDemand: what other servers want of one subject or queue group, as far as each leafnode of the
 * account hears of it. It is added up once, so that telling all of them takes linear time. A plain
 * subscription counts as one, a queue with its members. For this folder only. */
#pragma once

#include "leafnode/leaf_private.h"

typedef struct LeafShares {
    uint64_t of_leafs, of_hubs; /* of the connections here, by the role of the other side */
    uint64_t of_peers;          /* of leafnodes at other servers of this cluster */
} LeafShares;

typedef struct LeafDemand {
    Slice subject, queue;
    const Sub *except;
    uint64_t of_peer_clients;
    LeafShares all;
    Map by_cluster; /* name -> LeafShares, in arena */
    Arena *arena;
} LeafDemand;

/* Valid until a subscription or a connection changes. except: is not counted; may be NULL. */
void leaf_demand_init(LeafDemand *demand, const LeafAccount *account, Slice subject, Slice queue,
                      const Sub *except);
void leaf_demand_done(LeafDemand *demand);
uint64_t leaf_demand_heard_by(const LeafDemand *demand, const LeafConn *to);

/* These apply the same rules to one interest: whether to hears of what from wants, */
bool leaf_hears_of_leaf(const LeafConn *to, const LeafConn *from, bool is_loop);
/* or of a subscription that may be of another server of this cluster. */
bool leaf_hears_of_peer(const LeafConn *to, const Sub *sub);

static inline bool leaf_is_loop_subject(Slice subject) {
    return slice_starts_with(subject, LEAF_LOOP_PREFIX);
}
