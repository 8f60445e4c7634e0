/* A connection to another server after its handshake, on its home. A frame:
 *
 *     length of the body, 4 bytes, little-endian | type, 1 byte | body
 */
#include "cluster/link.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "cluster/cluster_private.h"
#include "proto/url.h"

enum { FRAME_HEAD_BYTES = 5 };

static_assert(FRAME_HEAD_BYTES + (size_t)FRAME_BODY_BYTES_MAX <= CONN_KEPT_BYTES_MAX,
              "a whole frame is kept until it is complete");

static size_t on_data(Conn *conn, char *data, size_t len);
static void on_drained(Conn *conn);
static void on_closed(Conn *conn, ConnEnd end);
static void on_timer(Timer *timer);

static const ConnOps CONN_OPS = {on_data, on_drained, on_closed, NULL};

static PeerLink *link_of(Conn *conn) {
    return CONTAINER_OF(conn, PeerLink, conn);
}

/* ---- what others ask ---- */

uint64_t link_id(const PeerLink *link) {
    return link->setup->id;
}

Peer *link_peer(const PeerLink *link) {
    return link->peer;
}

bool link_is_control(const PeerLink *link) {
    return link->setup->lane == LANE_CONTROL;
}

bool link_takes_slow_receivers(const PeerLink *link) {
    return link->setup->takes_slow_receivers;
}

bool link_takes_authors(const PeerLink *link) {
    return link->setup->takes_authors;
}

unsigned link_lane(const PeerLink *link) {
    ASSERT(!link_is_control(link));
    return link->setup->lane;
}

LinkCounts *link_counts(PeerLink *link) {
    return &link->counts;
}

unsigned peer_index(const Peer *peer) {
    return peer->index;
}

Slice peer_name(const Peer *peer) {
    return peer->name;
}

Slice peer_id(const Peer *peer) {
    return peer->id;
}

Slice peer_cluster(const Peer *peer) {
    return peer->cluster;
}

PeerLink *peer_lane(const Peer *peer, unsigned lane) {
    return peer->lanes[lane];
}

PeerLink *peer_control(const Peer *peer) {
    return peer->control;
}

Peer *cluster_find_peer(const Cluster *cluster, Slice name) {
    ASSERT_HOME(cluster);
    for (size_t i = 0; i < cluster->peers.len; i++)
        if (slice_equal(peer_name(cluster->peers.at[i]), name))
            return cluster->peers.at[i];
    return NULL;
}

void cluster_each_peer(const Cluster *cluster, void (*each)(void *cookie, Peer *peer),
                       void *cookie) {
    ASSERT_HOME(cluster);
    for (size_t i = 0; i < cluster->peers.len; i++)
        each(cookie, cluster->peers.at[i]);
}

void cluster_handle(Cluster *cluster, FrameType first, FrameType last, const LinkHandler *handler) {
    ASSERT_HOME(cluster);
    ASSERT(first <= last && last < FRAME_TYPES);
    ASSERT(handler->frame);
    for (size_t i = 0; i < cluster->ranges.len; i++)
        ASSERT(last < cluster->ranges.at[i].first || first > cluster->ranges.at[i].last);
    vec_push(&cluster->ranges, ((LinkRange){first, last, *handler}));
    for (size_t i = 0; i < cluster->ranges.len; i++) { /* they may have moved */
        const LinkRange *range = &cluster->ranges.at[i];
        for (unsigned type = range->first; type <= range->last; type++)
            cluster->by_type[type] = &range->handler;
    }
}

/* ---- log ---- */

void cluster_log_as(LogLevel level, LinkKind kind, Slice ip, uint16_t port, uint64_t id,
                    const char *format, ...) {
    Buf line = {0};
    va_list args;
    if (!log_wants(level))
        return;
    url_write_address(&line, ip, port);
    buf_printf(&line, " - %s:%llu - ", kind == LINK_GATEWAY ? "gid" : "rid",
               (unsigned long long)id);
    va_start(args, format);
    buf_vprintf(&line, format, args);
    va_end(args);
    log_event(level, buf_text(&line), "%s", "");
    buf_done(&line);
}

const char *cluster_os_error(int why, char text[128]) {
    const char *known = strerror_r(why, text, 128);
    if (known != text)
        (void)snprintf(text, 128, "%s", known);
    if (text[0] >= 'A' && text[0] <= 'Z' && text[1] >= 'a')
        text[0] = (char)(text[0] | 0x20);
    return text;
}

