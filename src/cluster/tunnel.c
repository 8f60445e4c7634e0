#include "cluster/tunnel.h"

#include <errno.h>

#include "cluster/lookup.h"

enum {
    TUNNELS_MAX = 4096, /* further ones are refused */
    /* In an outbox, and as much in its socket. Above it the other side is not read, so the backlog
     * stays with the sender. */
    BACKLOG_BYTES = 128 * 1024,
};

/* The ends ping each other, and close a dead link. This limit is for ends that cannot say so. */
#define ABANDONED_NS ((uint64_t)60 * NS_PER_S)
#define WARNING_NS   ((uint64_t)60 * NS_PER_S)

typedef struct TunnelSide {
    Conn conn;      /* first: see io/conn.h */
    Tunnel *tunnel; /* NULL: not yet open, or closed */
    bool has_spoken;
} TunnelSide;

struct Tunnel {
    Cluster *main;
    uint64_t id;
    TunnelSide outer, inner; /* to the other cluster; to the member */
    Arena *arena;            /* holds the tunnel */
    Slice member_id, member_name;
    ClusterUrl url;
    Timer timer;
};

static size_t on_data(Conn *conn, char *data, size_t len);
static void on_drained(Conn *conn);
static void on_closed(Conn *conn, ConnEnd end);

static const ConnOps CONN_OPS = {on_data, on_drained, on_closed, NULL};

static TunnelSide *side_of(Conn *conn) {
    return CONTAINER_OF(conn, TunnelSide, conn);
}

/* NULL: it is not open. */
static Conn *opposite_of(Conn *conn) {
    Tunnel *tunnel = side_of(conn)->tunnel;
    TunnelSide *other = conn == &tunnel->outer.conn ? &tunnel->inner : &tunnel->outer;
    return other->tunnel ? &other->conn : NULL;
}

static size_t on_data(Conn *conn, char *data, size_t len) {
    Conn *to = opposite_of(conn);
    side_of(conn)->has_spoken = true;
    if (to)
        conn_append(to, slice_from(data, len));
    if (to && conn_is_congested(to))
        conn_pause_reading(conn, PAUSE_CONGESTION);
    return len;
}

static void on_drained(Conn *conn) {
    Conn *from = opposite_of(conn);
    if (from)
        conn_resume_reading(from, PAUSE_CONGESTION);
}

/* ---- the end ---- */

static void warn_unreachable(const Tunnel *tunnel, const char *why) {
    ClusterMain *main = tunnel->main->main;
    const uint64_t now_ns = tunnel->main->home->now_ns;
    if (now_ns < main->tunnel_warning_ns)
        return;
    main->tunnel_warning_ns = now_ns + WARNING_NS;
    LOG_WARNING("Cannot pass a gateway connection on to", "\"%.*s\" at %.*s:%u: %s",
                SLICE_ARG(tunnel->member_name), SLICE_ARG(tunnel->url.host), tunnel->url.port, why);
}

static void each_open_side(Tunnel *tunnel, void (*each)(Conn *conn)) {
    if (tunnel->outer.tunnel)
        each(&tunnel->outer.conn);
    if (tunnel->inner.tunnel)
        each(&tunnel->inner.conn);
}

static void free_tunnel(Tunnel *tunnel) {
    ClusterMain *main = tunnel->main->main;
    for (size_t i = main->tunnels.len; i-- > 0;)
        if (main->tunnels.at[i] == tunnel)
            vec_remove_unordered(&main->tunnels, i);
    timer_cancel(tunnel->main->home, &tunnel->timer);
    each_open_side(tunnel, conn_done);
    arena_free(tunnel->arena);
}

static void on_closed(Conn *conn, ConnEnd end) {
    TunnelSide *side = side_of(conn);
    Tunnel *tunnel = side->tunnel;
    Conn *other = opposite_of(conn);
    char why[128];

    if (side == &tunnel->inner && !side->has_spoken && conn->error)
        warn_unreachable(tunnel, cluster_os_error(conn->error, why));
    side->tunnel = NULL;
    if (other)
        conn_close_after_flush(other);
    else
        free_tunnel(tunnel);
}

static void on_timer(Timer *timer) {
    Tunnel *tunnel = CONTAINER_OF(timer, Tunnel, timer);
    if (member_by_id(tunnel->main->main, tunnel->member_id))
        timer_set(tunnel->main->home, timer, tunnel->main->home->now_ns + ABANDONED_NS);
    else
        each_open_side(tunnel, conn_close_after_flush);
}

