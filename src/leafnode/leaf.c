/* LeafConn: a leafnode connection on its home. */
#include <stdarg.h>

#include "leafnode/leaf_private.h"

static size_t on_data(Conn *conn, char *data, size_t len);
static size_t read_ops(LeafConn *leaf, char *data, size_t len, bool may_pause);
static void on_drained(Conn *conn);
static void on_closed(Conn *conn, ConnEnd end);
static void on_timer(Timer *timer);

static const ConnOps CONN_OPS = {on_data, on_drained, on_closed, NULL, leaf_on_handshake};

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

static LeafConn *leaf_new(Leafnodes *leafnodes, uint64_t id, size_t account) {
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
    return leaf;
}

/* False: there is no connection, leaf is gone. */
static bool open_conn(LeafConn *leaf, int fd, ConnCodec *codec, uint64_t write_deadline_ns,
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

/* The bytes that came with the CONNECT: what is complete now, the rest with what follows. */
static void take_early(LeafConn *leaf, Slice early) {
    if (early.len == 0)
        return;
    char *bytes = mem_copy(early.ptr, early.len);
    size_t used = read_ops(leaf, bytes, early.len, false);
    if (used < early.len)
        buf_append_bytes(&leaf->conn.kept, bytes + used, early.len - used);
    mem_free(bytes);
}

/* The same server, on behalf of the same account there: the older connection is a stale one. */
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
    leaf->has_headers = admission->has_headers;
    leaf->has_traces = admission->has_traces;
    uint64_t id = leaf->id;
    bool is_open = open_conn(leaf, admission->fd, admission->codec, admission->write_deadline_ns,
                             admission->retries_writes);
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
    take_early(leaf, early);
}

/* What comes before the first INFO, from the socket up: tunnel, TLS, WebSocket. NULL: none. */
static ConnCodec *first_codec(const LeafTarget *target) {
    const TlsOptions *tls = &target->options.tls;
    const LeafUrl *url = &target->options.urls[0], *hop = leaf_target_first_hop(target);
    ConnCodec *codec = hop == url ? NULL : leaf_tunnel_new(hop, url);
    bool is_first = url->is_websocket ? url->wants_tls || tls->is_set : tls->is_first;
    if (is_first && tls->context)
        codec = conn_codec_stack(tls_codec_connect(tls->context, target->tls_name, false), codec);
    return url->is_websocket ? conn_codec_stack(leaf_websocket_new(&target->options), codec)
                             : codec;
}

void leaf_open_solicited(Leafnodes *leafnodes, uint64_t id, int fd, LeafTarget *target) {
    LeafConn *leaf = leaf_new(leafnodes, id, target->options.account);
    uint64_t remote = target->remote, dial_ns = target->dial_timeout_ns;
    leaf->target = target;
    leaf->arena = arena_new_small();
    leaf_set_spoke(leaf, !target->options.is_hub);
    leaf->is_isolated = target->options.is_isolated;
    if (!open_conn(leaf, fd, first_codec(target), target->write_deadline_ns,
                   target->retries_writes)) {
        leaf_target_free(target);
        leaf_remotes_tell_end(leafnodes, remote, 0, true);
        return;
    }
    uint64_t info_ns = target->options.first_info_timeout_ns > 0
                           ? (uint64_t)target->options.first_info_timeout_ns
                           : LEAF_FIRST_INFO_NS;
    timer_set(leafnodes->home, &leaf->timer, leafnodes->home->now_ns + dial_ns + info_ns);
}

static void adapt_compression(LeafConn *leaf) {
    if (leaf_compression_is_on(leaf->compression.mode) && conn_is_open(&leaf->conn))
        leaf_s2_codec_set_level(leaf->conn.codec,
                                leaf_compression_level(&leaf->compression, leaf->rtt_ns));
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
    adapt_compression(leaf);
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
    leaf_tell_all(leaf);
    leaf_start_pings(leaf);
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
    bus_cancel_wait(&leaf->stream_wait);
    leaf_stop_telling(leaf);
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
    Slice key;
    void *sub;
    timer_cancel(leaf->leafnodes->home, &leaf->timer);
    bus_cancel_wait(&leaf->stream_wait);
    leaf_stop_telling(leaf);
    conn_done(&leaf->conn);
    for (size_t i = 0; map_next(&leaf->subs, &i, &key, &sub);)
        mem_free(sub); /* the bus frees its own */
    map_done(&leaf->subs);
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
                              !leaf->has_agreed_compression && leaf->first_info.len == 0);
    else
        leaf_guests_tell_end(leafnodes, leaf->id);
    (void)map64_remove(&leafnodes->by_id, leaf->id);
    leaf_free_when_left(leaf);
}

