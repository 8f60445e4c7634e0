#include "cluster/greeting.h"

#include <string.h>

#include "io/process.h"
#include "proto/base64.h"
#include "tls/tls_names.h"

enum { NONCE_BYTES = 16, TLS_HANDSHAKE_RECORD = 0x16 };
#define WRONG_PROTOCOL "this port joins servers of one cluster, and speaks their protocol only"
#define TLS_WARNING_NS ((uint64_t)60 * NS_PER_S)

static size_t on_data(Conn *conn, char *data, size_t len);
static void on_closed(Conn *conn, ConnEnd end);
static void on_handshake(Conn *conn, const char *why);
static void on_timer(Timer *timer);

static const ConnOps CONN_OPS = {on_data, NULL, on_closed, NULL, on_handshake};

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
static Greeting *greeting_new(Cluster *main, int fd, ConnCodec *codec, uint64_t timeout_ns) {
    Greeting *greeting = mem_zalloc(sizeof *greeting);
    if (conn_open(&greeting->conn, main->home, fd, &CONN_OPS) != OK) {
        conn_codec_free(codec);
        mem_free(greeting);
        return NULL;
    }
    if (codec) {
        conn_set_codec(&greeting->conn, codec);
        timeout_ns += (uint64_t)(main->main->options.tls.timeout_s * NS_PER_S);
    }
    greeting->cluster = main;
    greeting->id = main->facts->next_id(main->facts->cookie);
    greeting->compression = link_compression_of(&main->main->options);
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
        .dynamic = main->is_name_dynamic,
        .congestion = true,
        .reroutes = true,
        .withdrawals = true,
        .raft_lanes = true,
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

void greeting_accept(Cluster *main, int fd) {
    const ClusterOptions *options = &main->main->options;
    uint64_t timeout_ns = options->auth_timeout_s > 0
                              ? (uint64_t)(options->auth_timeout_s * NS_PER_S)
                              : CLUSTER_AUTH_TIMEOUT_NS;
    ConnCodec *codec = options->tls.context ? tls_codec_accept(options->tls.context, false) : NULL;
    Greeting *greeting = greeting_new(main, fd, codec, timeout_ns);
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
    hello.auth_required = greeting_has_secret(options);
    if (conf_password_kind(options->password) == PASSWORD_BCRYPT)
        hello.salt = slice_first(options->password, SALT_LEN);
    greeting_send(greeting, "INFO", &hello);
}

static Slice tls_name_of(const ClusterOptions *options, const ClusterUrl *url) {
    for (size_t i = 0; tls_host_is_address(url->host) && i < options->route_count; i++)
        if (!tls_host_is_address(options->routes[i].host))
            return options->routes[i].host;
    return url->host;
}

/* Members gossip IP addresses. The certificate there has that address, or the name of any route. */
static ConnCodec *connect_by_tls(const ClusterOptions *options, const ClusterUrl *url) {
    ConnCodec *codec = tls_codec_connect(options->tls.context, tls_name_of(options, url));
    if (!tls_host_is_address(url->host))
        return codec;
    tls_codec_allow_host(codec, url->host);
    for (size_t i = 0; i < options->route_count; i++)
        if (!tls_host_is_address(options->routes[i].host))
            tls_codec_allow_host(codec, options->routes[i].host);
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
    const ClusterOptions *options = &main->main->options;
    ConnCodec *codec = options->tls.context ? connect_by_tls(options, &purpose->url) : NULL;
    Greeting *greeting = greeting_new(main, fd, codec, hello_timeout_ns(options));
    if (!greeting)
        return ERR_IO;
    dial_address_text(&purpose->address, ip);
    greeting->ip = arena_copy(greeting->arena, slice_of_text(ip));
    greeting->port = purpose->url.port;
    greeting->phase = AWAITS_INFO;
    greeting->purpose = *purpose;
    greeting->purpose.url.host = arena_copy(greeting->arena, purpose->url.host);
    greeting->purpose.url.user = arena_copy(greeting->arena, purpose->url.user);
    greeting->purpose.url.password = arena_copy(greeting->arena, purpose->url.password);
    return OK;
}

/* Reports the outcome to the route or member that has dialled. reason NULL: no fault. */
static void tell_purpose(Greeting *greeting, const char *reason) {
    Cluster *main = greeting->cluster;
    if (greeting_is_for_lane(greeting))
        member_on_link_end(main, greeting->purpose.session, greeting->purpose.lane, false, reason);
    else if (greeting_is_dialled(greeting))
        route_on_greeted(main, greeting->purpose.route, greeting->hello.server_id, reason);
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
    buf_printf(&reason, "TLS route handshake error: %s", why);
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
            GREETING_LOG(greeting, LOG_DEBUG_LEVEL, "Router connection closed: %s", reason);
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
    if (greeting->conn.codec && greeting->conn.codec->is_opening) {
        on_handshake(&greeting->conn,
                     "timeout: each server of a cluster needs a tls block, or none");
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

bool greeting_is_name_taken(const Greeting *greeting, Buf *out_reason) {
    const Cluster *cluster = greeting->cluster;
    const Hello *hello = &greeting->hello;
    Member *other = member_by_name(cluster->main, hello->server_name);
    bool is_taken = other && !slice_equal(other->id, hello->server_id);
    if (is_taken)
        member_doubt(other);
    if (!is_taken && !slice_equal(hello->server_name, cluster->facts->server_name))
        return false;
    buf_printf(out_reason, "Remote server has a duplicate name: \"%.*s\"",
               SLICE_ARG(hello->server_name));
    return true;
}

bool greeting_is_under_way(const ClusterMain *main, Slice id) {
    for (size_t i = 0; i < main->greetings.len; i++) {
        const Greeting *other = main->greetings.at[i];
        if ((other->phase == AWAITS_ANSWER || other->phase == AWAITS_HASH) &&
            !greeting_is_for_lane(other) && slice_equal(other->hello.server_id, id))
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

void greeting_move_on(Greeting *greeting, unsigned lane, Slice reply, Slice early) {
    Cluster *cluster = greeting->cluster;
    const ClusterOptions *options = &cluster->main->options;
    const DialPurpose *purpose = greeting_is_dialled(greeting) ? &greeting->purpose : NULL;
    Arena *arena = greeting->arena;
    LinkSetup *setup = arena_zalloc(arena, sizeof *setup);
    *setup = (LinkSetup){
        .mail.arrive = setup_arrives,
        .arena = arena,
        .id = greeting->id,
        .lane = lane,
        .peer_id = greeting->hello.server_id,
        .peer_name = greeting->hello.server_name,
        .peer_jetstream_id = greeting->hello.jetstream_id,
        .ip = greeting->ip,
        .port = greeting->port,
        .takes_congestion = greeting->hello.congestion,
        .takes_reroutes = greeting->hello.reroutes,
        .takes_withdrawals = greeting->hello.withdrawals,
        .takes_raft_lanes = greeting->hello.raft_lanes,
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
    if (purpose && lane == LANE_CONTROL)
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
                 "Route refused: the peer speaks TLS; this cluster block has none. Give every "
                 "server of the cluster a tls block, or none");
    greeting_refuse(greeting, WRONG_PROTOCOL);
}

static void on_line(Greeting *greeting, Slice line, Slice rest) {
    static const Slice error = LIT("-ERR "), info = LIT("INFO "), connect = LIT("CONNECT ");
    if (slice_starts_with(line, connect) && greeting->phase == AWAITS_CONNECT) {
        greeting_on_connect(greeting, slice_from_at(line, connect.len), rest);
    } else if (slice_starts_with(line, info) && greeting->phase != AWAITS_CONNECT) {
        greeting_on_info(greeting, slice_from_at(line, info.len), rest);
    } else if (slice_starts_with(line, error)) {
        Buf reason = {0};
        buf_printf(&reason, "Route Error %.*s", SLICE_ARG(slice_from_at(line, error.len)));
        greeting_fail(greeting, buf_text(&reason));
        buf_done(&reason);
    } else if (slice_starts_with(line, info)) { /* nats-server may begin so */
        greeting_on_connect(greeting, LIT("{}"), rest);
    } else if (greeting_is_dialled(greeting)) {
        greeting_fail(greeting, "something else than a server of this cluster answers there");
    } else {
        GREETING_LOG(greeting, LOG_ERROR, "Something else than a server came to the cluster port");
        greeting_refuse(greeting, WRONG_PROTOCOL);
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
    bool is_line = end_of_line < len && !is_binary(all);
    on_line(greeting, is_line ? slice_trim(slice_first(all, end_of_line)) : (Slice){0},
            slice_from_at(all, end_of_line + 1));
    return len;
}
