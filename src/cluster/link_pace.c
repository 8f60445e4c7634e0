/* Batches frames that are not urgent. While they are few they go at once. Under steady load they
 * stay in their outboxes, and a timer flushes all links of the worker together. */
#include "cluster/cluster_private.h"
#include "io/wake.h"

#define PACE_INTERVAL_NS ((uint64_t)5 * NS_PER_MS)
enum {
    PACE_BURST = 256, /* after a pause, so many turns send at once */
    /* More in one outbox is worth a system call of its own. */
    PACE_HELD_BYTES_MAX = 128 * 1024,
};

static void on_timer(Timer *timer) {
    const Cluster *cluster = CONTAINER_OF(timer, Cluster, pace.timer);
    worker_sleep_through(cluster->home, WAKE_PACED_FRAME, false);
    for (size_t i = 0; i < cluster->links.len; i++)
        conn_release_output(&cluster->links.at[i]->conn);
}

/* A token bucket: each turn that sends pays one interval. */
static bool must_hold(Cluster *cluster) {
    LinkPace *pace = &cluster->pace;
    uint64_t now_ns = cluster->home->now_ns;

    if (timer_is_set(&pace->timer))
        return true;
    if (pace->turn_ns == now_ns)
        return false;
    if (pace->paid_ns + PACE_BURST * PACE_INTERVAL_NS < now_ns)
        pace->paid_ns = now_ns - PACE_BURST * PACE_INTERVAL_NS;
    pace->paid_ns += PACE_INTERVAL_NS;
    if (pace->paid_ns <= now_ns) {
        pace->turn_ns = now_ns;
        return false;
    }
    timer_init(&pace->timer, on_timer);
    timer_set(cluster->home, &pace->timer, pace->paid_ns);
    /* Further frames would only wait for this timer, and its turn takes the mail first. */
    worker_sleep_through(cluster->home, WAKE_PACED_FRAME, true);
    return true;
}

void link_send_paced(PeerLink *link, FrameType type, const Slice *parts, size_t count,
                     Shared *owner) {
    bool goes_anyway = conn_is_flush_due(&link->conn);

    link_send(link, type, parts, count, owner);
    if (link->is_up && !goes_anyway && link->conn.pending_bytes < PACE_HELD_BYTES_MAX &&
        must_hold(link->cluster))
        conn_hold_output(&link->conn);
}
