/* A guest until its CONNECT: INFO, TLS, compression. */
#include "leafnode/leaf_guest.h"

/* So long the check of a password may wait for those of others. */
#define HASH_WAIT_NS ((int64_t)30 * NS_PER_S)

static size_t on_data(Conn *conn, char *data, size_t len);
static void on_drained(Conn *conn);
static void on_closed(Conn *conn, ConnEnd end);
static void on_hung_up(Conn *conn);
static void on_handshake(Conn *conn, const char *why);
static void on_timer(Timer *timer);

static const ConnOps CONN_OPS = {on_data, on_drained, on_closed, on_hung_up, on_handshake};

void leaf_guest_free(LeafGuest *guest) {
    hash_check_drop(guest->check);
    callout_call_free(guest->callout);
    arena_free(guest->arena);
    mem_free(guest);
}

void leaf_guest_close(LeafGuest *guest, const char *reason, const char *format, ...) {
    if (guest->is_closed)
        return;
    guest->is_closed = true;
    hash_check_drop(guest->check);
    guest->check = NULL;
    timer_cancel(guest->guests->main->home, &guest->timer);
    if (format) {
        Buf text = {0};
        va_list args;
        va_start(args, format);
        buf_vprintf(&text, format, args);
        va_end(args);
        GUEST_LOG(guest, LOG_ERROR, "%s", buf_text(&text));
        conn_append(&guest->conn, LIT("-ERR '"));
        conn_append(&guest->conn, buf_slice(&text));
        conn_append(&guest->conn, LIT("'\r\n"));
        buf_done(&text);
    }
    GUEST_LOG(guest, LOG_INFO_LEVEL, "Leafnode connection closed: %s", reason);
    conn_close_after_flush(&guest->conn);
}

static void send_info(LeafGuest *guest) {
    LeafGuests *guests = guest->guests;
    Buf line = {0};
    nonce_write(&guests->nonce_secret, guest->id, guest->nonce);
    const LeafInfoParts parts = {.id = guest->id,
                                 .ip = guests->ip,
                                 .nonce = slice_from(guest->nonce, sizeof guest->nonce),
                                 .compression = guest->compression.mode,
                                 .needs_tls = guests->tls.is_set,
                                 .verifies_tls = guests->tls.verify,
                                 .urls = leaf_guests_urls(guests)};
    leaf_write_info(&line, guests->main->facts, &parts);
    if (guest->is_opening)
        conn_append_uncoded(&guest->conn, buf_slice(&line));
    else
        conn_append(&guest->conn, buf_slice(&line));
    buf_done(&line);
}

static void wait_for(LeafGuest *guest, uint64_t ns) {
    Worker *home = guest->guests->main->home;
    timer_set(home, &guest->timer, home->now_ns + ns);
}

static uint64_t tls_timeout_ns(const LeafGuests *guests) {
    return (uint64_t)(guests->tls.timeout_s * NS_PER_S);
}

/* INFO goes first, unless the handshake is to. */
static void await_handshake(LeafGuest *guest) {
    LeafGuests *guests = guest->guests;
    const TlsOptions *tls = &guests->tls;
    conn_set_codec(&guest->conn, tls_codec_accept(tls->context, false));
    guest->is_opening = true;
    guest->is_info_due = tls->is_first;
    if (!guest->is_info_due)
        send_info(guest);
    wait_for(guest, tls->is_first && tls->fallback_ns ? (uint64_t)tls->fallback_ns
                                                      : tls_timeout_ns(guests));
}

static void on_handshake(Conn *conn, const char *why) {
    LeafGuest *guest = CONTAINER_OF(conn, LeafGuest, conn);
    if (why) {
        GUEST_LOG(guest, LOG_ERROR, "TLS leafnode handshake error: %s", why);
        leaf_guest_close(guest, "TLS Handshake Failure", NULL);
        return;
    }
    guest->is_opening = false;
    if (guest->is_info_due)
        send_info(guest);
    guest->is_info_due = false;
    wait_for(guest, guest->guests->auth_timeout_ns);
}

/* The time for a handshake, or for one that comes first, is over. */
static void on_no_handshake(LeafGuest *guest) {
    if (guest->is_info_due && guest->guests->tls.fallback_ns &&
        tls_codec_is_untouched(guest->conn.codec)) {
        guest->is_info_due = false;
        send_info(guest);
        wait_for(guest, tls_timeout_ns(guest->guests));
        return;
    }
    GUEST_LOG(guest, LOG_DEBUG_LEVEL, "TLS handshake timeout");
    leaf_guest_close(guest, "TLS Handshake Failure", NULL);
}