static void on_drained(Conn *conn) {
    bus_port_drained(&leaf_of(conn)->port);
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

static bool has(Slice text, Slice what) {
    return slice_find_slice(text, what) < text.len;
}

void leaf_on_error_line(LeafConn *leaf, Slice text) {
    LEAF_LOG(leaf, LOG_ERROR, "Leafnode Error %.*s", SLICE_ARG(text));
    if (has(text, LIT("Loop detected"))) {
        leaf_handle_loop(leaf, false);
        return;
    }
    if (has(text, LIT("remote leafnode has same cluster name"))) {
        leaf->reconnect_delay_ns = LEAF_LONG_DELAY_NS;
        LEAF_LOG(leaf, LOG_ERROR,
                 "Leafnode connection dropped with same cluster name error. Delaying attempt to "
                 "reconnect for 30s");
    } else if (has(text, LIT("connection rejected since minimum version required is"))) {
        leaf->reconnect_delay_ns = LEAF_MIN_VERSION_NS;
        LEAF_LOG(leaf, LOG_ERROR,
                 "Leafnode connection dropped due to minimum version requirement. Delaying attempt "
                 "to reconnect for 5s");
    } else if (has(text, LIT("Permissions Violation"))) {
        leaf->reconnect_delay_ns = LEAF_LONG_DELAY_NS;
    } /* whether it goes on is the other side's decision */
}

/* Input. */

static void on_pong(LeafConn *leaf) {
    if (leaf->pongs < leaf->pings.len)
        leaf->sent_after_ns = leaf->pings.at[leaf->pongs++];
    if (leaf->pongs == leaf->pings.len) {
        vec_clear(&leaf->pings);
        leaf->pongs = 0;
    }
    if (leaf->pings_out) {
        uint64_t now_ns = leaf->leafnodes->home->now_ns;
        leaf->rtt_ns = now_ns > leaf->rtt_start_ns ? now_ns - leaf->rtt_start_ns : 1;
        adapt_compression(leaf);
    }
    leaf->pings_out = 0;
}

static void act(LeafConn *leaf, const LeafOp *op) {
    if (leaf->phase != LEAF_OPENED && op->verb != LEAF_INFO && op->verb != LEAF_ERROR &&
        op->verb != LEAF_PING && op->verb != LEAF_PONG) {
        leaf_close(leaf, "Protocol Violation", "Authorization Violation");
        return;
    }
    switch (op->verb) {
    case LEAF_MESSAGE:
        leaf_on_message(leaf, op);
        break;
    case LEAF_SUB:
        leaf_on_sub(leaf, op);
        break;
    case LEAF_UNSUB:
        leaf_on_unsub(leaf, op);
        break;
    case LEAF_PING:
        conn_append(&leaf->conn, LIT("PONG\r\n"));
        break;
    case LEAF_PONG:
        on_pong(leaf);
        break;
    case LEAF_ERROR:
        leaf_on_error_line(leaf, op->args);
        break;
    case LEAF_CONNECT: /* a second one says nothing new */
    case LEAF_INFO:    /* on_data has taken it */
    case LEAF_OK:
        break;
    }
}

static void refuse_bytes(LeafConn *leaf, LeafParse parse, Slice bytes) {
    const Slice shown = slice_first(bytes, 32);
    switch (parse) {
    case LEAF_PARSE_LINE_TOO_LONG:
        leaf_close(leaf, "Maximum Control Line Exceeded", "maximum control line exceeded");
        break;
    case LEAF_PARSE_PAYLOAD_TOO_BIG:
        leaf_close(leaf, "Maximum Message Payload Exceeded", "Maximum Payload Violation");
        break;
    default:
        LEAF_LOG(leaf, LOG_ERROR, "Leafnode parser ERROR, proto='%.*s...'", SLICE_ARG(shown));
        leaf_close(leaf, "Protocol Violation",
                   parse == LEAF_PARSE_UNKNOWN_VERB ? "Unknown Protocol Operation" : NULL);
        break;
    }
}

static size_t read_ops(LeafConn *leaf, char *data, size_t len, bool may_pause) {
    Conn *conn = &leaf->conn;
    LeafParser parser = {leaf->searched,
                         leaf->leafnodes->facts->max_control_line * LEAF_CONTROL_LINE_FACTOR,
                         leaf_max_payload(leaf)};
    size_t at = 0;
    while (at < len && leaf->phase != LEAF_CLOSING) {
        LeafOp op = {0};
        size_t used;
        LeafParse parse = leaf_parse(&parser, data + at, len - at, &op, &used);
        if (__builtin_expect(parse == LEAF_PARSE_OP, 1)) {
            at += used;
            if (__builtin_expect(log_wants(LOG_TRACE_LEVEL), 0) && op.verb >= LEAF_SUB)
                leaf_log(leaf, LOG_TRACE_LEVEL, "<<- [%.*s]", SLICE_ARG(op.args));
            if (op.verb == LEAF_INFO &&
                leaf_on_info(leaf, op.args, slice_from(data + at, len - at)))
                at = len;
            act(leaf, &op);
            if ((conn->is_reading_paused && may_pause) || conn_yields(conn))
                break;
            continue;
        }
        if (parse != LEAF_PARSE_MORE) {
            refuse_bytes(leaf, parse, slice_from(data + at, len - at));
            break;
        }
        if (used > len - at)
            conn_want(conn, used);
        break;
    }
    leaf->searched = parser.searched;
    return leaf->phase == LEAF_CLOSING ? len : at;
}

static size_t on_data(Conn *conn, char *data, size_t len) {
    return read_ops(leaf_of(conn), data, len, true);
}

/* Time. */

void leaf_ping(LeafConn *leaf) {
    vec_push(&leaf->pings, clock_mono_ns());
    conn_append(&leaf->conn, LIT("PING\r\n"));
}

void leaf_start_pings(LeafConn *leaf) {
    Worker *home = leaf->leafnodes->home;
    uint64_t interval = leaf->leafnodes->facts->ping_interval_ns;
    uint64_t first = LEAF_FIRST_PING_NS + rand_below(&home->rand, LEAF_FIRST_PING_NS / 5);
    timer_set(home, &leaf->timer, home->now_ns + (interval < first ? interval : first));
}

static void on_timer(Timer *timer) {
    LeafConn *leaf = CONTAINER_OF(timer, LeafConn, timer);
    const LeafFacts *facts = leaf->leafnodes->facts;
    Worker *home = leaf->leafnodes->home;
    if (leaf->phase != LEAF_OPENED) {
        LEAF_LOG(leaf, LOG_DEBUG_LEVEL, "Stale Leaf Node Connection - Closing");
        leaf_close(leaf, "Stale Connection",
                   leaf->phase == LEAF_AWAITS_INFO ? NULL : "Stale Leaf Node Connection - Closing");
        return;
    }
    if (leaf->conn.is_reading_paused) { /* its PONG would not be read */
        timer_set(home, timer, home->now_ns + facts->ping_interval_ns);
        return;
    }
    if (leaf->pings_out + 1 > facts->ping_max || leaf->pings.len > LEAF_PINGS_MAX) {
        leaf->leafnodes->stale_connections++;
        leaf_close(leaf, "Stale Connection", "Stale Connection");
        return;
    }
    /* A PONG is no sign of life of its own: or each second PING would be left out. */
    bool is_caught_up = home->now_ns - leaf->conn.last_input_ns >= facts->ping_interval_ns ||
                        leaf->conn.last_input_ns == leaf->rtt_start_ns + leaf->rtt_ns;
    bool needs_rtt =
        leaf->rtt_ns == 0 || (leaf->compression.mode == LEAF_S2_AUTO && leaf->pings_out == 0);
    if (is_caught_up || needs_rtt) {
        leaf->pings_out++;
        leaf->rtt_start_ns = home->now_ns;
        leaf_ping(leaf);
    }
    timer_set(home, timer, home->now_ns + facts->ping_interval_ns);
}
