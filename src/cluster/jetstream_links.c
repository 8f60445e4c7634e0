#include "cluster/jetstream_links.h"

#include "base/mem.h"
#include "base/slice_list.h"
#include "cluster/remote_calls.h"
#include "cluster/replica_link.h"

struct JetStreamLinkSet {
    unsigned workers;
    Worker *main;
    RemoteShared shared;
    PeerHeartbeats *peer_heartbeats;
    ClusterClock *clock;
    RemoteCalls *calls[LIMIT_WORKERS + 1]; /* the main worker's too */
    ReplicaLink *replicas[LIMIT_WORKERS];
    JetStreamLinks links[LIMIT_WORKERS];
};

JetStreamLinkSet *jetstream_links_new(Worker **all, size_t named) {
    JetStreamLinkSet *set = mem_zalloc(sizeof *set);
    set->workers = all[0]->count;
    set->main = all[set->workers];
    atomic_count_set(&set->shared.named, named);
    set->peer_heartbeats = peer_heartbeats_new(all[set->workers], remote_calls_send_peer_heartbeat);
    set->clock = cluster_clock_new();
    for (unsigned i = 0; i <= set->workers; i++)
        set->calls[i] = remote_calls_new(all[i]->cluster, all[i], &set->shared,
                                         set->peer_heartbeats, set->clock);
    for (unsigned i = 0; i < set->workers; i++) {
        set->replicas[i] = replica_link_new(all[i]->cluster, all[i], set->peer_heartbeats);
        set->links[i] = (JetStreamLinks){remote_calls_ops(set->calls[i]),
                                         replica_link_wire(set->replicas[i]), set->clock};
    }
    replica_link_join(set->replicas, set->workers);
    return set;
}

void jetstream_links_open_gateway(JetStreamLinkSet *set, const Slice *names, size_t count) {
    for (unsigned i = 0; i <= set->workers; i++)
        remote_calls_set_other_clusters(set->calls[i], names, count);
}

typedef struct ClustersMail {
    Mail mail;    /* first */
    Arena *arena; /* holds the mail */
    RemoteCalls *calls;
    const Slice *names;
    size_t count;
} ClustersMail;

static void clusters_arrive(Worker *here, Mail *mail) {
    ClustersMail *gossip = CONTAINER_OF(mail, ClustersMail, mail);
    (void)here;
    remote_calls_set_other_clusters(gossip->calls, gossip->names, gossip->count);
    arena_free(gossip->arena);
}

void jetstream_links_on_clusters(JetStreamLinkSet *set, const Slice *names, size_t count) {
    const RemoteOps *ops = remote_calls_ops(set->calls[set->workers]);
    size_t told_count;
    const Slice *told = ops->other_clusters(ops->cookie, &told_count);

    if (slice_list_equal(names, count, told, told_count))
        return;
    remote_calls_set_other_clusters(set->calls[set->workers], names, count);
    for (unsigned i = 0; i < set->workers; i++) {
        Arena *arena = arena_new_small();
        ClustersMail *gossip = arena_alloc(arena, sizeof *gossip);
        *gossip = (ClustersMail){{.arrive = clusters_arrive},
                                 arena,
                                 set->calls[i],
                                 slice_list_copy(arena, names, count),
                                 count};
        worker_post(set->main, set->main->all[i], &gossip->mail);
    }
}

void jetstream_links_on_members(JetStreamLinkSet *set, const Cluster *main) {
    atomic_count_set(&set->shared.named, cluster_named_count(main));
}

void jetstream_links_watch(JetStreamLinkSet *set, void (*on_tell)(void *cookie), void *cookie) {
    set->shared.on_tell = on_tell;
    set->shared.cookie = cookie;
}

void jetstream_links_expect_peers(JetStreamLinkSet *set, bool may_have_peers) {
    atomic_count_set(&set->shared.may_have_peers, may_have_peers);
}

JetStreamIdentity jetstream_links_identity(const JetStreamLinkSet *set) {
    return (JetStreamIdentity){atomic_count_get(&set->shared.id),
                               atomic_count_get(&set->shared.is_new) != 0,
                               (StoreFate)atomic_count_get(&set->shared.store_fate)};
}

void jetstream_links_free(JetStreamLinkSet *set) {
    if (set == NULL)
        return;
    for (unsigned i = 0; i <= set->workers; i++)
        remote_calls_free(set->calls[i]);
    for (unsigned i = 0; i < set->workers; i++)
        replica_link_free(set->replicas[i]);
    peer_heartbeats_free(set->peer_heartbeats);
    cluster_clock_free(set->clock);
    mem_free(set);
}

const JetStreamLinks *jetstream_links_of(const JetStreamLinkSet *set) {
    return set ? set->links : NULL;
}