/* Only one of the links to a server logs at the usual level. */
static LogLevel level_of(const PeerLink *link) {
    return link_is_control(link) ? LOG_INFO_LEVEL : LOG_DEBUG_LEVEL;
}

static LinkKind kind_of(const PeerLink *link) {
    return link_kind_for(link->peer->cluster);
}

#define LINK_LOG(link, level, ...)                                                                 \
    cluster_log_as((level), kind_of(link), (link)->setup->ip, (link)->setup->port,                 \
                   (link)->setup->id, __VA_ARGS__)

/* ---- begin and end ---- */

static Peer *find_peer(Cluster *cluster, const LinkSetup *setup) {
    for (size_t i = 0; i < cluster->peers.len; i++)
        if (cluster->peers.at[i]->session == setup->session)
            return cluster->peers.at[i];
    const size_t cluster_at = setup->peer_id.len + setup->peer_name.len;
    Peer *peer = mem_zalloc(sizeof *peer + cluster_at + setup->peer_cluster.len);
    char *texts = (char *)(peer + 1);
    memcpy(texts, setup->peer_id.ptr, setup->peer_id.len);
    memcpy(texts + setup->peer_id.len, setup->peer_name.ptr, setup->peer_name.len);
    if (setup->peer_cluster.len)
        memcpy(texts + cluster_at, setup->peer_cluster.ptr, setup->peer_cluster.len);
    peer->session = setup->session;
    peer->index = setup->index;
    peer->id = slice_from(texts, setup->peer_id.len);
    peer->name = slice_from(texts + setup->peer_id.len, setup->peer_name.len);
    peer->cluster = slice_from(texts + cluster_at, setup->peer_cluster.len);
    vec_push(&cluster->peers, peer);
    return peer;
}

static void leave_peer(Cluster *cluster, Peer *peer) {
    if (--peer->link_count > 0)
        return;
    for (size_t i = 0; i < cluster->peers.len; i++)
        if (cluster->peers.at[i] == peer) {
            vec_remove_unordered(&cluster->peers, i);
            break;
        }
    mem_free(peer);
}

typedef struct EndMail {
    Mail mail; /* first */
    uint64_t session;
    unsigned lane;
    const char *reason;
} EndMail;

static void end_arrives(Worker *here, Mail *mail) {
    EndMail *end = CONTAINER_OF(mail, EndMail, mail);
    member_on_link_end(here->cluster, end->session, end->lane, true, end->reason);
    mem_free(end);
}

static void tell_end(Cluster *cluster, const LinkSetup *setup, const char *reason) {
    if (cluster->is_ending)
        return;
    EndMail *end = mem_zalloc(sizeof *end);
    *end = (EndMail){{.arrive = end_arrives}, setup->session, setup->lane, reason};
    worker_post(cluster->home, cluster_main_worker(cluster), &end->mail);
}

static PeerLink **slot_of(PeerLink *link) {
    return link_is_control(link) ? &link->peer->control : &link->peer->lanes[link->setup->lane];
}

static void begin(PeerLink *link) {
    Cluster *cluster = link->cluster;
    if (*slot_of(link)) /* the other side has dialled anew */
        link_close(*slot_of(link), "Duplicate Route");
    link->is_up = true;
    *slot_of(link) = link;
    if (kind_of(link) == LINK_GATEWAY)
        LINK_LOG(link, level_of(link), "%s \"%.*s\" (%.*s) registered%s%.*s",
                 link->setup->is_dialled ? "Outbound gateway connection to"
                                         : "Inbound gateway connection from",
                 SLICE_ARG(link->peer->cluster), SLICE_ARG(link->peer->name),
                 link->setup->via.len ? ", through " : "", SLICE_ARG(link->setup->via));
    else
        LINK_LOG(link, level_of(link), "Route connection created - Remote: %.*s",
                 SLICE_ARG(link->peer->name));
    for (size_t i = 0; i < cluster->ranges.len && link->is_up; i++) {
        const LinkHandler *handler = &cluster->ranges.at[i].handler;
        if (handler->up)
            handler->up(handler->cookie, link);
    }
}

