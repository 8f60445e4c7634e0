#include "cluster/pulses.h"

#include "base/hash.h"
#include "base/mem.h"
#include "io/atomic_count.h"
#include "io/clock.h"
#include "journal/raft/replica.h"

/* Silence is counted in our own pulses: a server that was paused does not blame the others. */
enum { PULSE_MS = 200, SILENT_PULSES_MAX = 5 };
/* Traffic between clusters is billed, and a clock reading is six times the size of a pulse. */
enum { PULSES_PER_FAR_READING = 5 };

typedef struct PulsedPeer {
    AtomicCount name; /* its hash; 0: it is away */
    AtomicCount changes;
    /* The main worker's own. */
    PeerLink *control; /* NULL: it is down */
    unsigned silent_pulses;
} PulsedPeer;

struct Pulses {
    Worker *main;
    void (*send)(PeerLink *link, bool asks_time);
    Timer timer;
    uint64_t rounds;
    PulsedPeer peers[CLUSTER_PEERS_MAX]; /* by peer_index */
};

static uint64_t hash_of(Slice name) {
    return hash_slice(name) | 1;
}

static void on_new_epoch(Worker *here, Mail *mail) {
    mem_free(mail);
    if (here->journal)
        journal_tick_soon(here->journal);
}

/* Any thread. */
static void announce_epoch(const Pulses *pulses) {
    for (unsigned i = 0; i < pulses->main->count; i++) {
        Mail *mail = mem_zalloc(sizeof *mail);
        mail->arrive = on_new_epoch;
        worker_post_now(pulses->main->all[i], mail);
    }
}

static void set_present(const Pulses *pulses, PulsedPeer *peer, bool is_present) {
    atomic_count_add(&peer->changes, 1);
    atomic_count_set(&peer->name, is_present ? hash_of(peer_name(link_peer(peer->control))) : 0);
    announce_epoch(pulses);
}

/* A pulse that was late is not followed by the next at once: silence is counted in pulses. */
static void set_timer(Pulses *pulses) {
    if (!timer_is_set(&pulses->timer))
        timer_set(pulses->main, &pulses->timer,
                  clock_next_multiple_ns(pulses->main->now_ns + PULSE_MS * NS_PER_MS / 2,
                                         PULSE_MS * NS_PER_MS));
}

static void on_timer(Timer *timer) {
    Pulses *pulses = CONTAINER_OF(timer, Pulses, timer);
    const bool asks_all = ++pulses->rounds % PULSES_PER_FAR_READING == 0;
    for (size_t i = 0; i < CLUSTER_PEERS_MAX; i++) {
        PulsedPeer *peer = &pulses->peers[i];
        if (!peer->control)
            continue;
        if (++peer->silent_pulses == SILENT_PULSES_MAX)
            set_present(pulses, peer, false);
        pulses->send(peer->control, asks_all || !peer_cluster(link_peer(peer->control)).len);
        set_timer(pulses);
    }
}

Pulses *pulses_new(Worker *main, void (*send)(PeerLink *link, bool asks_time)) {
    Pulses *pulses = mem_zalloc(sizeof *pulses);
    pulses->main = main;
    pulses->send = send;
    timer_init(&pulses->timer, on_timer);
    return pulses;
}

void pulses_free(Pulses *pulses) {
    timer_cancel(pulses->main, &pulses->timer);
    mem_free(pulses);
}

void pulses_on_link(Pulses *pulses, PeerLink *link, bool is_up) {
    PulsedPeer *peer = &pulses->peers[peer_index(link_peer(link))];
    if (!link_is_control(link)) {
        atomic_count_add(&peer->changes, 1);
        announce_epoch(pulses);
        return;
    }
    peer->control = is_up ? link : NULL;
    peer->silent_pulses = 0;
    set_present(pulses, peer, is_up);
    if (!is_up)
        return;
    pulses->send(link, true);
    set_timer(pulses);
}

void pulses_on_pulse(Pulses *pulses, const PeerLink *link) {
    PulsedPeer *peer = &pulses->peers[peer_index(link_peer(link))];
    if (peer->silent_pulses >= SILENT_PULSES_MAX)
        set_present(pulses, peer, true);
    peer->silent_pulses = 0;
}

uint64_t pulses_epoch(const Pulses *pulses, Slice name) {
    uint64_t hash = hash_of(name);
    for (size_t i = 0; i < CLUSTER_PEERS_MAX; i++)
        if (atomic_count_get(&pulses->peers[i].name) == hash)
            return 1 + i + CLUSTER_PEERS_MAX * atomic_count_get(&pulses->peers[i].changes);
    return 0;
}
