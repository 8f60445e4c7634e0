/* LeafConn: a leafnode connection on its home, from its opening to its end. */
#include <stdarg.h>

#include "leafnode/leaf_private.h"
#include "proto/json.h"

static void on_drained(Conn *conn);
static void on_closed(Conn *conn, ConnEnd end);
static void on_hung_up(Conn *conn);
static void on_output_dropped(Conn *conn);
static void on_timer(Timer *timer);

static const ConnOps CONN_OPS = {leaf_on_data, on_drained,        on_closed,
                                 on_hung_up,   leaf_on_handshake, on_output_dropped};

static LeafConn *leaf_of(Conn *conn) {
    return CONTAINER_OF(conn, LeafConn, conn);
}

void leaf_log_as(LogLevel level, const Conn *conn, const char *ip, uint16_t port, uint64_t id,
                 const char *format, ...) {
    const char *origin = conn->codec ? conn->codec->forwarded_for : NULL;
    Buf line = {0};
    va_list args;
    if (origin)
        buf_printf(&line, strchr(origin, ':') ? "[%s]/" : "%s/", origin);
    buf_printf(&line, strchr(ip, ':') ? "[%s]:%u - lid:%llu - " : "%s:%u - lid:%llu - ", ip, port,
               (unsigned long long)id);
    va_start(args, format);
    buf_vprintf(&line, format, args);
    va_end(args);
    log_event(level, buf_text(&line), "%s", "");
    buf_done(&line);
}

void leaf_log(const LeafConn *leaf, LogLevel level, const char *format, ...) {
    Buf text = {0};
    va_list args;
    va_start(args, format);
    buf_vprintf(&text, format, args);
    va_end(args);
    leaf_log_as(level, &leaf->conn, leaf->ip, leaf->peer_port, leaf->id, "%s", buf_text(&text));
    buf_done(&text);
}

LeafConn *leaf_new(Leafnodes *leafnodes, uint64_t id, size_t account) {
    const LeafFacts *facts = leafnodes->facts;
    LeafConn *leaf = mem_zalloc(sizeof *leaf);
    leaf->port = (Port){.ops = &LEAF_PORT_OPS, .home = leafnodes->home, .id = id, .no_echo = true};
    leaf->leafnodes = leafnodes;
    leaf->id = id;
    leaf->start_ns = clock_wall_ns();
    leaf->account = leafnodes->accounts[account];
    leaf->user_limits = leaf_user_limits(NULL);
    leaf->has_headers = !facts->no_header_support;
    timer_init(&leaf->timer, on_timer);
    timer_init(&leaf->marker_timer, leaf_on_marker_timer);
    return leaf;
}

bool leaf_open_conn(LeafConn *leaf, int fd, ConnCodec *codec, uint64_t write_deadline_ns,
                    bool retries_writes) {
    const LeafFacts *facts = leaf->leafnodes->facts;
    if (conn_open(&leaf->conn, leaf->leafnodes->home, fd, &CONN_OPS) != OK) {
        conn_codec_free(codec);
        arena_free(leaf->arena);
        leaf_rules_free(&leaf->rules);
        mem_free(leaf);
        return false;
    }
    if (codec)
        conn_set_codec(&leaf->conn, codec);
    for (; codec; codec = codec->under)
        codec->message_max = LEAF_INFLATED_BYTES_MAX;
    leaf->conn.shares_memory = true;
    leaf->conn.pending_max = facts->max_pending;
    leaf->conn.congested_bytes = facts->max_pending / 2;
    if (facts->max_pending == 0 || leaf->conn.congested_bytes > LEAF_CONGESTED_BYTES_MAX)
        leaf->conn.congested_bytes = LEAF_CONGESTED_BYTES_MAX;
    leaf->conn.write_deadline_ns = write_deadline_ns ? write_deadline_ns : facts->write_deadline_ns;
    leaf->conn.retries_writes = retries_writes;
    if (leaf->target) { /* it is not connected yet */
        memcpy(leaf->ip, leaf->target->ip, sizeof leaf->ip);
        leaf->peer_port = leaf->target->options.urls[0].port;
    } else if (conn_peer(&leaf->conn, leaf->ip, &leaf->peer_port) != OK)
        memcpy(leaf->ip, "0.0.0.0", sizeof "0.0.0.0");
    (void)map64_put(&leaf->leafnodes->by_id, leaf->id, leaf);
    return true;
}

/* If one server connects again on behalf of the same account there, the older connection is a stale
 * one. */
static void replace_older(LeafConn *leaf) {
    LeafAccount *account = leaf->account;
    if (leaf->name.len == 0 || leaf->remote_account.len == 0)
        return;
    for (size_t i = 0; i < account->leafs.len; i++) {
        LeafConn *old = account->leafs.at[i];
        if (old->target || !slice_equal(old->name, leaf->name) ||
            !slice_equal(old->cluster, leaf->cluster) ||
            !slice_equal(old->remote_account, leaf->remote_account))
            continue;
        LEAF_LOG(leaf, LOG_WARN, "Replacing connection from same server");
        leaf_close(old, "Duplicate Remote LeafNode Connection",
                   "Duplicate Remote LeafNode Connection");
        return;
    }
}

