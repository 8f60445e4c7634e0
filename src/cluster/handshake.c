#include "cluster/handshake.h"

#include <string.h>

#include "cluster/missing_links.h"
#include "cluster/tunnel.h"
#include "io/process.h"
#include "proto/base64.h"
#include "tls/tls_names.h"

enum { NONCE_BYTES = 16, TLS_HANDSHAKE_RECORD = 0x16 };
#define TLS_WARNING_NS ((uint64_t)60 * NS_PER_S)

static size_t on_data(Conn *conn, char *data, size_t len);
static void on_closed(Conn *conn, ConnEnd end);
static void on_handshake(Conn *conn, const char *why);
static void on_timer(Timer *timer);

static const ConnOps CONN_OPS = {on_data, NULL, on_closed, NULL, on_handshake};

/* What messages call the things of each port. */
static const struct {
    const char *link, *lower, *connection, *block, *whole, *wrong_protocol;
} WORDS[LINK_KINDS] = {
    {"Route", "route", "Router", "cluster", "cluster",
     "this port joins servers of one cluster, and speaks their protocol only"},
    {"Gateway", "gateway", "Gateway", "gateway", "super-cluster",
     "this port joins clusters, and speaks their protocol only"},
};

static PeerHandshake *handshake_of(Conn *conn) {
    return CONTAINER_OF(conn, PeerHandshake, conn);
}

/* ---- begin and end ---- */

static Slice make_nonce(Arena *arena) {
    uint8_t bytes[NONCE_BYTES];
    Buf text = {0};
    process_random(bytes, sizeof bytes);
    base64_write_url(&text, slice_from(bytes, sizeof bytes));
    Slice nonce = arena_copy(arena, buf_slice(&text));
    buf_done(&text);
    return nonce;
}

/* NULL: there is no connection. Takes codec, which may be NULL: that of TLS, whose handshake comes
 * before all else. */
static PeerHandshake *handshake_new(Cluster *main, LinkKind kind, int fd, ConnCodec *codec,
                                    uint64_t timeout_ns) {
    PeerHandshake *handshake = mem_zalloc(sizeof *handshake);
    if (conn_open(&handshake->conn, main->home, fd, &CONN_OPS) != OK) {
        conn_codec_free(codec);
        mem_free(handshake);
        return NULL;
    }
    if (codec)
        conn_set_codec(&handshake->conn, codec);
    handshake->cluster = main;
    handshake->kind = kind;
    handshake->id = main->facts->next_id(main->facts->cookie);
    handshake->compression = link_compression_of(handshake_options(handshake));
    handshake->arena = arena_new_small();
    handshake->nonce = make_nonce(handshake->arena);
    timer_init(&handshake->timer, on_timer);
    timer_set(main->home, &handshake->timer, main->home->now_ns + timeout_ns);
    vec_push(&main->main->handshakes, handshake);
    return handshake;
}

static void free_handshake(PeerHandshake *handshake) {
    if (handshake->arena)
        arena_free(handshake->arena);
    mem_free(handshake);
}

Hello handshake_own_hello(const PeerHandshake *handshake) {
    const ClusterFacts *facts = handshake->cluster->facts;
    const ClusterMain *main = handshake->cluster->main;
    return (Hello){
        .link = LINK_VERSION,
        .server_id = facts->server_id,
        .server_name = facts->server_name,
        .version = facts->version,
        .cluster = slice_of_text(main->name),
        .gateway = handshake->kind == LINK_GATEWAY ? slice_of_text(main->name) : (Slice){0},
        .dynamic = main->is_name_dynamic,
        .congestion = true,
        .slow_receivers = true,
        .reroutes = true,
        .generations = true,
        .authors = true,
        .checks_extensions = true,
        .raft_lanes = true,
        .tunnels = handshake->kind == LINK_GATEWAY,
        .compression = compression_name(handshake->compression.mode),
        .jetstream_id = main->jetstream_id,
        .nonce = handshake->nonce,
    };
}

