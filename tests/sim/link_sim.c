#include "link_sim.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/buf.h"
#include "base/mem.h"
#include "base/vec.h"
#include "io/clock.h"
#include "machine_sim.h"

enum { CONTROL = LINK_LANES, LINKS, HANDLERS_MAX = 8 };
/* A link is congested above so many frames; the bulk lane also above so many unsent bytes. */
enum { FRAMES_MAX = 1000, BULK_BYTES_MAX = 16 * 1024 };
enum { FRAME_PING = FRAME_LINK_FIRST, FRAME_PONG };

typedef struct Frame {
    uint64_t life; /* of the link that it was sent on */
    uint64_t due_ms;
    FrameType type;
    Slice body;
    Shared *owner;
} Frame;

struct Peer { /* each worker's own */
    Cluster *cluster;
    unsigned machine;
    char name[8], id[24];
};

struct PeerLink {
    Cluster *cluster;
    Peer *peer;
    unsigned lane;
    uint64_t life; /* that `up` was told of; 0: it is down */
    uint64_t sent_after_ns;
    uint64_t busy_until_us; /* with sending */
    bool is_slow;
    bool was_congested; /* since the last `drained` */
    bool is_drain_due; /* the other side has read so much that this one is not congested any more */
    VEC(Frame) frames;
    Buf room;
    FrameType type;
    LinkCounts counts;
};

typedef struct Handled {
    FrameType first, last;
    LinkHandler handler;
} Handled;

struct Cluster {
    Worker *home;
    Handled handled[HANDLERS_MAX];
    unsigned handled_count;
    Peer peers[MACHINES_MAX];
    uint16_t stirred[MACHINES_MAX]; /* links that may have news, a bit each */
    bool is_stirred;
};

typedef struct Server {
    bool is_there;
    uint64_t starts;
    unsigned workers;
    Cluster *clusters; /* [workers + 1]; the last one is the main worker's */
    PeerLink links[MACHINES_MAX][LINKS];
} Server;

/* A link has news at that time. */
typedef struct Arrival {
    uint64_t due_ms;
    unsigned from, to, lane;
} Arrival;

static Server servers[MACHINES_MAX];
static uint64_t lives[MACHINES_MAX][MACHINES_MAX][LINKS]; /* the lower machine is first */
static bool is_cut[MACHINES_MAX][MACHINES_MAX];
static bool is_closed[MACHINES_MAX][MACHINES_MAX]; /* It is cut, and the receiver knows. */
static LinkPath paths[MACHINES_MAX][MACHINES_MAX];
static uint64_t handshake_ends_ms[MACHINES_MAX][MACHINES_MAX][LINKS];
static VEC(Arrival) arrivals;
static uint64_t network_ms, next_arrival_ms = UINT64_MAX;

static uint64_t *life_of(unsigned one, unsigned other, unsigned lane) {
    return one < other ? &lives[one][other][lane] : &lives[other][one][lane];
}

static void stir(unsigned from, unsigned to, unsigned lane) {
    Cluster *cluster = servers[to].links[from][lane].cluster;
    if (!servers[to].is_there)
        return;
    cluster->stirred[from] |= (uint16_t)(1u << lane);
    cluster->is_stirred = true;
}

static void stir_at(uint64_t due_ms, unsigned from, unsigned to, unsigned lane) {
    if (due_ms <= network_ms) {
        stir(from, to, lane);
        return;
    }
    vec_push(&arrivals, ((Arrival){due_ms, from, to, lane}));
    if (due_ms < next_arrival_ms)
        next_arrival_ms = due_ms;
}

static bool are_joined(unsigned one, unsigned other) {
    return one != other && servers[one].is_there && servers[other].is_there;
}

/* ---- control ---- */

