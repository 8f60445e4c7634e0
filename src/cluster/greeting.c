#include "cluster/greeting.h"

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

static Greeting *greeting_of(Conn *conn) {
    return CONTAINER_OF(conn, Greeting, conn);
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
static Greeting *greeting_new(Cluster *main, LinkKind kind, int fd, ConnCodec *codec,
                              uint64_t timeout_ns) {
    Greeting *greeting = mem_zalloc(sizeof *greeting);
    if (conn_open(&greeting->conn, main->home, fd, &CONN_OPS) != OK) {
        conn_codec_free(codec);
        mem_free(greeting);
        return NULL;
    }
    if (codec)
        conn_set_codec(&greeting->conn, codec);
    greeting->cluster = main;
    greeting->kind = kind;
    greeting->id = main->facts->next_id(main->facts->cookie);
    greeting->compression = link_compression_of(greeting_options(greeting));
    greeting->arena = arena_new_small();
    greeting->nonce = make_nonce(greeting->arena);
    timer_init(&greeting->timer, on_timer);
    timer_set(main->home, &greeting->timer, main->home->now_ns + timeout_ns);
    vec_push(&main->main->greetings, greeting);
    return greeting;
}

static void free_greeting(Greeting *greeting) {
    if (greeting->arena)
        arena_free(greeting->arena);
    mem_free(greeting);
}

Hello greeting_own_hello(const Greeting *greeting) {
    const ClusterFacts *facts = greeting->cluster->facts;
    const ClusterMain *main = greeting->cluster->main;
    return (Hello){
        .link = LINK_VERSION,
        .server_id = facts->server_id,
        .server_name = facts->server_name,
        .version = facts->version,
        .cluster = slice_of_text(main->name),
        .gateway = greeting->kind == LINK_GATEWAY ? slice_of_text(main->name) : (Slice){0},
        .dynamic = main->is_name_dynamic,
        .congestion = true,
        .slow_receivers = true,
        .reroutes = true,
        .generations = true,
        .authors = true,
        .checks_extensions = true,
        .raft_lanes = true,
        .tunnels = greeting->kind == LINK_GATEWAY,
        .compression = compression_name(greeting->compression.mode),
        .jetstream_id = main->jetstream_id,
        .nonce = greeting->nonce,
    };
}

void greeting_send(Greeting *greeting, const char *verb, const Hello *hello) {
    Buf line = {0};
    hello_write(&line, verb, hello);
    conn_append(&greeting->conn, buf_slice(&line));
    buf_done(&line);
}

static uint64_t tls_timeout_ns(const TlsOptions *tls) {
    return tls->context ? (uint64_t)(tls->timeout_s * NS_PER_S) : 0;
}

void greeting_accept(Cluster *main, LinkKind kind, int fd) {
    const ClusterOptions *options = cluster_options_of(main->main, kind);
    uint64_t timeout_ns = options->auth_timeout_s > 0
                              ? (uint64_t)(options->auth_timeout_s * NS_PER_S)
                              : CLUSTER_AUTH_TIMEOUT_NS;
    ConnCodec *codec = options->tls.context ? tls_codec_accept(options->tls.context, false) : NULL;
    Greeting *greeting =
        greeting_new(main, kind, fd, codec, timeout_ns + tls_timeout_ns(&options->tls));
    char ip[IP_TEXT_BYTES] = "0.0.0.0";
    if (!greeting)
        return;
    (void)(conn_peer(&greeting->conn, ip, &greeting->port) == OK);
    greeting->ip = arena_copy(greeting->arena, slice_of_text(ip));
    greeting->phase = AWAITS_CONNECT;
    if (main->main->greetings.len > CLUSTER_GREETINGS_MAX) {
        greeting_refuse(greeting, "too many connections at once");
        return;
    }
    Hello hello = greeting_own_hello(greeting);
    hello.auth_required = greeting_has_secret(greeting);
    if (conf_password_kind(options->password) == PASSWORD_BCRYPT)
        hello.salt = slice_first(options->password, SALT_LEN);
    greeting_send(greeting, "INFO", &hello);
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

Status greeting_dial(Cluster *main, const DialPurpose *purpose) {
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
    Greeting *greeting = greeting_new(main, kind, fd, codec, timeout_ns);
    if (!greeting)
        return ERR_IO;
    dial_address_text(&purpose->address, ip);
    greeting->ip = arena_copy(greeting->arena, slice_of_text(ip));
    greeting->port = purpose->url.port;
    greeting->phase = AWAITS_INFO;
    greeting->purpose = *purpose;
    greeting->purpose.cluster = arena_copy(greeting->arena, purpose->cluster);
    greeting->purpose.url.host = arena_copy(greeting->arena, purpose->url.host);
    greeting->purpose.url.user = arena_copy(greeting->arena, purpose->url.user);
    greeting->purpose.url.password = arena_copy(greeting->arena, purpose->url.password);
    return OK;
}

/* The wanted server's certificate need not name the server that carries the tunnel. It may have any
 * host under which it could have been dialled. */
static ConnCodec *connect_in_tunnel(const Greeting *greeting, const DialTarget *target) {
    const NewsMember *wanted =
        gateway_find_server(greeting->cluster->main, greeting->purpose.cluster, greeting->wanted);
    ConnCodec *codec = connect_by_tls(target, &greeting->purpose.url);
    ClusterUrl url;

    for (size_t i = 0; i < target->url_count; i++)
        tls_codec_allow_host(codec, target->urls[i].host);
    if (wanted && dial_parse_address(wanted->gateway_address, &url.host, &url.port))
        tls_codec_allow_host(codec, url.host);
    return codec;
}

void greeting_enter_tunnel(Greeting *greeting, Slice early) {
    Worker *home = greeting->cluster->home;
    const DialTarget target = target_of(greeting->cluster->main, greeting->purpose.cluster);

    if ((target.tls->context != NULL) != (greeting->conn.codec != NULL)) {
        greeting_fail(greeting, "a reload has changed the tls block");
        return;
    }
    greeting->path = PATH_IN_TUNNEL;
    greeting->phase = AWAITS_INFO;
    greeting->hello = (Hello){0};
    greeting->nonce = make_nonce(greeting->arena);
    timer_set(home, &greeting->timer,
              home->now_ns + hello_timeout_ns(greeting_options(greeting)) +
                  tls_timeout_ns(target.tls));
    if (target.tls->context)
        conn_push_codec(&greeting->conn, connect_in_tunnel(greeting, &target), early);
}

static void tell_of_failed_tunnel(const Greeting *greeting, const char *reason) {
    Buf text = {0};
    buf_printf(&text, "through \"%.*s\" at %.*s:%u: %s", SLICE_ARG(greeting->via),
               SLICE_ARG(greeting->purpose.url.host), greeting->purpose.url.port, reason);
    missing_links_on_failure(greeting->cluster->main->missing, greeting->wanted, buf_text(&text));
    buf_done(&text);
}

/* Reports the outcome to the route or member that has dialled. reason NULL: no fault. */
static void tell_purpose(Greeting *greeting, const char *reason) {
    Cluster *main = greeting->cluster;
    if (greeting_is_for_lane(greeting))
        member_on_link_end(main, greeting->purpose.session, greeting->purpose.lane, false, reason);
    else if (greeting_is_dialled(greeting) && greeting->path == PATH_DIRECT)
        route_on_greeted(main, greeting->purpose.route, greeting->hello.server_id, reason);
    if (greeting->path != PATH_DIRECT && reason)
        tell_of_failed_tunnel(greeting, reason);
}

static void end(Greeting *greeting, const char *reason) {
    if (greeting->phase == ENDED)
        return;
    greeting->phase = ENDED;
    timer_cancel(greeting->cluster->home, &greeting->timer);
    tell_purpose(greeting, reason);
}

void greeting_refuse(Greeting *greeting, const char *error) {
    Buf line = {0};
    buf_printf(&line, "-ERR '%s'\r\n", error);
    conn_append(&greeting->conn, buf_slice(&line));
    buf_done(&line);
    end(greeting, error);
    conn_close_after_flush(&greeting->conn);
}

void greeting_fail(Greeting *greeting, const char *reason) {
    end(greeting, reason);
    conn_close(&greeting->conn, CONN_END_OURS);
}

void greeting_leave(Greeting *greeting) {
    end(greeting, NULL);
    conn_close_after_flush(&greeting->conn);
}

static void on_handshake(Conn *conn, const char *why) {
    Greeting *greeting = greeting_of(conn);
    Buf reason = {0};
    if (why == NULL)
        return;
    buf_printf(&reason, "TLS %s handshake error: %s", WORDS[greeting->kind].lower, why);
    if (!greeting_is_dialled(greeting)) /* else the route tells of it */
        GREETING_LOG(greeting, LOG_ERROR, "%s", buf_text(&reason));
    end(greeting, buf_text(&reason));
    buf_done(&reason);
}

static void on_closed(Conn *conn, ConnEnd conn_end) {
    Greeting *greeting = greeting_of(conn);
    ClusterMain *main = greeting->cluster->main;
    char why[128];
    if (greeting->phase != ENDED) {
        const char *reason = conn->error ? cluster_os_error(conn->error, why)
                                         : "the other side has closed the connection";
        if (greeting->phase == AWAITS_CONNECT)
            GREETING_LOG(greeting, LOG_DEBUG_LEVEL, "%s connection closed: %s",
                         WORDS[greeting->kind].connection, reason);
        end(greeting, reason);
    }
    for (size_t i = 0; i < main->greetings.len; i++)
        if (main->greetings.at[i] == greeting) {
            vec_remove_unordered(&main->greetings, i);
            break;
        }
    free_greeting(greeting);
}

static void on_timer(Timer *timer) {
    Greeting *greeting = CONTAINER_OF(timer, Greeting, timer);
    if (greeting->conn.codec && greeting->conn.codec->is_opening && greeting->path == PATH_DIRECT) {
        on_handshake(&greeting->conn,
                     greeting->kind == LINK_GATEWAY
                         ? "timeout: each gateway needs a tls block, or none"
                         : "timeout: each server of a cluster needs a tls block, or none");
        conn_close(&greeting->conn, CONN_END_OURS);
        return;
    }
    if (greeting->phase == AWAITS_CONNECT) {
        GREETING_LOG(greeting, LOG_ERROR, "authentication timeout");
        greeting_refuse(greeting, "Authentication Timeout");
        return;
    }
    end(greeting, greeting->phase == AWAITS_INFO ? "i/o timeout" : "no answer to our CONNECT");
    conn_close(&greeting->conn, CONN_END_OURS);
}

void greetings_close(Cluster *main) {
    for (size_t i = 0; i < main->main->greetings.len; i++) {
        Greeting *greeting = main->main->greetings.at[i];
        end(greeting, NULL);
        conn_close(&greeting->conn, CONN_END_OURS);
    }
}

void greetings_free(Cluster *main) {
    for (size_t i = 0; i < main->main->greetings.len; i++) {
        Greeting *greeting = main->main->greetings.at[i];
        timer_cancel(main->home, &greeting->timer);
        conn_done(&greeting->conn);
        free_greeting(greeting);
    }
    vec_done(&main->main->greetings);
}

/* ---- who may join ---- */

/* On a gateway with verify_and_map, a user without a password only says which certificate joins.
 * Clusters have different ones, so the peer need not name it. */
bool greeting_has_secret(const Greeting *greeting) {
    const ClusterOptions *options = greeting_options(greeting);
    return options->password.len ||
           (options->user.len && !(greeting->kind == LINK_GATEWAY && options->tls.map));
}

static bool has_host_among(const Greeting *greeting, const ClusterUrl *urls, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (tls_peer_has_host(greeting->conn.codec, urls[i].host))
            return true;
    return false;
}

static bool has_configured_host(const Greeting *greeting) {
    const ClusterMain *main = greeting->cluster->main;
    if (greeting->kind == LINK_ROUTE)
        return has_host_among(greeting, main->options.routes, main->options.route_count);
    for (size_t i = 0; i < main->gateway.remote_count; i++)
        if (has_host_among(greeting, main->gateway.remotes[i].urls,
                           main->gateway.remotes[i].url_count))
            return true;
    return false;
}

bool greeting_is_certificate_known(Greeting *greeting) {
    const ClusterOptions *options = greeting_options(greeting);
    TlsNames names = {0};
    bool is_known = options->tls.checks_urls ? has_configured_host(greeting) : !options->tls.map;
    if (options->tls.map && options->user.len)
        (void)tls_peer_names(greeting->conn.codec, greeting->arena, &names);
    for (size_t i = 0; i < names.name_count; i++)
        is_known = is_known || slice_equal(names.names[i], options->user);
    for (size_t i = 0; i < names.subject_text_count; i++)
        is_known = is_known || slice_equal(names.subject_texts[i], options->user);
    return is_known;
}

bool greeting_is_impostor(const Greeting *greeting) {
    const Member *member = member_by_id(greeting->cluster->main, greeting->hello.server_id);
    return member && !(slice_equal(member->name, greeting->hello.server_name) &&
                       slice_equal(member->cluster, greeting_peer_cluster(greeting)));
}

bool greeting_is_name_taken(const Greeting *greeting, Buf *out_reason) {
    const Cluster *cluster = greeting->cluster;
    const Hello *hello = &greeting->hello;
    Member *other = member_by_name(cluster->main, hello->server_name);
    bool is_taken = other && !slice_equal(other->id, hello->server_id) &&
                    !(greeting->kind == LINK_ROUTE && other->cluster.len);
    if (is_taken)
        member_doubt(other);
    if (!is_taken && !slice_equal(hello->server_name, cluster->facts->server_name))
        return false;
    buf_printf(out_reason, DUPLICATE_NAME_ERROR ": \"%.*s\"", SLICE_ARG(hello->server_name));
    return true;
}

bool greeting_is_under_way(const ClusterMain *main, Slice id) {
    for (size_t i = 0; i < main->greetings.len; i++) {
        const Greeting *other = main->greetings.at[i];
        if ((other->phase == AWAITS_ANSWER || other->phase == AWAITS_HASH) &&
            !greeting_is_for_lane(other) && other->path != PATH_ASKS_FOR_TUNNEL &&
            slice_equal(other->hello.server_id, id))
            return true;
    }
    return false;
}

bool greetings_are_running(const ClusterMain *main) {
    for (size_t i = 0; i < main->greetings.len; i++) {
        const Greeting *greeting = main->greetings.at[i];
        if (greeting->phase != ENDED &&
            (greeting->phase != AWAITS_INFO || greeting_is_for_lane(greeting)))
            return true;
    }
    return false;
}

/* ---- both have agreed ---- */

static void setup_arrives(Worker *here, Mail *mail) {
    link_open(here->cluster, CONTAINER_OF(mail, LinkSetup, mail));
}

static void turn_down(Greeting *greeting, const char *why) {
    if (greeting_is_dialled(greeting)) {
        greeting_fail(greeting, why);
        return;
    }
    GREETING_LOG(greeting, LOG_ERROR, "%s", why);
    greeting_refuse(greeting, why);
}

void greeting_open_tunnel(Greeting *greeting, Slice reply) {
    ConnCodec *codec;
    if (!tls_peer_is_pinned(greeting->conn.codec, greeting_options(greeting)->tls.context)) {
        turn_down(greeting, TLS_NOT_PINNED);
        return;
    }
    end(greeting, NULL);
    const int fd = conn_detach(&greeting->conn, &codec);
    tunnel_open(greeting->cluster, greeting->id, fd, codec, greeting->hello.tunnel_to, reply);
}

void greeting_move_on(Greeting *greeting, unsigned lane, Slice reply, Slice early) {
    Cluster *cluster = greeting->cluster;
    const ClusterOptions *options = greeting_options(greeting);
    const DialPurpose *purpose = greeting_is_dialled(greeting) ? &greeting->purpose : NULL;
    Arena *arena = greeting->arena;
    LinkSetup *setup = arena_zalloc(arena, sizeof *setup);
    *setup = (LinkSetup){
        .mail.arrive = setup_arrives,
        .arena = arena,
        .codec = greeting->conn.codec,
        .id = greeting->id,
        .lane = lane,
        .peer_id = greeting->hello.server_id,
        .peer_name = greeting->hello.server_name,
        .peer_cluster = greeting_peer_cluster(greeting),
        .peer_jetstream_id = greeting->hello.jetstream_id,
        .via = purpose ? greeting->via : greeting->hello.via,
        .ip = greeting->ip,
        .port = greeting->port,
        .takes_slow_receivers = greeting->hello.slow_receivers,
        .takes_authors = greeting->hello.authors,
        .offered = greeting->compression,
        .is_dialled = purpose != NULL,
        .ping_interval_ns = ping_interval_ns(options),
        .retries_writes = options->retries_writes,
        .write_deadline_ns =
            options->write_deadline_ns > 0 ? (uint64_t)options->write_deadline_ns : 0,
        .ping_max = ping_max(options),
        .greeting = arena_copy(arena, reply),
        .early = arena_copy(arena, early),
    };
    if (!tls_peer_is_pinned(greeting->conn.codec, options->tls.context)) {
        turn_down(greeting, TLS_NOT_PINNED);
        return;
    }
    if (!link_compression_agree(setup, greeting->hello.compression)) {
        turn_down(greeting, "unknown mode of compression: update the older server");
        return;
    }
    Member *member = lane == LANE_CONTROL
                         ? member_new(cluster, setup, purpose ? &purpose->url : NULL,
                                      purpose ? &purpose->address : NULL)
                         : member_by_id(cluster->main, greeting->hello.server_id);
    if (!member) {
        turn_down(greeting, "too many servers");
        return;
    }
    if (lane != LANE_CONTROL && !member->may_have_lanes) {
        (purpose ? greeting_fail : greeting_refuse)(greeting, LANE_OTHER_JETSTREAM);
        return;
    }
    setup->session = member->session;
    setup->index = member->index;
    timer_cancel(cluster->home, &greeting->timer);
    if (purpose && lane == LANE_CONTROL && greeting->path == PATH_DIRECT)
        route_on_greeted(cluster, purpose->route, setup->peer_id, NULL);
    greeting->phase = ENDED;
    greeting->arena = NULL;
    setup->fd = conn_detach(&greeting->conn, &setup->codec);
    member_take_link(member, setup);
}

/* ---- input ---- */

/* Whether the other side speaks a binary protocol: TLS, HTTP/2, or other frames. */
static bool is_binary(Slice data) {
    return data.len > 0 && (unsigned char)data.ptr[0] < ' ';
}

/* The peer dials again each second, so the log gets one line a minute. */
static void refuse_tls(Greeting *greeting) {
    ClusterMain *main = greeting->cluster->main;
    uint64_t now_ns = greeting->cluster->home->now_ns;
    bool is_due = now_ns >= main->tls_warning_ns;

    if (is_due)
        main->tls_warning_ns = now_ns + TLS_WARNING_NS;
    GREETING_LOG(greeting, is_due ? LOG_ERROR : LOG_DEBUG_LEVEL,
                 "%s refused: the peer speaks TLS; this %s block has none. Give every server of "
                 "the %s a tls block, or none",
                 WORDS[greeting->kind].link, WORDS[greeting->kind].block,
                 WORDS[greeting->kind].whole);
    greeting_refuse(greeting, WORDS[greeting->kind].wrong_protocol);
}

static void on_line(Greeting *greeting, Slice line, Slice rest) {
    static const Slice error = LIT("-ERR "), info = LIT("INFO "), connect = LIT("CONNECT ");
    if (slice_starts_with(line, connect) && greeting->phase == AWAITS_CONNECT) {
        greeting_on_connect(greeting, slice_from_at(line, connect.len), rest);
    } else if (slice_starts_with(line, info) && greeting->phase != AWAITS_CONNECT) {
        greeting_on_info(greeting, slice_from_at(line, info.len), rest);
    } else if (slice_starts_with(line, error)) {
        Buf reason = {0};
        buf_printf(&reason, "%s Error %.*s", WORDS[greeting->kind].link,
                   SLICE_ARG(slice_from_at(line, error.len)));
        if (greeting_is_dialled(greeting) && strstr(buf_text(&reason), DUPLICATE_NAME_ERROR))
            duplicate_name_on_received(greeting->cluster, greeting->hello.server_id);
        greeting_fail(greeting, buf_text(&reason));
        buf_done(&reason);
    } else if (slice_starts_with(line, info)) { /* nats-server may begin so */
        greeting_on_connect(greeting, LIT("{}"), rest);
    } else if (greeting_is_dialled(greeting)) {
        greeting_fail(greeting, greeting->kind == LINK_GATEWAY
                                    ? "something else than a gateway answers there"
                                    : "something else than a server of this cluster answers there");
    } else {
        GREETING_LOG(greeting, LOG_ERROR, "Something else than a server came to the %s port",
                     WORDS[greeting->kind].block);
        greeting_refuse(greeting, WORDS[greeting->kind].wrong_protocol);
    }
}

static size_t on_data(Conn *conn, char *data, size_t len) {
    Greeting *greeting = greeting_of(conn);
    Slice all = slice_from(data, len);
    size_t end_of_line = slice_find(all, '\n');
    if (greeting->phase == AWAITS_HASH)
        return 0;
    if (len > 0 && data[0] == TLS_HANDSHAKE_RECORD && !conn->codec &&
        greeting->phase == AWAITS_CONNECT) {
        refuse_tls(greeting);
        return len;
    }
    if (end_of_line == len && !is_binary(all) && len <= HELLO_LINE_BYTES_MAX)
        return 0;
    const bool was_asking = greeting->path == PATH_ASKS_FOR_TUNNEL;
    bool is_line = end_of_line < len && !is_binary(all);
    on_line(greeting, is_line ? slice_trim(slice_first(all, end_of_line)) : (Slice){0},
            slice_from_at(all, end_of_line + 1));
    if (was_asking && greeting->path == PATH_IN_TUNNEL && !conn->codec) {
        conn_want(conn, 1); /* the wanted server's INFO may be here already */
        return end_of_line + 1;
    }
    return len;
}