void handshake_send(PeerHandshake *handshake, const char *verb, const Hello *hello) {
    Buf line = {0};
    hello_write(&line, verb, hello);
    conn_append(&handshake->conn, buf_slice(&line));
    buf_done(&line);
}

static uint64_t tls_timeout_ns(const TlsOptions *tls) {
    return tls->context ? (uint64_t)(tls->timeout_s * NS_PER_S) : 0;
}

void handshake_accept(Cluster *main, LinkKind kind, int fd) {
    const ClusterOptions *options = cluster_options_of(main->main, kind);
    uint64_t timeout_ns = options->auth_timeout_s > 0
                              ? (uint64_t)(options->auth_timeout_s * NS_PER_S)
                              : CLUSTER_AUTH_TIMEOUT_NS;
    ConnCodec *codec = options->tls.context ? tls_codec_accept(options->tls.context, false) : NULL;
    PeerHandshake *handshake =
        handshake_new(main, kind, fd, codec, timeout_ns + tls_timeout_ns(&options->tls));
    char ip[IP_TEXT_BYTES] = "0.0.0.0";
    if (!handshake)
        return;
    (void)(conn_peer(&handshake->conn, ip, &handshake->port) == OK);
    handshake->ip = arena_copy(handshake->arena, slice_of_text(ip));
    handshake->phase = AWAITS_CONNECT;
    if (main->main->handshakes.len > CLUSTER_HANDSHAKES_MAX) {
        handshake_refuse(handshake, "too many connections at once");
        return;
    }
    Hello hello = handshake_own_hello(handshake);
    hello.auth_required = handshake_has_secret(handshake);
    if (conf_password_kind(options->password) == PASSWORD_BCRYPT)
        hello.salt = slice_first(options->password, SALT_LEN);
    handshake_send(handshake, "INFO", &hello);
}

/* What the configuration says of the cluster that is dialled. */
typedef struct DialTarget {
    const TlsOptions *tls;
    const ClusterUrl *urls;
    size_t url_count;
} DialTarget;

static DialTarget target_of(const ClusterMain *main, Slice cluster) {
    const ClusterOptions *options = cluster_options_of(main, link_kind_for(cluster));
    const GatewayRemote *remote = gateway_find(main, cluster);
    if (!remote)
        return (DialTarget){&options->tls, options->routes, options->route_count};
    return (DialTarget){remote->tls.is_set ? &remote->tls : &options->tls, remote->urls,
                        remote->url_count};
}

static Slice tls_name_of(const DialTarget *target, const ClusterUrl *url) {
    for (size_t i = 0; tls_host_is_address(url->host) && i < target->url_count; i++)
        if (!tls_host_is_address(target->urls[i].host))
            return target->urls[i].host;
    return url->host;
}

/* Members gossip IP addresses. The certificate there has that address, or the name in any URL of
 * that cluster. */
static ConnCodec *connect_by_tls(const DialTarget *target, const ClusterUrl *url) {
    ConnCodec *codec = tls_codec_connect(target->tls->context, tls_name_of(target, url));
    if (!tls_host_is_address(url->host))
        return codec;
    tls_codec_allow_host(codec, url->host);
    for (size_t i = 0; i < target->url_count; i++)
        if (!tls_host_is_address(target->urls[i].host))
            tls_codec_allow_host(codec, target->urls[i].host);
    return codec;
}

static uint64_t ping_interval_ns(const ClusterOptions *options) {
    return options->ping_interval_ns > 0 ? (uint64_t)options->ping_interval_ns : LINK_PING_NS;
}

static unsigned ping_max(const ClusterOptions *options) {
    return options->ping_max > 0 ? (unsigned)options->ping_max : LINK_PINGS_MAX;
}

/* A server that is dialled may be silent no longer than one that has a link. */
static uint64_t hello_timeout_ns(const ClusterOptions *options) {
    uint64_t intervals = (uint64_t)ping_max(options) + 1;
    return ping_interval_ns(options) < CLUSTER_HELLO_TIMEOUT_NS / intervals
               ? ping_interval_ns(options) * intervals
               : CLUSTER_HELLO_TIMEOUT_NS;
}