void leaf_open_admitted(Leafnodes *leafnodes, LeafAdmission *admission) {
    LeafConn *leaf = leaf_new(leafnodes, admission->id, admission->account);
    Slice info = admission->info, early = admission->early;
    leaf->arena = admission->arena; /* holds admission's texts */
    leaf->rules = admission->rules;
    leaf->port.denials = leaf->rules.denials;
    leaf->name = admission->name;
    leaf->cluster = admission->cluster;
    leaf->domain = admission->domain;
    leaf->remote_account = admission->remote_account;
    leaf->user = admission->user;
    leaf->user_limits = admission->user_limits;
    leaf->version = admission->version;
    leaf->proxy = admission->proxy;
    leaf->compression = admission->compression;
    leaf->start_ns = admission->start_ns;
    leaf_set_spoke(leaf, admission->is_spoke);
    leaf->is_isolated = admission->is_isolated;
    leaf->is_websocket = admission->is_websocket;
    leaf->has_headers = admission->has_headers;
    leaf->extensions = admission->extensions;
    leaf->has_traces = admission->has_traces;
    uint64_t id = leaf->id;
    bool is_open = leaf_open_conn(leaf, admission->fd, admission->codec,
                                  admission->write_deadline_ns, admission->retries_writes);
    mem_free(admission);
    if (!is_open) {
        leaf_guests_tell_end(leafnodes, id);
        return;
    }
    replace_older(leaf);
    if (!leaf_account_admit(leaf))
        return;
    conn_append(&leaf->conn, info);
    leaf_begin(leaf);
    leaf_take_early(leaf, early);
}

/* nats-server makes one JetStream of two that share their domain and the system account. */
static bool would_extend_jetstream(const LeafConn *leaf) {
    const LeafFacts *facts = leaf->leafnodes->facts;
    return facts->has_jetstream && (leaf->has_jetstream || leaf->domain.len > 0) &&
           slice_equal(facts->domain, leaf->domain) &&
           account_index(leaf->account->account) == facts->system_account;
}

void leaf_begin(LeafConn *leaf) {
    Leafnodes *leafnodes = leaf->leafnodes;
    leaf->phase = LEAF_OPENED;
    leaf->sent_after_ns = clock_mono_ns(); /* the other side knows of no interest yet */
    leaf_adapt_compression(leaf);
    LEAF_LOG(leaf, LOG_INFO_LEVEL, "Leafnode connection created for account: %.*s %.*s",
             SLICE_ARG(account_name(leaf->account->account)), SLICE_ARG(leaf->name));
    leaf_account_add(leaf->account, leaf);
    if (!slice_equal(leafnodes->facts->domain, leaf->domain))
        LEAF_LOG(leaf, LOG_INFO_LEVEL, "JetStream using domains: local \"%.*s\", remote \"%.*s\"",
                 SLICE_ARG(leafnodes->facts->domain), SLICE_ARG(leaf->domain));
    if (would_extend_jetstream(leaf))
        LEAF_LOG(leaf, LOG_WARN,
                 "JetStream is not extended over leafnodes: each side keeps its own streams. Give "
                 "them different domains to reach those of the other");
    leaf_tell_marker(leaf);
    leaf_tell_all(leaf);
    leaf_start_pings(leaf);
    if (leaf->target)
        leaf_remotes_tell_begin(leafnodes, leaf->target->remote);
    if (leafnodes->events.on_connect) {
        LeafInfo info;
        leaf_info(leaf, &info);
        leafnodes->events.on_connect(leafnodes->events.cookie, leafnodes->home, &info);
    }
}

/* The end as far as others can see. */
static void end(LeafConn *leaf, const char *reason) {
    Leafnodes *leafnodes = leaf->leafnodes;
    LeafStats *ended = &leaf->account->ended;
    const LeafPhase was = leaf->phase;
    leaf->phase = LEAF_CLOSING;
    leaf->reason = reason;
    timer_cancel(leafnodes->home, &leaf->timer);
    timer_cancel(leafnodes->home, &leaf->marker_timer);
    bus_cancel_wait(&leaf->stream_wait);
    leaf_stop_telling(leaf);
    leaf_forget_ways(leaf);
    leaf_remove_subs(leaf);
    leaf_account_remove(leaf->account, leaf);
    bus_port_drained(&leaf->port);
    if (was != LEAF_AWAITS_INFO && leafnodes->events.on_disconnect) {
        LeafInfo info;
        leaf_info(leaf, &info);
        leafnodes->events.on_disconnect(leafnodes->events.cookie, leafnodes->home, &info, reason);
    }
    ended->in_msgs += leaf->in_msgs;
    ended->in_bytes += leaf->in_bytes;
    ended->out_msgs += leaf->out_msgs;
    ended->out_bytes += leaf->out_bytes;
    leaf->in_msgs = leaf->in_bytes = leaf->out_msgs = leaf->out_bytes = 0;
    if (leaf->target && was == LEAF_AWAITS_INFO)
        LEAF_LOG(leaf, LOG_ERROR,
                 "Error trying to connect as leafnode to remote server \"%.*s:%u\": %s",
                 SLICE_ARG(leaf->target->options.urls[0].host), leaf->peer_port, reason);
    else
        LEAF_LOG(leaf, LOG_INFO_LEVEL, "Leafnode connection closed: %s - Remote: %.*s", reason,
                 SLICE_ARG(leaf->name));
}

