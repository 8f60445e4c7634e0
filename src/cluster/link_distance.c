/* How far the other servers are. Pings on the control link measure it, as no backlog holds them up
 * there. The main worker mails the result to the others, so each has a copy. */
#include "base/hash.h"
#include "cluster/cluster_private.h"

typedef struct DistanceMail {
    Mail mail;             /* first */
    PeerDistance distance; /* rtt_ns 0: the server has gone */
} DistanceMail;

static void take(Cluster *cluster, const PeerDistance *gossip) {
    for (size_t i = cluster->distances.len; i-- > 0;)
        if (cluster->distances.at[i].session == gossip->session)
            vec_remove_unordered(&cluster->distances, i);
    if (gossip->rtt_ns)
        vec_push(&cluster->distances, *gossip);
    cluster->rtt_max_ns = 0;
    for (size_t i = 0; i < cluster->distances.len; i++)
        if (cluster->distances.at[i].rtt_ns > cluster->rtt_max_ns)
            cluster->rtt_max_ns = cluster->distances.at[i].rtt_ns;
    for (size_t i = 0; i < cluster->links.len; i++)
        if (cluster->links.at[i]->peer->session == gossip->session) {
            link_compression_adapt(cluster->links.at[i]);
            link_backlog_adapt(cluster->links.at[i]);
        }
}

static void distance_arrives(Worker *here, Mail *mail) {
    DistanceMail *gossip = CONTAINER_OF(mail, DistanceMail, mail);
    take(here->cluster, &gossip->distance);
    mem_free(gossip);
}

static void announce(const PeerLink *control, uint64_t rtt_ns) {
    Cluster *main = control->cluster;
    const PeerDistance distance = {
        .session = control->peer->session,
        .name_hash = hash_slice(control->peer->name),
        .rtt_ns = rtt_ns,
    };
    take(main, &distance);
    for (unsigned i = 0; i < main->home->count && !main->is_ending; i++) {
        DistanceMail *gossip = mem_alloc(sizeof *gossip);
        *gossip = (DistanceMail){{.arrive = distance_arrives}, distance};
        worker_post(main->home, main->home->all[i], &gossip->mail);
    }
}

void link_distance_on_pong(PeerLink *control) {
    uint64_t shortest_ns = control->rtt_ns;
    control->recent_rtts_ns[control->pongs++ % DISTANCE_PINGS] = control->rtt_ns;
    for (size_t i = 0; i < DISTANCE_PINGS && i < control->pongs; i++)
        if (control->recent_rtts_ns[i] < shortest_ns)
            shortest_ns = control->recent_rtts_ns[i];
    if (shortest_ns != link_distance_ns(control))
        announce(control, shortest_ns);
    if (control->pongs < DISTANCE_PINGS) /* the first answers may have waited for a busy server */
        link_ping(control);
}

void link_distance_forget(PeerLink *control) {
    announce(control, 0);
}

uint64_t link_distance_ns(const PeerLink *link) {
    const Cluster *cluster = link->cluster;
    for (size_t i = 0; i < cluster->distances.len; i++)
        if (cluster->distances.at[i].session == link->peer->session)
            return cluster->distances.at[i].rtt_ns;
    return 0;
}

static const PeerDistance *find(const Cluster *cluster, Slice name) {
    uint64_t name_hash = hash_slice(name);
    for (size_t i = 0; i < cluster->distances.len; i++)
        if (cluster->distances.at[i].name_hash == name_hash)
            return &cluster->distances.at[i];
    return NULL;
}

uint64_t cluster_rtt_ns(const Cluster *cluster, Slice name) {
    const PeerDistance *distance = find(cluster, name);
    return distance ? distance->rtt_ns : 0;
}

uint64_t cluster_rtt_max_ns(const Cluster *cluster) {
    return cluster->rtt_max_ns;
}

bool cluster_is_far(const Cluster *cluster, Slice name) {
    const PeerDistance *distance = cluster->rtt_max_ns >= LINK_FAR_NS ? find(cluster, name) : NULL;
    return distance && distance->rtt_ns >= LINK_FAR_NS;
}
