/* The spoke's side of the handshake: it receives INFO, sends CONNECT, and receives an INFO with its
 * permissions. Then both sides send their interest. */
#include "leafnode/leaf_private.h"

#define TLS_TIMEOUT_NS ((uint64_t)2 * NS_PER_S)
#define DIAL_POLL_NS   ((uint64_t)20 * NS_PER_MS)

static bool is_tls_first(const LeafRemoteOptions *options) {
    const LeafUrl *url = &options->urls[0];
    return url->is_websocket ? url->wants_tls || options->tls.is_set : options->tls.is_first;
}

static uint64_t tls_timeout_ns(const LeafRemoteOptions *options) {
    const double timeout_s = options->tls.timeout_s;
    return timeout_s > 0 ? (uint64_t)(timeout_s * NS_PER_S) : TLS_TIMEOUT_NS;
}

/* What comes before the first INFO, from the socket up: tunnel, TLS, WebSocket. NULL: none. */
static ConnCodec *first_codec(const LeafTarget *target) {
    const TlsOptions *tls = &target->options.tls;
    const LeafUrl *url = &target->options.urls[0], *hop = leaf_target_first_hop(target);
    ConnCodec *codec = hop == url ? NULL : leaf_tunnel_new(hop, url);
    if (is_tls_first(&target->options) && tls->context)
        codec = conn_codec_stack(tls_codec_connect(tls->context, target->tls_name), codec);
    return url->is_websocket ? conn_codec_stack(leaf_websocket_new(&target->options), codec)
                             : codec;
}

/* From the connect to the first INFO. A proxy and a handshake ahead of it have their own times. */
static uint64_t first_info_ns(const LeafTarget *target) {
    const LeafRemoteOptions *options = &target->options;
    const bool has_proxy = leaf_target_first_hop(target) != &options->urls[0];
    const uint64_t info_ns = options->first_info_timeout_ns > 0
                                 ? (uint64_t)options->first_info_timeout_ns
                                 : LEAF_FIRST_INFO_NS;
    return info_ns + (has_proxy ? target->dial_timeout_ns : 0) +
           (is_tls_first(options) ? tls_timeout_ns(options) : 0);
}

/* A Conn does not report that it has connected, so the timer looks. False: the dial timed out. */
static bool watch_dial(LeafConn *leaf) {
    Worker *home = leaf->leafnodes->home;
    char ip[46];
    uint16_t port;

    if (conn_peer(&leaf->conn, ip, &port) == OK)
        leaf->dial_until_ns = 0;
    else if (home->now_ns >= leaf->dial_until_ns)
        return false;
    timer_set(home, &leaf->timer,
              home->now_ns + (leaf->dial_until_ns ? DIAL_POLL_NS : first_info_ns(leaf->target)));
    return true;
}

void leaf_open_solicited(Leafnodes *leafnodes, uint64_t id, int fd, LeafTarget *target) {
    LeafConn *leaf = leaf_new(leafnodes, id, target->options.account);
    uint64_t remote = target->remote, dial_ns = target->dial_timeout_ns;
    leaf->target = target;
    leaf->arena = arena_new_small();
    leaf_set_spoke(leaf, !target->options.is_hub);
    leaf->is_isolated = target->options.is_isolated;
    if (!leaf_open_conn(leaf, fd, first_codec(target), target->write_deadline_ns,
                        target->retries_writes)) {
        leaf_target_free(target);
        leaf_remotes_tell_end(leafnodes, remote, 0, LEAF_UNREACHED);
        return;
    }
    leaf->dial_until_ns = leafnodes->home->now_ns + dial_ns;
    (void)watch_dial(leaf);
}

void leaf_on_greeting_timeout(LeafConn *leaf) {
    if (leaf->dial_until_ns && watch_dial(leaf))
        return;
    LEAF_LOG(leaf, LOG_DEBUG_LEVEL, "Stale Leaf Node Connection - Closing");
    leaf_close(leaf, "Stale Connection",
               leaf->phase == LEAF_AWAITS_INFO ? NULL : "Stale Leaf Node Connection - Closing");
}

static Slice keep(LeafConn *leaf, Slice text) {
    return arena_copy(leaf->arena, text);
}