/* Ends the link for its handlers. */
static void end(PeerLink *link, const char *reason) {
    Cluster *cluster = link->cluster;
    if (!link->is_up)
        return;
    link->is_up = false;
    if (*slot_of(link) == link)
        *slot_of(link) = NULL;
    timer_cancel(cluster->home, &link->timer);
    timer_cancel(cluster->home, &link->backlog_timer);
    if (link_is_control(link))
        link_distance_forget(link);
    for (size_t i = 0; i < cluster->ranges.len; i++) {
        const LinkHandler *handler = &cluster->ranges.at[i].handler;
        if (handler->down)
            handler->down(handler->cookie, link);
    }
    LINK_LOG(link, level_of(link), "%s connection closed: %s - Remote: %.*s",
             kind_of(link) == LINK_GATEWAY ? "Gateway" : "Router", reason,
             SLICE_ARG(link->peer->name));
    LinkCounts *ended = &cluster->ended[kind_of(link)].counts;
    ended->in_msgs += link->counts.in_msgs;
    ended->in_bytes += link->counts.in_bytes;
    ended->out_msgs += link->counts.out_msgs;
    ended->out_bytes += link->counts.out_bytes;
    link->counts = (LinkCounts){0};
    tell_end(cluster, link->setup, reason);
}

static void free_link(PeerLink *link) {
    leave_peer(link->cluster, link->peer);
    arena_free(link->setup->arena); /* setup lies in it */
    mem_free(link);
}

/* What is complete is acted upon now, the rest with what follows. */
static void take_early(PeerLink *link) {
    Slice early = link->setup->early;
    if (early.len == 0 || !link->is_up)
        return;
    char *bytes = mem_copy(early.ptr, early.len);
    size_t used = on_data(&link->conn, bytes, early.len);
    if (used < early.len)
        buf_append_bytes(&link->conn.kept, bytes + used, early.len - used);
    mem_free(bytes);
}

void link_open(Cluster *cluster, LinkSetup *setup) {
    const ClusterFacts *facts = cluster->facts;
    PeerLink *link = mem_zalloc(sizeof *link);
    if (conn_open(&link->conn, cluster->home, setup->fd, &CONN_OPS) != OK) {
        tell_end(cluster, setup, "Read Error");
        conn_codec_free(setup->codec);
        arena_free(setup->arena);
        mem_free(link);
        return;
    }
    if (setup->codec)
        conn_set_codec(&link->conn, setup->codec);
    link->conn.pending_max = facts->max_pending;
    link->conn.retries_writes = setup->retries_writes;
    link->conn.write_deadline_ns =
        setup->write_deadline_ns ? setup->write_deadline_ns : facts->write_deadline_ns;
    link->cluster = cluster;
    link->setup = setup;
    link->start_ns = clock_wall_ns();
    link->peer = find_peer(cluster, setup);
    link->peer->link_count++;
    vec_push(&cluster->links, link);
    link_backlog_adapt(link);
    timer_init(&link->backlog_timer, link_backlog_on_timer);
    timer_init(&link->timer, on_timer);
    timer_set(cluster->home, &link->timer, cluster->home->now_ns + LINK_FIRST_PING_NS);
    conn_append(&link->conn, setup->handshake);
    link_compression_begin(link);
    begin(link);
    if (link_is_control(link))
        link_ping(link); /* for the distance */
    take_early(link);
}

void link_close(PeerLink *link, const char *reason) {
    ASSERT_HOME(link->cluster);
    end(link, reason);
    conn_close_after_flush(&link->conn);
}

void link_fail(PeerLink *link, const char *reason) {
    if (!link->is_up || link->reason)
        return;
    LINK_LOG(link, LOG_ERROR, "Invalid frame from %.*s: %s", SLICE_ARG(link->peer->name), reason);
    link->reason = "Protocol Violation";
    conn_close(&link->conn, CONN_END_OURS);
}

void link_discard(PeerLink *link) {
    timer_cancel(link->cluster->home, &link->timer);
    timer_cancel(link->cluster->home, &link->backlog_timer);
    conn_done(&link->conn);
    free_link(link);
}