Status handshake_dial(Cluster *main, const DialPurpose *purpose) {
    int fd;
    char ip[IP_TEXT_BYTES];
    Status status = dial_start(&purpose->address, &fd);
    if (status != OK)
        return status;
    const LinkKind kind = link_kind_for(purpose->cluster);
    const DialTarget target = target_of(main->main, purpose->cluster);
    const uint64_t timeout_ns =
        hello_timeout_ns(cluster_options_of(main->main, kind)) + tls_timeout_ns(target.tls);
    ConnCodec *codec = target.tls->context ? connect_by_tls(&target, &purpose->url) : NULL;
    PeerHandshake *handshake = handshake_new(main, kind, fd, codec, timeout_ns);
    if (!handshake)
        return ERR_IO;
    dial_address_text(&purpose->address, ip);
    handshake->ip = arena_copy(handshake->arena, slice_of_text(ip));
    handshake->port = purpose->url.port;
    handshake->phase = AWAITS_INFO;
    handshake->purpose = *purpose;
    handshake->purpose.cluster = arena_copy(handshake->arena, purpose->cluster);
    handshake->purpose.url.host = arena_copy(handshake->arena, purpose->url.host);
    handshake->purpose.url.user = arena_copy(handshake->arena, purpose->url.user);
    handshake->purpose.url.password = arena_copy(handshake->arena, purpose->url.password);
    return OK;
}

/* The wanted server's certificate need not name the server that carries the tunnel. It may have any
 * host under which it could have been dialled. */
static ConnCodec *connect_in_tunnel(const PeerHandshake *handshake, const DialTarget *target) {
    const GossipMember *wanted = gateway_find_server(handshake->cluster->main,
                                                     handshake->purpose.cluster, handshake->wanted);
    ConnCodec *codec = connect_by_tls(target, &handshake->purpose.url);
    ClusterUrl url;

    for (size_t i = 0; i < target->url_count; i++)
        tls_codec_allow_host(codec, target->urls[i].host);
    if (wanted && dial_parse_address(wanted->gateway_address, &url.host, &url.port))
        tls_codec_allow_host(codec, url.host);
    return codec;
}

void handshake_enter_tunnel(PeerHandshake *handshake, Slice early) {
    Worker *home = handshake->cluster->home;
    const DialTarget target = target_of(handshake->cluster->main, handshake->purpose.cluster);

    if ((target.tls->context != NULL) != (handshake->conn.codec != NULL)) {
        handshake_fail(handshake, "a reload has changed the tls block");
        return;
    }
    handshake->path = PATH_IN_TUNNEL;
    handshake->phase = AWAITS_INFO;
    handshake->hello = (Hello){0};
    handshake->nonce = make_nonce(handshake->arena);
    timer_set(home, &handshake->timer,
              home->now_ns + hello_timeout_ns(handshake_options(handshake)) +
                  tls_timeout_ns(target.tls));
    if (target.tls->context)
        conn_push_codec(&handshake->conn, connect_in_tunnel(handshake, &target), early);
}

static void tell_of_failed_tunnel(const PeerHandshake *handshake, const char *reason) {
    Buf text = {0};
    buf_printf(&text, "through \"%.*s\" at %.*s:%u: %s", SLICE_ARG(handshake->via),
               SLICE_ARG(handshake->purpose.url.host), handshake->purpose.url.port, reason);
    missing_links_on_failure(handshake->cluster->main->missing, handshake->wanted, buf_text(&text));
    buf_done(&text);
}