void leaf_close(LeafConn *leaf, const char *reason, const char *error) {
    if (leaf->phase == LEAF_CLOSING)
        return;
    if (error)
        leaf_send_error(leaf, "%s", error);
    end(leaf, reason);
    conn_close_after_flush(&leaf->conn);
}

void leaf_free(LeafConn *leaf) {
    vec_done(&leaf->pings);
    leaf_rules_free(&leaf->rules);
    if (leaf->target)
        leaf_target_free(leaf->target);
    arena_free(leaf->arena);
    mem_free(leaf);
}

void leaf_discard(LeafConn *leaf) {
    timer_cancel(leaf->leafnodes->home, &leaf->timer);
    timer_cancel(leaf->leafnodes->home, &leaf->marker_timer);
    bus_cancel_wait(&leaf->stream_wait);
    leaf_stop_telling(leaf);
    leaf_forget_ways(leaf);
    conn_done(&leaf->conn);
    map_done_with_values(&leaf->subs); /* the bus frees its own */
    map_done(&leaf->barred);
    leaf_free(leaf);
}

static void on_closed(Conn *conn, ConnEnd conn_end) {
    LeafConn *leaf = leaf_of(conn);
    Leafnodes *leafnodes = leaf->leafnodes;
    if (leaf->phase != LEAF_CLOSING) {
        if (conn_end == CONN_END_PENDING_BYTES || conn_end == CONN_END_WRITE_DEADLINE) {
            leafnodes->slow_consumers++;
            LEAF_LOG(leaf, LOG_INFO_LEVEL, "Slow Consumer Detected: %zu bytes pending",
                     conn->pending_bytes);
        }
        end(leaf, conn_end_text(conn_end, leaf->reason));
    }
    if (leaf->target)
        leaf_remotes_tell_end(leafnodes, leaf->target->remote, leaf->reconnect_delay_ns,
                              leaf->reach);
    else
        leaf_guests_tell_end(leafnodes, leaf->id);
    (void)map64_remove(&leafnodes->by_id, leaf->id);
    leaf_free_when_left(leaf);
}

static void on_drained(Conn *conn) {
    bus_port_drained(&leaf_of(conn)->port);
}

/* With this, the connection outlasts a reset until its paused input has been read. */
static void on_hung_up(Conn *conn) {
}

static void on_output_dropped(Conn *conn) {
    leaf_remove_some_subs(leaf_of(conn));
}

void leaf_send_error(LeafConn *leaf, const char *format, ...) {
    Buf line = {0};
    va_list args;
    buf_append_lit(&line, "-ERR '");
    va_start(args, format);
    buf_vprintf(&line, format, args);
    va_end(args);
    buf_append_lit(&line, "'\r\n");
    conn_append(&leaf->conn, buf_slice(&line));
    buf_done(&line);
}

void leaf_send_violation(LeafConn *leaf, const char *verb, Slice subject) {
    Buf quoted = {0};
    json_go_quote(&quoted, subject);
    leaf_send_error(leaf, "Permissions Violation for %s to %s", verb, buf_text(&quoted));
    buf_done(&quoted);
}

/* Our own interest came back to us: messages would go round for ever. */
void leaf_handle_loop(LeafConn *leaf, bool tells) {
    Slice account = account_name(leaf->account->account);
    const char *delay = leaf->target ? "30s" : "0s";
    leaf->reconnect_delay_ns = LEAF_LONG_DELAY_NS;
    if (tells)
        leaf_send_error(
            leaf,
            "Loop detected for leafnode account=\"%.*s\". Delaying attempt to reconnect for %s",
            SLICE_ARG(account), delay);
    LEAF_LOG(leaf, LOG_ERROR,
             "Loop detected for leafnode account=\"%.*s\". Delaying attempt to reconnect for %s",
             SLICE_ARG(account), delay);
    leaf_close(leaf, "Protocol Violation", NULL);
}

static void on_timer(Timer *timer) {
    LeafConn *leaf = CONTAINER_OF(timer, LeafConn, timer);
    if (leaf->phase == LEAF_OPENED)
        leaf_on_ping_interval(leaf);
    else
        leaf_on_greeting_timeout(leaf);
}