static void on_closed(Conn *conn, ConnEnd conn_end) {
    PeerLink *link = link_of(conn);
    Cluster *cluster = link->cluster;
    if (link->is_up &&
        (conn_end == CONN_END_PENDING_BYTES || conn_end == CONN_END_WRITE_DEADLINE)) {
        cluster->ended[kind_of(link)].slow_consumers++;
        LINK_LOG(link, LOG_WARN,
                 "Slow Consumer Detected: %zu bytes pending for %.*s; messages are lost",
                 conn->pending_bytes, SLICE_ARG(link->peer->name));
    }
    end(link, conn_end_text(conn_end, link->reason));
    for (size_t i = 0; i < cluster->links.len; i++)
        if (cluster->links.at[i] == link) {
            vec_remove_unordered(&cluster->links, i);
            break;
        }
    free_link(link);
}

static void on_drained(Conn *conn) {
    link_tell_drained(link_of(conn));
}

void link_tell_drained(PeerLink *link) {
    const Cluster *cluster = link->cluster;
    for (size_t i = 0; i < cluster->ranges.len && link->is_up; i++) {
        const LinkHandler *handler = &cluster->ranges.at[i].handler;
        if (handler->drained)
            handler->drained(handler->cookie, link);
    }
}

/* ---- frames out ---- */

/* The server itself can make larger messages than any client: answers, and advisories of them. */
static bool may_send(const PeerLink *link, size_t size) {
    if (size > FRAME_BODY_BYTES_MAX && link->is_up)
        LINK_LOG(link, LOG_WARN, "Message for %.*s dropped: %zu bytes are too large for a route",
                 SLICE_ARG(link->peer->name), size);
    return size <= FRAME_BODY_BYTES_MAX && link->is_up;
}

/* The largest frame in the outbox does not count against max_pending. An entry of a stream may be
 * larger than that, and its leader would send it again for ever. */
static void allow_for(PeerLink *link, size_t size) {
    size_t pending_max = link->cluster->facts->max_pending + size;
    if (link->conn.pending_bytes == 0 || pending_max > link->conn.pending_max)
        link->conn.pending_max = pending_max;
}

static void write_head(char *to, FrameType type, size_t size) {
    uint32_t len = (uint32_t)size;
    memcpy(to, &len, sizeof len);
    to[sizeof len] = (char)type;
}

/* False: the frame is not sent. */
static inline bool begin_frame(PeerLink *link, FrameType type, const Slice *parts, size_t count) {
    size_t size = 0;
    for (size_t i = 0; i < count; i++)
        size += parts[i].len;
    if (!may_send(link, size))
        return false;
    allow_for(link, size);
    write_head(conn_reserve(&link->conn, FRAME_HEAD_BYTES), type, size);
    conn_commit(&link->conn, FRAME_HEAD_BYTES);
    return true;
}

static inline void append_part(PeerLink *link, Slice part, Shared *owner) {
    if (shared_holds(owner, part))
        conn_append_shared(&link->conn, owner, part);
    else
        conn_append(&link->conn, part);
}

void link_send(PeerLink *link, FrameType type, const Slice *parts, size_t count, Shared *owner) {
    if (begin_frame(link, type, parts, count))
        for (size_t i = 0; i < count; i++)
            append_part(link, parts[i], owner);
}

void link_send_each(PeerLink *link, FrameType type, const Slice *parts, Shared *const *owners,
                    size_t count) {
    if (begin_frame(link, type, parts, count))
        for (size_t i = 0; i < count; i++)
            append_part(link, parts[i], owners[i]);
}

char *link_reserve(PeerLink *link, FrameType type, size_t size_max) {
    link->reserved = conn_reserve(&link->conn, FRAME_HEAD_BYTES + size_max);
    link->reserved_type = type;
    return link->reserved + FRAME_HEAD_BYTES;
}

void link_commit(PeerLink *link, size_t size) {
    ASSERT(link->reserved);
    write_head(link->reserved, link->reserved_type, size);
    link->reserved = NULL;
    if (may_send(link, size))
        conn_commit(&link->conn, FRAME_HEAD_BYTES + size);
}

bool link_is_congested(const PeerLink *link) {
    return conn_is_congested(&link->conn);
}

bool link_is_half_full(const PeerLink *link) {
    return link->conn.pending_bytes > link->cluster->facts->max_pending / 2;
}

/* ---- frames in ---- */