/* Reports the outcome to the route or member that has dialled. reason NULL: no fault. */
static void tell_purpose(PeerHandshake *handshake, const char *reason) {
    Cluster *main = handshake->cluster;
    if (handshake_is_for_lane(handshake))
        member_on_link_end(main, handshake->purpose.session, handshake->purpose.lane, false,
                           reason);
    else if (handshake_is_dialled(handshake) && handshake->path == PATH_DIRECT)
        route_on_handshake(main, handshake->purpose.route, handshake->hello.server_id, reason);
    if (handshake->path != PATH_DIRECT && reason)
        tell_of_failed_tunnel(handshake, reason);
}

static void end(PeerHandshake *handshake, const char *reason) {
    if (handshake->phase == ENDED)
        return;
    handshake->phase = ENDED;
    timer_cancel(handshake->cluster->home, &handshake->timer);
    tell_purpose(handshake, reason);
}

void handshake_refuse(PeerHandshake *handshake, const char *error) {
    Buf line = {0};
    buf_printf(&line, "-ERR '%s'\r\n", error);
    conn_append(&handshake->conn, buf_slice(&line));
    buf_done(&line);
    end(handshake, error);
    conn_close_after_flush(&handshake->conn);
}

void handshake_fail(PeerHandshake *handshake, const char *reason) {
    end(handshake, reason);
    conn_close(&handshake->conn, CONN_END_OURS);
}

void handshake_leave(PeerHandshake *handshake) {
    end(handshake, NULL);
    conn_close_after_flush(&handshake->conn);
}

static void on_handshake(Conn *conn, const char *why) {
    PeerHandshake *handshake = handshake_of(conn);
    Buf reason = {0};
    if (why == NULL)
        return;
    buf_printf(&reason, "TLS %s handshake error: %s", WORDS[handshake->kind].lower, why);
    if (!handshake_is_dialled(handshake)) /* else the route tells of it */
        HANDSHAKE_LOG(handshake, LOG_ERROR, "%s", buf_text(&reason));
    end(handshake, buf_text(&reason));
    buf_done(&reason);
}

static void on_closed(Conn *conn, ConnEnd conn_end) {
    PeerHandshake *handshake = handshake_of(conn);
    ClusterMain *main = handshake->cluster->main;
    char why[128];
    if (handshake->phase != ENDED) {
        const char *reason = conn->error ? cluster_os_error(conn->error, why)
                                         : "the other side has closed the connection";
        if (handshake->phase == AWAITS_CONNECT)
            HANDSHAKE_LOG(handshake, LOG_DEBUG_LEVEL, "%s connection closed: %s",
                          WORDS[handshake->kind].connection, reason);
        end(handshake, reason);
    }
    for (size_t i = 0; i < main->handshakes.len; i++)
        if (main->handshakes.at[i] == handshake) {
            vec_remove_unordered(&main->handshakes, i);
            break;
        }
    free_handshake(handshake);
}

static void on_timer(Timer *timer) {
    PeerHandshake *handshake = CONTAINER_OF(timer, PeerHandshake, timer);
    if (handshake->conn.codec && handshake->conn.codec->is_opening &&
        handshake->path == PATH_DIRECT) {
        on_handshake(&handshake->conn,
                     handshake->kind == LINK_GATEWAY
                         ? "timeout: the other server hangs, is cut off or has no TLS; each "
                           "gateway needs a tls block, or none"
                         : "timeout: the other server hangs, is cut off or has no TLS; each "
                           "server of a cluster needs a tls block, or none");
        conn_close(&handshake->conn, CONN_END_OURS);
        return;
    }
    if (handshake->phase == AWAITS_CONNECT) {
        HANDSHAKE_LOG(handshake, LOG_ERROR, "authentication timeout");
        handshake_refuse(handshake, "Authentication Timeout");
        return;
    }
    end(handshake, handshake->phase == AWAITS_INFO ? "i/o timeout" : "no answer to our CONNECT");
    conn_close(&handshake->conn, CONN_END_OURS);
}

void handshakes_close(Cluster *main) {
    for (size_t i = 0; i < main->main->handshakes.len; i++) {
        PeerHandshake *handshake = main->main->handshakes.at[i];
        end(handshake, NULL);
        conn_close(&handshake->conn, CONN_END_OURS);
    }
}