void link_sim_join(Worker **all, unsigned workers) {
    Server *server = &servers[machine_entered()];
    server->workers = workers;
    server->clusters = mem_zalloc((workers + 1) * sizeof *server->clusters);
    for (unsigned i = 0; i <= workers; i++) {
        Cluster *cluster = &server->clusters[i];
        cluster->home = all[i];
        all[i]->cluster = cluster;
        for (unsigned j = 0; j < MACHINES_MAX; j++) {
            cluster->peers[j] = (Peer){.cluster = cluster, .machine = j};
            (void)snprintf(cluster->peers[j].name, sizeof cluster->peers[j].name, "n%u", j);
        }
    }
    for (unsigned i = 0; i < MACHINES_MAX * LINKS; i++) {
        unsigned lane = i % LINKS, worker = lane == CONTROL ? workers : lane % workers;
        Cluster *cluster = &server->clusters[worker];
        server->links[i / LINKS][lane] =
            (PeerLink){.cluster = cluster, .peer = &cluster->peers[i / LINKS], .lane = lane};
    }
}

void link_sim_begin(void) {
    unsigned self = machine_entered();
    servers[self].is_there = true;
    servers[self].starts++;
    for (unsigned i = 0; i < MACHINES_MAX; i++)
        link_sim_break(self, i);
}

static void drop_frames(PeerLink *link, size_t count) {
    if (count == 0)
        return;
    for (size_t i = 0; i < count; i++)
        shared_unref(link->frames.at[i].owner);
    link->frames.len -= count;
    memmove(link->frames.at, link->frames.at + count, link->frames.len * sizeof *link->frames.at);
}

void link_sim_silence(void) {
    servers[machine_entered()].is_there = false;
}

void link_sim_leave(void) {
    unsigned self = machine_entered();
    Server *server = &servers[self];
    server->is_there = false;
    for (unsigned i = 0; i < MACHINES_MAX; i++) {
        link_sim_break(self, i);
        for (unsigned lane = 0; lane < LINKS; lane++) {
            PeerLink *link = &server->links[i][lane];
            drop_frames(link, link->frames.len);
            vec_done(&link->frames);
            buf_done(&link->room);
        }
    }
    mem_free(server->clusters);
    server->clusters = NULL;
}

void link_sim_cut(unsigned from, unsigned to, bool is_now_cut) {
    for (unsigned lane = 0; is_cut[from][to] && lane < LINKS; lane++)
        stir(from, to, lane);
    is_cut[from][to] = is_now_cut;
    is_closed[from][to] &= is_now_cut;
}

void link_sim_close(unsigned one, unsigned other) {
    is_cut[one][other] = is_cut[other][one] = true;
    is_closed[one][other] = is_closed[other][one] = true;
    link_sim_break(one, other);
}

void link_sim_slow_lane(unsigned from, unsigned to, unsigned lane, bool is_slow) {
    servers[to].links[from][lane].is_slow = is_slow;
    stir(from, to, lane);
}

bool link_sim_is_cut(unsigned from, unsigned to) {
    return is_cut[from][to];
}

static void begin_handshake(unsigned from, unsigned to, unsigned lane) {
    handshake_ends_ms[from][to][lane] = network_ms + paths[from][to].handshake_ms;
    servers[from].links[to][lane].busy_until_us = 0;
    stir(from, to, lane);
    stir_at(handshake_ends_ms[from][to][lane], from, to, lane);
}

void link_sim_break_lane(unsigned one, unsigned other, unsigned lane) {
    ++*life_of(one, other, lane);
    begin_handshake(one, other, lane);
    begin_handshake(other, one, lane);
}

void link_sim_break(unsigned one, unsigned other) {
    for (unsigned lane = 0; lane < LINKS; lane++)
        link_sim_break_lane(one, other, lane);
}

void link_sim_set_path(unsigned one, unsigned other, LinkPath path) {
    paths[one][other] = paths[other][one] = path;
}

bool link_sim_is_wide(void) {
    for (unsigned i = 0; i < MACHINES_MAX * MACHINES_MAX; i++)
        if (paths[i / MACHINES_MAX][i % MACHINES_MAX].delay_ms)
            return true;
    return false;
}