/* What the hub's INFO permits, and what we deny ourselves. */
static bool take_rules(LeafConn *leaf, const LeafHello *hello) {
    const LeafRemoteOptions *options = &leaf->target->options;
    LeafRuleParts parts = {
        .send = {hello->export_allow, hello->export_deny, hello->export_allow_count,
                 hello->export_deny_count, false},
        .interest = {hello->import_allow, hello->import_deny, hello->import_allow_count,
                     hello->import_deny_count, false},
        .deny_send = options->deny_exports,
        .deny_send_count = options->deny_export_count,
        .deny_interest = options->deny_imports,
        .deny_interest_count = options->deny_import_count,
    };
    LeafRules rules;
    Buf why = {0};
    Status status = leaf_rules_make(leaf->leafnodes->facts, options->account, leaf->domain, &parts,
                                    &why, &rules);
    if (status != OK)
        LEAF_LOG(leaf, LOG_ERROR, "Permissions of the remote are invalid: %.*s",
                 SLICE_ARG(buf_slice(&why)));
    buf_done(&why);
    if (status != OK)
        return false;
    leaf_rules_free(&leaf->rules);
    leaf->rules = rules;
    return true;
}

static void send_connect(LeafConn *leaf, Slice nonce) {
    Worker *home = leaf->leafnodes->home;
    Buf line = {0};
    Status status =
        leaf_write_connect(&line, leaf->leafnodes->facts, leaf->target,
                           account_name(leaf->account->account), nonce, leaf->compression.mode);
    if (status == OK)
        conn_append(&leaf->conn, buf_slice(&line));
    explicit_bzero(line.ptr, line.len);
    buf_done(&line);
    if (status != OK) {
        LEAF_LOG(leaf, LOG_ERROR, "Could not sign the nonce of the remote");
        leaf_close(leaf, "Authentication Failure", NULL);
        return;
    }
    leaf->phase = LEAF_AWAITS_ANSWER;
    timer_set(home, &leaf->timer, home->now_ns + LEAF_FINISH_NS);
    LEAF_LOG(leaf, LOG_DEBUG_LEVEL, "Remote leafnode connect msg sent");
}

static void begin_tls(LeafConn *leaf, Slice info, Slice rest) {
    const LeafTarget *target = leaf->target;
    Worker *home = leaf->leafnodes->home;
    bool has_spoken = leaf->conn.pending_bytes > 0; /* it was asked something before its INFO */
    if (target->options.tls.context == NULL || has_spoken) {
        leaf_close(leaf, "TLS Handshake Failure", NULL);
        return;
    }
    leaf->first_info = keep(leaf, info);
    LEAF_LOG(leaf, LOG_DEBUG_LEVEL, "Starting TLS leafnode client handshake");
    conn_push_codec(&leaf->conn, tls_codec_connect(target->options.tls.context, target->tls_name),
                    rest);
    timer_set(home, &leaf->timer, home->now_ns + tls_timeout_ns(&target->options));
}

void leaf_on_handshake(Conn *conn, const char *why) {
    LeafConn *leaf = CONTAINER_OF(conn, LeafConn, conn);
    if (why) {
        if (!tls_session(conn->codec, &(TlsSession){0}))
            leaf->reach = LEAF_TLS_FAILED;
        LEAF_LOG(leaf, LOG_ERROR, "TLS leafnode handshake error: %s", why);
        leaf_close(leaf, "TLS Handshake Failure", NULL);
    } else if (leaf->first_info.len) { /* else it comes now */
        (void)leaf_on_info(leaf, leaf->first_info, (Slice){0});
    }
}

/* True: the connection is closed, or compressed from here on: then the hub repeats its INFO. */
static bool begin_compression(LeafConn *leaf, const LeafHello *hello, Slice rest) {
    const bool is_websocket = leaf->target->options.urls[0].is_websocket;
    Compression *agreed = &leaf->compression;
    Worker *home = leaf->leafnodes->home;
    Buf line = {0};
    leaf->has_agreed_compression = true;
    leaf->reach = LEAF_REACHED;
    *agreed = leaf_compression_offer(&leaf->target->options.compression, is_websocket);
    if (compression_agree(agreed->mode, hello->compression, &agreed->mode) != OK) {
        leaf_close(leaf, "Protocol Violation", "unsupported compression mode");
        return true;
    }
    if (agreed->mode == COMPRESSION_UNSUPPORTED && leaf->target->options.asks_deflate)
        agreed->mode = COMPRESSION_OFF; /* a hub offers no S2 on a WebSocket that compresses */
    if (!compression_is_on(agreed->mode))
        return false;
    leaf_write_info(&line, leaf->leafnodes->facts,
                    &(LeafInfoParts){.id = leaf->id, .compression = agreed->mode});
    conn_append(&leaf->conn, buf_slice(&line));
    buf_done(&line);
    ConnCodec *codec = compression_codec_new();
    codec->message_max = LEAF_INFLATED_BYTES_MAX;
    leaf_s2_begin(&leaf->conn, codec, is_websocket, rest);
    timer_set(home, &leaf->timer, home->now_ns + LEAF_FINISH_NS);
    return true;
}