void handshakes_free(Cluster *main) {
    for (size_t i = 0; i < main->main->handshakes.len; i++) {
        PeerHandshake *handshake = main->main->handshakes.at[i];
        timer_cancel(main->home, &handshake->timer);
        conn_done(&handshake->conn);
        free_handshake(handshake);
    }
    vec_done(&main->main->handshakes);
}

/* ---- who may join ---- */

/* On a gateway with verify_and_map, a user without a password only says which certificate joins.
 * Clusters have different ones, so the peer need not name it. */
bool handshake_has_secret(const PeerHandshake *handshake) {
    const ClusterOptions *options = handshake_options(handshake);
    return options->password.len ||
           (options->user.len && !(handshake->kind == LINK_GATEWAY && options->tls.map));
}

static bool has_host_among(const PeerHandshake *handshake, const ClusterUrl *urls, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (tls_peer_has_host(handshake->conn.codec, urls[i].host))
            return true;
    return false;
}

static bool has_configured_host(const PeerHandshake *handshake) {
    const ClusterMain *main = handshake->cluster->main;
    if (handshake->kind == LINK_ROUTE)
        return has_host_among(handshake, main->options.routes, main->options.route_count);
    for (size_t i = 0; i < main->gateway.remote_count; i++)
        if (has_host_among(handshake, main->gateway.remotes[i].urls,
                           main->gateway.remotes[i].url_count))
            return true;
    return false;
}

bool handshake_is_certificate_known(PeerHandshake *handshake) {
    const ClusterOptions *options = handshake_options(handshake);
    TlsNames names = {0};
    bool is_known = options->tls.checks_urls ? has_configured_host(handshake) : !options->tls.map;
    if (options->tls.map && options->user.len)
        (void)tls_peer_names(handshake->conn.codec, handshake->arena, &names);
    for (size_t i = 0; i < names.name_count; i++)
        is_known = is_known || slice_equal(names.names[i], options->user);
    for (size_t i = 0; i < names.subject_text_count; i++)
        is_known = is_known || slice_equal(names.subject_texts[i], options->user);
    return is_known;
}

bool handshake_is_impostor(const PeerHandshake *handshake) {
    const Member *member = member_by_id(handshake->cluster->main, handshake->hello.server_id);
    return member && !(slice_equal(member->name, handshake->hello.server_name) &&
                       slice_equal(member->cluster, handshake_peer_cluster(handshake)));
}

bool handshake_is_name_taken(const PeerHandshake *handshake, Buf *out_reason) {
    const Cluster *cluster = handshake->cluster;
    const Hello *hello = &handshake->hello;
    Member *other = member_by_name(cluster->main, hello->server_name);
    bool is_taken = other && !slice_equal(other->id, hello->server_id) &&
                    !(handshake->kind == LINK_ROUTE && other->cluster.len);
    if (is_taken)
        member_doubt(other);
    if (!is_taken && !slice_equal(hello->server_name, cluster->facts->server_name))
        return false;
    buf_printf(out_reason, DUPLICATE_NAME_ERROR ": \"%.*s\"", SLICE_ARG(hello->server_name));
    return true;
}

bool handshake_is_under_way(const ClusterMain *main, Slice id) {
    for (size_t i = 0; i < main->handshakes.len; i++) {
        const PeerHandshake *other = main->handshakes.at[i];
        if ((other->phase == AWAITS_ANSWER || other->phase == AWAITS_HASH) &&
            !handshake_is_for_lane(other) && other->path != PATH_ASKS_FOR_TUNNEL &&
            slice_equal(other->hello.server_id, id))
            return true;
    }
    return false;
}

bool handshakes_are_running(const ClusterMain *main) {
    for (size_t i = 0; i < main->handshakes.len; i++) {
        const PeerHandshake *handshake = main->handshakes.at[i];
        if (handshake->phase != ENDED &&
            (handshake->phase != AWAITS_INFO || handshake_is_for_lane(handshake)))
            return true;
    }
    return false;
}