void link_sim_set_time(uint64_t now_ms) {
    network_ms = now_ms;
    if (next_arrival_ms > now_ms)
        return;
    size_t count = arrivals.len;
    next_arrival_ms = UINT64_MAX;
    vec_clear(&arrivals);
    for (size_t i = 0; i < count; i++) { /* those that are not due go back in, at i or before */
        const Arrival one = arrivals.at[i];
        stir_at(one.due_ms, one.from, one.to, one.lane);
    }
}

bool link_sim_is_connecting(void) {
    unsigned self = machine_entered();
    for (unsigned i = 0; i < MACHINES_MAX * LINKS; i++)
        if (are_joined(self, i / LINKS) &&
            handshake_ends_ms[i / LINKS][self][i % LINKS] > network_ms)
            return true;
    return false;
}

uint64_t link_sim_next_ms(void) {
    return next_arrival_ms;
}

/* ---- what arrives ---- */

static void tell(PeerLink *link, bool is_up) {
    for (unsigned i = 0; i < link->cluster->handled_count; i++) {
        const LinkHandler *handler = &link->cluster->handled[i].handler;
        void (*told)(void *, PeerLink *) = is_up ? handler->up : handler->down;
        if (told)
            told(handler->cookie, link);
    }
}

/* True: it went or came. */
static bool follow(PeerLink *link, unsigned self) {
    unsigned other = link->peer->machine;
    bool is_up = are_joined(self, other) && !is_closed[other][self] &&
                 handshake_ends_ms[other][self][link->lane] <= network_ms;
    uint64_t life = is_up ? *life_of(self, other, link->lane) : 0;
    if (link->life == life || (is_cut[other][self] && !is_closed[other][self]))
        return false;
    if (link->life) {
        link->life = 0;
        link->was_congested = false;
        tell(link, false);
    }
    if (life) {
        link->life = life;
        link->sent_after_ns = 0;
        tell(link, true);
    }
    return true;
}

static void take(PeerLink *link, const Frame *frame) {
    if (frame->type == FRAME_PING) {
        link_send(link, FRAME_PONG, &frame->body, 1, NULL);
        return;
    }
    if (frame->type == FRAME_PONG) {
        memcpy(&link->sent_after_ns, frame->body.ptr, sizeof link->sent_after_ns);
        return;
    }
    for (unsigned i = 0; i < link->cluster->handled_count; i++) {
        const Handled *handled = &link->cluster->handled[i];
        if (frame->type >= handled->first && frame->type <= handled->last) {
            bool is_owned = frame->body.len >= FRAME_OWNED_BYTES;
            handled->handler.frame(handled->handler.cookie, link, frame->type, frame->body,
                                   is_owned ? frame->owner : NULL);
            return;
        }
    }
    ASSERT(false); /* somebody takes each type of frame */
}

/* True: the handlers were told. */
static bool tell_drained(PeerLink *link) {
    bool is_due = link->is_drain_due && link->life;
    link->is_drain_due = false;
    for (unsigned i = 0; is_due && i < link->cluster->handled_count; i++) {
        const LinkHandler *handler = &link->cluster->handled[i].handler;
        if (handler->drained)
            handler->drained(handler->cookie, link);
    }
    return is_due;
}

/* Frames of a link that has ended do not hold up those of the next one. */
static size_t count_arrived(const PeerLink *link) {
    size_t count = 0;
    while (count < link->frames.len && (link->frames.at[count].due_ms <= network_ms ||
                                        link->frames.at[count].life != link->life))
        count++;
    return count;
}

static bool is_congested(unsigned from, unsigned to, unsigned lane) {
    uint64_t busy_until_ms = servers[from].links[to][lane].busy_until_us / 1000;
    return servers[to].links[from][lane].frames.len > FRAMES_MAX ||
           (lane == LANE_BULK && busy_until_ms > network_ms &&
            (busy_until_ms - network_ms) * paths[from][to].bytes_per_ms > BULK_BYTES_MAX);
}