void leaf_guests_accept(LeafGuests *guests, int fd, ConnCodec *codec, bool is_deflated) {
    const LeafFacts *facts = guests->main->facts;
    Worker *home = guests->main->home;
    LeafGuest *guest = mem_zalloc(sizeof *guest);
    if (conn_open(&guest->conn, home, fd, &CONN_OPS) != OK) {
        conn_codec_free(codec);
        mem_free(guest);
        return;
    }
    guest->way = codec ? AUTH_LEAFNODE_WEBSOCKET : AUTH_LEAFNODE;
    if (codec)
        conn_set_codec(&guest->conn, codec);
    guest->guests = guests;
    guest->compression = leaf_compression_offer(&guests->compression, codec != NULL);
    if (is_deflated)
        guest->compression.mode = COMPRESSION_UNSUPPORTED;
    guest->id = facts->next_id(facts->cookie);
    guest->start_ns = clock_wall_ns();
    guest->arena = arena_new_small();
    guest->conn.pending_max = facts->max_pending;
    guest->conn.write_deadline_ns = facts->write_deadline_ns;
    if (conn_peer(&guest->conn, guest->ip, &guest->port) != OK)
        memcpy(guest->ip, "0.0.0.0", sizeof "0.0.0.0");
    (void)map64_put(&guests->waiting, guest->id, guest);
    timer_init(&guest->timer, on_timer);
    if (guests->tls.context && codec == NULL) {
        await_handshake(guest);
        return;
    }
    wait_for(guest, guests->auth_timeout_ns);
    send_info(guest);
}

static void on_timer(Timer *timer) {
    LeafGuest *guest = CONTAINER_OF(timer, LeafGuest, timer);
    Worker *home = guest->guests->main->home;
    if (guest->is_opening) {
        on_no_handshake(guest);
        return;
    }
    if (guest->check && clock_wall_ns() - guest->start_ns < HASH_WAIT_NS) { /* not their delay */
        timer_set(home, timer, home->now_ns + NS_PER_S);
        return;
    }
    leaf_guest_close(guest, "Authentication Timeout", "Authentication Timeout");
}

static void on_drained(Conn *conn) {
}

static void on_hung_up(Conn *conn) {
    hash_check_leave(CONTAINER_OF(conn, LeafGuest, conn)->check);
}

static void on_closed(Conn *conn, ConnEnd end) {
    LeafGuest *guest = CONTAINER_OF(conn, LeafGuest, conn);
    timer_cancel(conn->home, &guest->timer);
    (void)map64_remove(&guest->guests->waiting, guest->id);
    leaf_guest_free(guest);
}

static bool may_send_info(const LeafGuest *guest) {
    const CompressionMode mode = guest->compression.mode;
    return !guest->has_info && (mode == COMPRESSION_ACCEPT || compression_is_on(mode));
}

/* The remote offers to compress. True: a codec has taken rest, or the connection is closed. */
static bool on_info(LeafGuest *guest, Slice json, Slice rest) {
    CompressionMode *mode = &guest->compression.mode;
    LeafHello info;
    guest->has_info = true;
    if (leaf_read_hello(json, guest->conn.home->turn, &info) != OK ||
        compression_agree(*mode, info.compression, mode) != OK) {
        leaf_guest_close(guest, "Protocol Violation", "unsupported compression mode");
        return true;
    }
    if (!compression_is_on(*mode))
        return false;
    leaf_s2_begin(&guest->conn, compression_codec_new(), guest->way == AUTH_LEAFNODE_WEBSOCKET,
                  rest);
    send_info(guest);
    wait_for(guest, guest->guests->auth_timeout_ns);
    return true;
}

static size_t on_data(Conn *conn, char *data, size_t len) {
    LeafGuest *guest = CONTAINER_OF(conn, LeafGuest, conn);
    const LeafFacts *facts = guest->guests->main->facts;
    LeafParser parser = {guest->searched, facts->max_control_line * LEAF_CONTROL_LINE_FACTOR, 0};
    LeafOp op = {0};
    size_t used, at = 0;
    while (!guest->is_closed && !guest->check && at < len) {
        LeafParse parse = leaf_parse(&parser, data + at, len - at, &op, &used);
        if (parse == LEAF_PARSE_MORE) {
            guest->searched = parser.searched;
            return at;
        }
        if (parse == LEAF_PARSE_OP && op.verb == LEAF_INFO && may_send_info(guest)) {
            at += used;
            guest->searched = 0;
            if (on_info(guest, op.args, slice_from(data + at, len - at)))
                return len;
            continue;
        }
        if (parse != LEAF_PARSE_OP || op.verb != LEAF_CONNECT) {
            GUEST_LOG(guest, LOG_ERROR, "authentication error");
            leaf_guest_close(guest, "Authentication Failure", "Authorization Violation");
            return len;
        }
        if (leaf_read_hello(op.args, guest->arena, &guest->hello) != OK) {
            leaf_guest_close(guest, "Protocol Violation", NULL);
            return len;
        }
        if (!guest->has_info)
            guest->compression.mode = slice_equal(guest->hello.compress_mode, LIT("off"))
                                          ? COMPRESSION_OFF
                                          : COMPRESSION_UNSUPPORTED;
        guest->early = arena_copy(guest->arena, slice_from(data + at + used, len - at - used));
        leaf_login(guest);
        return len;
    }
    return len;
}