/* ---- both have agreed ---- */

static void setup_arrives(Worker *here, Mail *mail) {
    link_open(here->cluster, CONTAINER_OF(mail, LinkSetup, mail));
}

static void turn_down(PeerHandshake *handshake, const char *why) {
    if (handshake_is_dialled(handshake)) {
        handshake_fail(handshake, why);
        return;
    }
    HANDSHAKE_LOG(handshake, LOG_ERROR, "%s", why);
    handshake_refuse(handshake, why);
}

void handshake_open_tunnel(PeerHandshake *handshake, Slice reply) {
    ConnCodec *codec;
    if (!tls_peer_is_pinned(handshake->conn.codec, handshake_options(handshake)->tls.context)) {
        turn_down(handshake, TLS_NOT_PINNED);
        return;
    }
    end(handshake, NULL);
    const int fd = conn_detach(&handshake->conn, &codec);
    tunnel_open(handshake->cluster, handshake->id, fd, codec, handshake->hello.tunnel_to, reply);
}

void handshake_move_on(PeerHandshake *handshake, unsigned lane, Slice reply, Slice early) {
    Cluster *cluster = handshake->cluster;
    const ClusterOptions *options = handshake_options(handshake);
    const DialPurpose *purpose = handshake_is_dialled(handshake) ? &handshake->purpose : NULL;
    Arena *arena = handshake->arena;
    LinkSetup *setup = arena_zalloc(arena, sizeof *setup);
    *setup = (LinkSetup){
        .mail.arrive = setup_arrives,
        .arena = arena,
        .codec = handshake->conn.codec,
        .id = handshake->id,
        .lane = lane,
        .peer_id = handshake->hello.server_id,
        .peer_name = handshake->hello.server_name,
        .peer_cluster = handshake_peer_cluster(handshake),
        .peer_jetstream_id = handshake->hello.jetstream_id,
        .via = purpose ? handshake->via : handshake->hello.via,
        .ip = handshake->ip,
        .port = handshake->port,
        .takes_slow_receivers = handshake->hello.slow_receivers,
        .takes_authors = handshake->hello.authors,
        .offered = handshake->compression,
        .is_dialled = purpose != NULL,
        .ping_interval_ns = ping_interval_ns(options),
        .retries_writes = options->retries_writes,
        .write_deadline_ns =
            options->write_deadline_ns > 0 ? (uint64_t)options->write_deadline_ns : 0,
        .ping_max = ping_max(options),
        .handshake = arena_copy(arena, reply),
        .early = arena_copy(arena, early),
    };
    if (!tls_peer_is_pinned(handshake->conn.codec, options->tls.context)) {
        turn_down(handshake, TLS_NOT_PINNED);
        return;
    }
    if (!link_compression_agree(setup, handshake->hello.compression)) {
        turn_down(handshake, "unknown mode of compression: update the older server");
        return;
    }
    Member *member = lane == LANE_CONTROL
                         ? member_new(cluster, setup, purpose ? &purpose->url : NULL,
                                      purpose ? &purpose->address : NULL)
                         : member_by_id(cluster->main, handshake->hello.server_id);
    if (!member) {
        turn_down(handshake, "too many servers");
        return;
    }
    if (lane != LANE_CONTROL && !member->may_have_lanes) {
        (purpose ? handshake_fail : handshake_refuse)(handshake, LANE_OTHER_JETSTREAM);
        return;
    }
    setup->session = member->session;
    setup->index = member->index;
    timer_cancel(cluster->home, &handshake->timer);
    if (purpose && lane == LANE_CONTROL && handshake->path == PATH_DIRECT)
        route_on_handshake(cluster, purpose->route, setup->peer_id, NULL);
    handshake->phase = ENDED;
    handshake->arena = NULL;
    setup->fd = conn_detach(&handshake->conn, &setup->codec);
    member_take_link(member, setup);
}

