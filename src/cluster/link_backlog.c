/* How much may wait in a lane. To a far server it is little: there the network sets the pace, and
 * all that follows waits behind the backlog. The socket of such a lane takes little more than it
 * has sent, so the backlog stays where senders can see it. */
#include "cluster/cluster_private.h"

enum {
    BULK_BACKLOG_BYTES = 128 * 1024,
    FAR_BACKLOG_BYTES = 512 * 1024,
    UNSENT_BYTES = 128 * 1024,
    NEAR_UNSENT_BYTES = 1024 * 1024, /* links are few, and must outlast a long turn */
};

/* A backlog holds senders back only while the peer is not silent for so long. */
#define SILENCE_NS ((uint64_t)2 * NS_PER_S)

void link_backlog_adapt(PeerLink *link) {
    bool is_bulk = link->setup->lane == LANE_BULK;
    bool is_short =
        is_bulk || (link->setup->lane < CLUSTER_LANES && link_distance_ns(link) >= LINK_FAR_NS);
    size_t usual_bytes = link->cluster->facts->max_pending / 4;
    size_t short_bytes = is_bulk ? BULK_BACKLOG_BYTES : FAR_BACKLOG_BYTES;

    link->conn.congested_bytes = is_short && short_bytes < usual_bytes ? short_bytes : usual_bytes;
    if (conn_is_open(&link->conn))
        dial_limit_unsent(link->conn.watch.fd, is_short ? UNSENT_BYTES : NEAR_UNSENT_BYTES);
    link->has_short_backlog = is_short;
}

static void watch_backlog(PeerLink *link) {
    Worker *home = link->cluster->home;
    link_ping(link);
    timer_set(home, &link->backlog_timer, home->now_ns + SILENCE_NS);
}

static bool is_silent(const PeerLink *link) {
    return link->cluster->home->now_ns - link->conn.last_input_ns >= SILENCE_NS;
}

void link_backlog_on_timer(Timer *timer) {
    PeerLink *link = CONTAINER_OF(timer, PeerLink, backlog_timer);
    link->is_backlog_stuck = link_is_congested(link) && is_silent(link);
    if (link_is_congested(link))
        watch_backlog(link);
    if (link->is_backlog_stuck)
        link_tell_drained(link);
}

bool link_is_draining(PeerLink *link) {
    if (!link->has_short_backlog || !link->is_up || !link_is_congested(link))
        return false;
    if (!timer_is_set(&link->backlog_timer))
        watch_backlog(link);
    return !link->is_backlog_stuck;
}
