#include "cluster/peer_heartbeats.h"

#include "base/hash.h"
#include "base/mem.h"
#include "catalog/meta/link_probe.h"
#include "io/atomic_count.h"
#include "io/clock.h"
#include "journal/raft/replica.h"
#include "stream/call/jetstream_root.h"

/* Silence is counted in our own peer heartbeats: a server that was paused does not blame the
 * others. */
enum { PEER_HEARTBEAT_MS = 200, SILENT_PEER_HEARTBEATS_MAX = 5 };
/* Traffic between clusters is billed, and a clock reading is six times the size of a peer
 * heartbeat. */
enum { PEER_HEARTBEATS_PER_FAR_READING = 5 };

typedef struct HeartbeatPeer {
    AtomicCount name; /* its hash; 0: it is away */
    AtomicCount changes;
    /* The main worker's own. */
    PeerLink *control; /* NULL: it is down */
    unsigned silent_peer_heartbeats;
} HeartbeatPeer;

struct PeerHeartbeats {
    Worker *main;
    void (*send)(PeerLink *link, bool asks_time);
    Timer timer;
    uint64_t rounds;
    HeartbeatPeer peers[CLUSTER_PEERS_MAX]; /* by peer_index */
};

static uint64_t hash_of(Slice name) {
    return hash_slice(name) | 1;
}

static void on_new_epoch(Worker *here, Mail *mail) {
    mem_free(mail);
    if (here->journal)
        journal_tick_soon(here->journal);
    if (here->jetstream && here->jetstream->catalog)
        link_probes_on_heartbeats(here->jetstream->catalog);
}

/* Any thread. */
static void announce_epoch(const PeerHeartbeats *peer_heartbeats) {
    for (unsigned i = 0; i < peer_heartbeats->main->count; i++) {
        Mail *mail = mem_zalloc(sizeof *mail);
        mail->arrive = on_new_epoch;
        worker_post_now(peer_heartbeats->main->all[i], mail);
    }
}

static void set_present(const PeerHeartbeats *peer_heartbeats, HeartbeatPeer *peer,
                        bool is_present) {
    atomic_count_add(&peer->changes, 1);
    atomic_count_set(&peer->name, is_present ? hash_of(peer_name(link_peer(peer->control))) : 0);
    announce_epoch(peer_heartbeats);
}

/* A peer heartbeat that was late is not followed by the next at once: silence is counted in peer
 * heartbeats. */
static void set_timer(PeerHeartbeats *peer_heartbeats) {
    if (!timer_is_set(&peer_heartbeats->timer))
        timer_set(peer_heartbeats->main, &peer_heartbeats->timer,
                  clock_next_multiple_ns(peer_heartbeats->main->now_ns +
                                             PEER_HEARTBEAT_MS * NS_PER_MS / 2,
                                         PEER_HEARTBEAT_MS * NS_PER_MS));
}

static void on_timer(Timer *timer) {
    PeerHeartbeats *peer_heartbeats = CONTAINER_OF(timer, PeerHeartbeats, timer);
    const bool asks_all = ++peer_heartbeats->rounds % PEER_HEARTBEATS_PER_FAR_READING == 0;
    for (size_t i = 0; i < CLUSTER_PEERS_MAX; i++) {
        HeartbeatPeer *peer = &peer_heartbeats->peers[i];
        if (!peer->control)
            continue;
        if (++peer->silent_peer_heartbeats == SILENT_PEER_HEARTBEATS_MAX)
            set_present(peer_heartbeats, peer, false);
        peer_heartbeats->send(peer->control,
                              asks_all || !peer_cluster(link_peer(peer->control)).len);
        set_timer(peer_heartbeats);
    }
}

PeerHeartbeats *peer_heartbeats_new(Worker *main, void (*send)(PeerLink *link, bool asks_time)) {
    PeerHeartbeats *peer_heartbeats = mem_zalloc(sizeof *peer_heartbeats);
    peer_heartbeats->main = main;
    peer_heartbeats->send = send;
    timer_init(&peer_heartbeats->timer, on_timer);
    return peer_heartbeats;
}

void peer_heartbeats_free(PeerHeartbeats *peer_heartbeats) {
    timer_cancel(peer_heartbeats->main, &peer_heartbeats->timer);
    mem_free(peer_heartbeats);
}

void peer_heartbeats_on_link(PeerHeartbeats *peer_heartbeats, PeerLink *link, bool is_up) {
    HeartbeatPeer *peer = &peer_heartbeats->peers[peer_index(link_peer(link))];
    if (!link_is_control(link)) {
        atomic_count_add(&peer->changes, 1);
        announce_epoch(peer_heartbeats);
        return;
    }
    peer->control = is_up ? link : NULL;
    peer->silent_peer_heartbeats = 0;
    set_present(peer_heartbeats, peer, is_up);
    if (!is_up)
        return;
    peer_heartbeats->send(link, true);
    set_timer(peer_heartbeats);
}

void peer_heartbeats_on_heartbeat(PeerHeartbeats *peer_heartbeats, const PeerLink *link) {
    HeartbeatPeer *peer = &peer_heartbeats->peers[peer_index(link_peer(link))];
    if (peer->silent_peer_heartbeats >= SILENT_PEER_HEARTBEATS_MAX)
        set_present(peer_heartbeats, peer, true);
    peer->silent_peer_heartbeats = 0;
}

uint64_t peer_heartbeats_epoch(const PeerHeartbeats *peer_heartbeats, Slice name) {
    uint64_t hash = hash_of(name);
    for (size_t i = 0; i < CLUSTER_PEERS_MAX; i++)
        if (atomic_count_get(&peer_heartbeats->peers[i].name) == hash)
            return 1 + i + CLUSTER_PEERS_MAX * atomic_count_get(&peer_heartbeats->peers[i].changes);
    return 0;
}