/* ---- input ---- */

/* Whether the other side speaks a binary protocol: TLS, HTTP/2, or other frames. */
static bool is_binary(Slice data) {
    return data.len > 0 && (unsigned char)data.ptr[0] < ' ';
}

/* The peer dials again each second, so the log gets one line a minute. */
static void refuse_tls(PeerHandshake *handshake) {
    ClusterMain *main = handshake->cluster->main;
    uint64_t now_ns = handshake->cluster->home->now_ns;
    bool is_due = now_ns >= main->tls_warning_ns;

    if (is_due)
        main->tls_warning_ns = now_ns + TLS_WARNING_NS;
    HANDSHAKE_LOG(handshake, is_due ? LOG_ERROR : LOG_DEBUG_LEVEL,
                  "%s refused: the peer speaks TLS; this %s block has none. Give every server of "
                  "the %s a tls block, or none",
                  WORDS[handshake->kind].link, WORDS[handshake->kind].block,
                  WORDS[handshake->kind].whole);
    handshake_refuse(handshake, WORDS[handshake->kind].wrong_protocol);
}

static void on_line(PeerHandshake *handshake, Slice line, Slice rest) {
    static const Slice error = LIT("-ERR "), info = LIT("INFO "), connect = LIT("CONNECT ");
    if (slice_starts_with(line, connect) && handshake->phase == AWAITS_CONNECT) {
        handshake_on_connect(handshake, slice_from_at(line, connect.len), rest);
    } else if (slice_starts_with(line, info) && handshake->phase != AWAITS_CONNECT) {
        handshake_on_info(handshake, slice_from_at(line, info.len), rest);
    } else if (slice_starts_with(line, error)) {
        Buf reason = {0};
        buf_printf(&reason, "%s Error %.*s", WORDS[handshake->kind].link,
                   SLICE_ARG(slice_from_at(line, error.len)));
        if (handshake_is_dialled(handshake) && strstr(buf_text(&reason), DUPLICATE_NAME_ERROR))
            duplicate_name_on_received(handshake->cluster, handshake->hello.server_id);
        handshake_fail(handshake, buf_text(&reason));
        buf_done(&reason);
    } else if (slice_starts_with(line, info)) { /* nats-server may begin so */
        handshake_on_connect(handshake, LIT("{}"), rest);
    } else if (handshake_is_dialled(handshake)) {
        handshake_fail(handshake,
                       handshake->kind == LINK_GATEWAY
                           ? "something else than a gateway answers there"
                           : "something else than a server of this cluster answers there");
    } else {
        HANDSHAKE_LOG(handshake, LOG_ERROR, "Something else than a server came to the %s port",
                      WORDS[handshake->kind].block);
        handshake_refuse(handshake, WORDS[handshake->kind].wrong_protocol);
    }
}

static size_t on_data(Conn *conn, char *data, size_t len) {
    PeerHandshake *handshake = handshake_of(conn);
    Slice all = slice_from(data, len);
    size_t end_of_line = slice_find(all, '\n');
    if (handshake->phase == AWAITS_HASH)
        return 0;
    if (len > 0 && data[0] == TLS_HANDSHAKE_RECORD && !conn->codec &&
        handshake->phase == AWAITS_CONNECT) {
        refuse_tls(handshake);
        return len;
    }
    if (end_of_line == len && !is_binary(all) && len <= HELLO_LINE_BYTES_MAX)
        return 0;
    const bool was_asking = handshake->path == PATH_ASKS_FOR_TUNNEL;
    bool is_line = end_of_line < len && !is_binary(all);
    on_line(handshake, is_line ? slice_trim(slice_first(all, end_of_line)) : (Slice){0},
            slice_from_at(all, end_of_line + 1));
    if (was_asking && handshake->path == PATH_IN_TUNNEL && !conn->codec) {
        conn_want(conn, 1); /* the wanted server's INFO may be here already */
        return end_of_line + 1;
    }
    return len;
}