/* TLS, then compression, as the first INFO calls for. True: one has taken rest, or it is closed. */
static bool begin_codec(LeafConn *leaf, const LeafHello *hello, Slice json, Slice rest) {
    const LeafRemoteOptions *options = &leaf->target->options;
    leaf->dial_until_ns = 0;
    if (hello->client_id == 0 || (hello->leafnode_url_count == 0 && !hello->info_on_connect)) {
        LEAF_LOG(leaf, LOG_ERROR, "attempted to connect to wrong port");
        leaf_close(leaf, "Incorrect Port", NULL);
        return true;
    }
    if (leaf->conn.codec == NULL &&
        (hello->tls_required || options->tls.is_set || options->urls[0].wants_tls)) {
        begin_tls(leaf, json, rest);
        return true;
    }
    return begin_compression(leaf, hello, rest);
}

static void on_first_info(LeafConn *leaf, const LeafHello *hello) {
    leaf->has_headers = !leaf->leafnodes->facts->no_header_support && hello->headers;
    leaf->extensions =
        leaf_extensions(leaf->target->options.allows_extensions, leaf->leafnodes->facts, hello);
    leaf->has_traces = hello->proto >= LEAF_PROTO_TRACES;
    leaf->is_websocket = leaf->target->options.urls[0].is_websocket;
    leaf->name = keep(leaf, hello->server_name.len ? hello->server_name : hello->server_id);
    leaf->cluster = keep(leaf, hello->cluster);
    leaf->domain = keep(leaf, hello->domain);
    leaf->has_jetstream = hello->jetstream;
    leaf_choose_name(leaf);
    send_connect(leaf, hello->nonce);
}

/* The cluster we are about to be a leafnode of is one of this one. */
static bool is_leaf_of_ours(const LeafConn *leaf) {
    const LeafAccount *account = leaf->account;
    for (size_t i = 0; leaf->is_spoke && leaf->cluster.len && i < account->leafs.len; i++) {
        const LeafConn *other = account->leafs.at[i];
        if (!other->is_spoke && slice_equal(other->cluster, leaf->cluster))
            return true;
    }
    return false;
}

static void learn_urls(LeafConn *leaf, const LeafHello *hello) {
    const bool is_websocket = leaf->target->options.urls[0].is_websocket;
    const size_t count = is_websocket ? hello->ws_connect_url_count : hello->leafnode_url_count;
    if (count && !leaf->target->options.ignores_discovered)
        leaf_remotes_tell_urls(leaf->leafnodes, leaf->target->remote,
                               is_websocket ? hello->ws_connect_urls : hello->leafnode_urls, count);
}

static void take_info(LeafConn *leaf, const LeafHello *hello) {
    bool is_first = leaf->phase == LEAF_AWAITS_INFO;
    if (is_first)
        on_first_info(leaf, hello);
    if (leaf->phase == LEAF_CLOSING)
        return;
    if (!is_first || leaf->first_info.len == 0) /* anybody can forge the INFO before TLS */
        learn_urls(leaf, hello);
    bool has_rules = hello->has_import || hello->has_export;
    if ((is_first || has_rules) && !take_rules(leaf, hello)) {
        leaf_close(leaf, "Protocol Violation", NULL);
        return;
    }
    if (!is_first && hello->remote_account.len && leaf->remote_account.len == 0)
        leaf->remote_account = keep(leaf, hello->remote_account);
    if (leaf->phase == LEAF_AWAITS_ANSWER &&
        (hello->connect_info || (is_first && !hello->info_on_connect))) {
        timer_cancel(leaf->leafnodes->home, &leaf->timer);
        if (is_leaf_of_ours(leaf))
            leaf_handle_loop(leaf, true);
        else
            leaf_begin(leaf);
    }
}

bool leaf_on_info(LeafConn *leaf, Slice json, Slice rest) {
    LeafHello hello;
    if (!leaf->target || leaf->phase == LEAF_CLOSING) /* the accepting side trusts no INFO */
        return false;
    if (leaf_read_hello(json, leaf->leafnodes->home->turn, &hello) != OK) {
        LEAF_LOG(leaf, LOG_ERROR, "malformed INFO");
        leaf_close(leaf, "Protocol Violation", NULL);
        return false;
    }
    if (!leaf->has_agreed_compression && begin_codec(leaf, &hello, json, rest))
        return true;
    take_info(leaf, &hello);
    return false;
}