static void on_pong(PeerLink *link, Slice body) {
    uint64_t sent_ns, now_ns = clock_mono_ns();
    link->pings_out = 0;
    if (body.len != sizeof sent_ns)
        return;
    memcpy(&sent_ns, body.ptr, sizeof sent_ns);
    link->rtt_ns = now_ns > sent_ns ? now_ns - sent_ns : 1;
    link->sent_after_ns = sent_ns;
    if (link_is_control(link))
        link_distance_on_pong(link);
}

uint64_t link_sent_after_ns(const PeerLink *link) {
    return link->sent_after_ns;
}

/* Large bodies get memory of their own, so that a handler can keep them without a copy. */
static void hand_over(PeerLink *link, const LinkHandler *handler, FrameType type, Slice body) {
    if (body.len < FRAME_OWNED_BYTES || handler->never_keeps) {
        handler->frame(handler->cookie, link, type, body, NULL);
        return;
    }
    Shared *owner = conn_share_input(&link->conn, body);
    if (owner) {
        handler->frame(handler->cookie, link, type, body, owner);
        return;
    }
    owner = shared_try_new(body.len);
    if (!owner) {
        link_fail(link, "no memory for its body");
        return;
    }
    memcpy(shared_bytes(owner), body.ptr, body.len);
    handler->frame(handler->cookie, link, type, slice_from(shared_bytes(owner), body.len), owner);
    shared_unref(owner);
}

static void act(PeerLink *link, FrameType type, Slice body) {
    const LinkHandler *handler = link->cluster->by_type[type];
    if (type == FRAME_PING)
        link_send(link, FRAME_PONG, &body, 1, NULL);
    else if (type == FRAME_PONG)
        on_pong(link, body);
    else if (handler)
        hand_over(link, handler, type, body);
    else
        link_fail(link, "its type is not known");
}

static size_t on_data(Conn *conn, char *data, size_t len) {
    PeerLink *link = link_of(conn);
    size_t at = 0;
    while (link->is_up && !link->reason && len - at >= FRAME_HEAD_BYTES) {
        uint32_t size;
        FrameType type = (FrameType)data[at + sizeof size];
        memcpy(&size, data + at, sizeof size);
        if (size > FRAME_BODY_BYTES_MAX || type >= FRAME_TYPES || type == 0) {
            link_fail(link, size > FRAME_BODY_BYTES_MAX ? "its length is beyond the limit"
                                                        : "its type is not known");
            break;
        }
        if (len - at - FRAME_HEAD_BYTES < size) {
            conn_want(conn, FRAME_HEAD_BYTES + (size_t)size);
            break;
        }
        act(link, type, slice_from(data + at + FRAME_HEAD_BYTES, size));
        at += FRAME_HEAD_BYTES + size;
        if (conn_yields(conn))
            break;
    }
    return link->is_up && !link->reason ? at : len;
}

/* ---- time ---- */

void link_ping(PeerLink *link) {
    uint64_t now_ns = clock_mono_ns();
    Slice body = slice_from(&now_ns, sizeof now_ns);
    link_send(link, FRAME_PING, &body, 1, NULL);
}

static void ping(PeerLink *link) {
    link->pings_out++;
    link_ping(link);
}

void link_doubt(PeerLink *link) {
    Worker *home = link->cluster->home;
    if (!link->is_up || link->doubted_ns)
        return;
    link->doubted_ns = home->now_ns;
    ping(link);
    timer_set(home, &link->timer, home->now_ns + LINK_DOUBT_NS);
}

static bool is_stale(PeerLink *link) {
    uint64_t last_ns = link->conn.last_input_ns, doubted_ns = link->doubted_ns;
    link->doubted_ns = 0;
    if (doubted_ns)
        return last_ns <= doubted_ns;
    if (link->cluster->home->now_ns - last_ns < link->setup->ping_interval_ns)
        link->pings_out = 0; /* whatever it sends, it lives */
    return link->pings_out >= link->setup->ping_max;
}

static void on_timer(Timer *timer) {
    PeerLink *link = CONTAINER_OF(timer, PeerLink, timer);
    Worker *home = link->cluster->home;
    if (is_stale(link)) {
        link->cluster->ended[kind_of(link)].stale_connections++;
        end(link, "Stale Connection");
        conn_close(&link->conn, CONN_END_OURS);
        return;
    }
    ping(link);
    timer_set(home, timer, home->now_ns + link->setup->ping_interval_ns);
}