static bool run_link(PeerLink *link, Rand *rand) {
    unsigned self = machine_entered(), other = link->peer->machine;
    bool has_changed = follow(link, self);
    has_changed |= tell_drained(link);
    if (is_cut[other][self])
        return false;
    if (link->is_slow)
        return has_changed;
    size_t arrived = count_arrived(link);
    size_t count = rand && arrived ? rand_below(rand, arrived + 1) : arrived;
    for (size_t i = 0; i < count; i++)
        if (link->frames.at[i].life == link->life)
            take(link, &link->frames.at[i]);
    drop_frames(link, count);
    PeerLink *sender = &servers[other].links[self][link->lane];
    if (sender->was_congested && !is_congested(other, self, link->lane)) {
        sender->was_congested = false;
        sender->is_drain_due = true;
        stir(self, other, link->lane);
    }
    if (count < arrived)
        stir(other, self, link->lane);
    return has_changed || count > 0;
}

bool link_sim_has_input(const Worker *worker) {
    return worker->cluster->is_stirred;
}

bool link_sim_run_worker(Worker *worker, Rand *rand) {
    Cluster *cluster = worker->cluster;
    bool has_run = false;
    cluster->is_stirred = false;
    for (unsigned other = 0; other < MACHINES_MAX; other++) {
        unsigned lanes = cluster->stirred[other];
        cluster->stirred[other] = 0;
        for (; lanes; lanes &= lanes - 1)
            has_run |=
                run_link(&servers[machine_entered()].links[other][__builtin_ctz(lanes)], rand);
    }
    return has_run;
}

bool link_sim_run(Rand *rand) {
    const Server *server = &servers[machine_entered()];
    bool has_run = false;
    for (unsigned i = 0; server->is_there && i <= server->workers; i++)
        has_run |= link_sim_run_worker(server->clusters[i].home, rand);
    return has_run;
}

/* ---- cluster/link.h ---- */

void cluster_handle(Cluster *cluster, FrameType first, FrameType last, const LinkHandler *handler) {
    ASSERT(cluster->handled_count < HANDLERS_MAX);
    cluster->handled[cluster->handled_count++] = (Handled){first, last, *handler};
}

/* Returns when they arrive. */
static uint64_t transmit(PeerLink *link, size_t bytes) {
    const LinkPath *path = &paths[machine_entered()][link->peer->machine];
    if (link->busy_until_us < network_ms * 1000)
        link->busy_until_us = network_ms * 1000;
    if (path->bytes_per_ms)
        link->busy_until_us += bytes * 1000 / path->bytes_per_ms;
    return link->busy_until_us / 1000 + path->delay_ms;
}

void link_send(PeerLink *link, FrameType type, const Slice *parts, size_t count, Shared *owner) {
    (void)owner;
    unsigned self = machine_entered(), other = link->peer->machine;
    size_t len = 0;
    if (!link->life || !are_joined(self, other))
        return;
    for (size_t i = 0; i < count; i++)
        len += parts[i].len;
    Frame frame = {
        .life = link->life, .due_ms = transmit(link, len), .type = type, .owner = shared_new(len)};
    char *to = shared_bytes(frame.owner);
    frame.body = (Slice){to, len};
    for (size_t i = 0; i < count; i++) {
        if (parts[i].len)
            memcpy(to, parts[i].ptr, parts[i].len);
        to += parts[i].len;
    }
    vec_push(&servers[other].links[self][link->lane].frames, frame);
    link->was_congested |= is_congested(self, other, link->lane);
    if (!is_cut[self][other] || frame.due_ms > network_ms)
        stir_at(frame.due_ms, self, other, link->lane);
}

void link_send_each(PeerLink *link, FrameType type, const Slice *parts, Shared *const *owners,
                    size_t count) {
    link_send(link, type, parts, count, NULL);
}

/* Any frame may be late here. */
void link_send_paced(PeerLink *link, FrameType type, const Slice *parts, size_t count,
                     Shared *owner) {
    link_send(link, type, parts, count, owner);
}

char *link_reserve(PeerLink *link, FrameType type, size_t size_max) {
    buf_clear(&link->room);
    link->type = type;
    return buf_reserve(&link->room, size_max);
}

void link_commit(PeerLink *link, size_t size) {
    link_send(link, link->type, &(Slice){link->room.ptr, size}, 1, NULL);
}