void tunnels_close(Cluster *main) {
    for (size_t i = 0; i < main->main->tunnels.len; i++)
        each_open_side(main->main->tunnels.at[i], conn_close_after_flush);
}

void tunnels_free(Cluster *main) {
    while (main->main->tunnels.len)
        free_tunnel(main->main->tunnels.at[0]);
    vec_done(&main->main->tunnels);
}

/* ---- the beginning ---- */

/* A gateway that listens on all addresses is reached at the host of its routes. */
static bool find_gateway_port(const Member *member, ClusterUrl *out) {
    const Gossip *gossip = &member->gossip;
    *out = (ClusterUrl){.host = gossip->gateway_host};
    if (!out->host.len &&
        !dial_parse_address(member_address(member, gossip->address), &out->host, &out->port))
        out->host = member->ip;
    out->port = (uint16_t)gossip->gateway_port;
    return gossip->gateway_port > 0 && gossip->gateway_port <= UINT16_MAX;
}

const char *tunnel_refusal(const Cluster *main, Slice to) {
    const Member *member = member_by_id(main->main, to);
    ClusterUrl url;
    if (!member || member->cluster.len)
        return "that is no other server of this cluster";
    if (!find_gateway_port(member, &url))
        return "that server has no gateway block";
    return main->main->tunnels.len < TUNNELS_MAX ? NULL : "too many tunnels";
}

static Status open_side(Tunnel *tunnel, TunnelSide *side, int fd) {
    Status status = conn_open(&side->conn, tunnel->main->home, fd, &CONN_OPS);
    if (status != OK)
        return status;
    side->tunnel = tunnel;
    side->conn.congested_bytes = BACKLOG_BYTES;
    side->conn.write_deadline_ns = ABANDONED_NS;
    side->conn.retries_writes = true;
    dial_limit_unsent(fd, BACKLOG_BYTES);
    return OK;
}

static void dial_member(Tunnel *tunnel, const Lookup *lookup) {
    char why[128];
    int fd;
    /* The peer tries again, so each address of a name gets its turn. */
    if (lookup->status == OK &&
        dial_start(&lookup->addresses[rand_below(&tunnel->main->home->rand, lookup->count)], &fd) ==
            OK &&
        open_side(tunnel, &tunnel->inner, fd) == OK) {
        conn_resume_reading(&tunnel->outer.conn, PAUSE_REQUEST);
        return;
    }
    warn_unreachable(tunnel, lookup->status == OK ? cluster_os_error(errno, why) : lookup->why);
    conn_close_after_flush(&tunnel->outer.conn);
}

static void on_looked_up(const Lookup *lookup) {
    const ClusterMain *main = lookup->main->main;
    for (size_t i = 0; i < main->tunnels.len; i++) {
        Tunnel *tunnel = main->tunnels.at[i];
        if (tunnel->id == lookup->asker && conn_is_open(&tunnel->outer.conn))
            dial_member(tunnel, lookup);
    }
}

void tunnel_open(Cluster *main, uint64_t id, int fd, ConnCodec *codec, Slice to, Slice reply) {
    const Member *member = member_by_id(main->main, to);
    Arena *arena = arena_new_small();
    Tunnel *tunnel = arena_alloc(arena, sizeof *tunnel);

    *tunnel = (Tunnel){.main = main,
                       .id = id,
                       .arena = arena,
                       .member_id = arena_copy(arena, to),
                       .member_name = arena_copy(arena, member->name)};
    if (open_side(tunnel, &tunnel->outer, fd) != OK) {
        conn_codec_free(codec);
        arena_free(arena);
        return;
    }
    if (codec)
        conn_set_codec(&tunnel->outer.conn, codec);
    conn_append(&tunnel->outer.conn, reply);
    conn_pause_reading(&tunnel->outer.conn, PAUSE_REQUEST);
    vec_push(&main->main->tunnels, tunnel);
    timer_init(&tunnel->timer, on_timer);
    timer_set(main->home, &tunnel->timer, main->home->now_ns + ABANDONED_NS);
    (void)find_gateway_port(member, &tunnel->url);
    tunnel->url.host = arena_copy(arena, tunnel->url.host);
    lookup_start(main, &tunnel->url, id, on_looked_up);
}