void link_ping(PeerLink *link) {
    uint64_t now_ns = clock_mono_ns();
    link_send(link, FRAME_PING, &(Slice){(const char *)&now_ns, sizeof now_ns}, 1, NULL);
}

uint64_t link_sent_after_ns(const PeerLink *link) {
    return link->sent_after_ns;
}

bool link_is_congested(const PeerLink *link) {
    return link->was_congested;
}

/* A simulated link has no limit. */
bool link_is_half_full(const PeerLink *link) {
    return false;
}

bool link_is_draining(PeerLink *link) {
    return false;
}

void link_fail(PeerLink *link, const char *reason) {
    (void)reason;
    link_sim_break(machine_entered(), link->peer->machine);
}

LinkCounts *link_counts(PeerLink *link) {
    return &link->counts;
}

uint64_t link_id(const PeerLink *link) {
    return 1 + link->peer->machine * LINKS + link->lane;
}

Peer *link_peer(const PeerLink *link) {
    return link->peer;
}

bool link_is_control(const PeerLink *link) {
    return link->lane == CONTROL;
}

bool link_takes_slow_receivers(const PeerLink *link) {
    return true;
}

bool link_takes_authors(const PeerLink *link) {
    return true;
}

unsigned link_lane(const PeerLink *link) {
    return link->lane;
}

unsigned peer_index(const Peer *peer) {
    return peer->machine;
}

Slice peer_name(const Peer *peer) {
    return slice_of_text(peer->name);
}

Slice peer_cluster(const Peer *peer) {
    return (Slice){0};
}

Slice peer_id(const Peer *peer) {
    Peer *same = &peer->cluster->peers[peer->machine];
    (void)snprintf(same->id, sizeof same->id, "S%u.%llu", peer->machine,
                   (unsigned long long)servers[peer->machine].starts);
    return slice_of_text(same->id);
}

PeerLink *peer_lane(const Peer *peer, unsigned lane) {
    PeerLink *link = &servers[machine_entered()].links[peer->machine][lane];
    return link->life && link->cluster == peer->cluster ? link : NULL;
}

PeerLink *peer_control(const Peer *peer) {
    return peer_lane(peer, CONTROL);
}

Peer *cluster_find_peer(const Cluster *cluster, Slice name) {
    for (unsigned i = 0; i < MACHINES_MAX; i++)
        if (slice_equal(peer_name(&cluster->peers[i]), name))
            return (Peer *)&cluster->peers[i];
    return NULL;
}

void cluster_each_peer(const Cluster *cluster, void (*each)(void *cookie, Peer *peer),
                       void *cookie) {
    const Server *server = &servers[machine_entered()];
    for (unsigned i = 0; i < MACHINES_MAX; i++) {
        bool is_known = false;
        for (unsigned lane = 0; lane < LINKS; lane++) {
            const PeerLink *link = &server->links[i][lane];
            is_known |= link->cluster == cluster && link->life;
        }
        if (is_known)
            each(cookie, (Peer *)&cluster->peers[i]);
    }
}

/* 0 while the control link is down. */
static uint64_t rtt_to(unsigned other) {
    unsigned self = machine_entered();
    return servers[self].links[other][CONTROL].life
               ? (uint64_t)2 * paths[self][other].delay_ms * NS_PER_MS
               : 0;
}

uint64_t link_distance_ns(const PeerLink *link) {
    return rtt_to(link_peer(link)->machine);
}

uint64_t cluster_rtt_ns(const Cluster *cluster, Slice name) {
    const Peer *peer = cluster_find_peer(cluster, name);
    return peer ? rtt_to(peer->machine) : 0;
}

uint64_t cluster_rtt_max_ns(const Cluster *cluster) {
    uint64_t max_ns = 0;
    for (unsigned i = 0; i < MACHINES_MAX; i++)
        max_ns = rtt_to(i) > max_ns ? rtt_to(i) : max_ns;
    return max_ns;
}

bool cluster_is_far(const Cluster *cluster, Slice name) {
    return cluster_rtt_ns(cluster, name) >= LINK_FAR_NS;
}
