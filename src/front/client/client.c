/* Opens and closes the connection of a client, and sends it errors. */
#include "front/client/client_private.h"

#include <stdarg.h>

#include "auth/callout_call.h"
#include "base/log.h"
#include "base/mem.h"
#include "proto/json.h"

static void on_drained(Conn *conn);
static void on_closed(Conn *conn, ConnEnd end);
static void on_hung_up(Conn *conn);
static void on_output_dropped(Conn *conn);

static const ConnOps CONN_OPS = {client_on_data, on_drained,          on_closed,
                                 on_hung_up,     client_on_handshake, on_output_dropped};

static Client *client_of(Conn *conn) {
    return CONTAINER_OF(conn, Client, conn);
}

static void on_input_end(Conn *conn) {
    client_of(conn)->dialect->ops->on_input_end(client_of(conn));
}

static const ConnOps HALF_CLOSING_OPS = {client_on_data, on_drained,          on_closed,
                                         on_hung_up,     client_on_handshake, on_output_dropped,
                                         on_input_end};

void client_set_peer(Client *client, const char *ip, uint16_t port) {
    mem_free(client->texts);
    client->ip_len = (uint16_t)strlen(ip);
    client->texts = mem_copy(ip, client->ip_len);
    client->peer_port = port;
}

static void remember_peer(Client *client) {
    char ip[46];
    uint16_t port = 0;
    bool is_known = conn_peer(&client->conn, ip, &port) == OK;
    client_set_peer(client, is_known ? ip : "0.0.0.0", port);
}

bool client_settle(Client *client, Clients *clients, int fd, ConnCodec *codec) {
    const PortOps *ops = client->dialect ? &client->dialect->ops->port : &CLIENT_PORT_OPS;
    Worker *home = clients->home;
    const bool half_closes = client->dialect && client->dialect->ops->on_input_end;

    if (conn_open(&client->conn, home, fd, half_closes ? &HALF_CLOSING_OPS : &CONN_OPS) != OK) {
        client_free(client);
        conn_codec_free(codec);
        closed_client_send_gone(clients);
        return false;
    }
    if (codec)
        conn_set_codec(&client->conn, codec);
    client->port = (Port){.ops = ops, .home = home, .id = client->cid};
    client->clients = clients;
    client->start_ns = client->last_ns = home->now_ns;
    client->start_wall_ns = clock_wall_ns();
    client_apply_limits(client);
    map64_put(&clients->by_cid, client->cid, client);
    clients->stats.open++;
    timer_init(&client->timer, client_on_timer);
    return true;
}

void client_open(Clients *clients, const ClientProtocol *protocol, int fd, ConnCodec *codec,
                 ClientCookies *cookies, ClientDialect *dialect, uint64_t cid,
                 const char *refusal) {
    Client *client = mem_zalloc(sizeof *client);
    const bool is_of_client_port = protocol->listener == LISTENER_NATS;

    client->cid = cid;
    client->cookies = cookies;
    client->dialect = dialect;
    client->protocol = protocol;
    client->awaits_proxy_header = is_of_client_port && clients->options->has_proxy_protocol;
    client->is_info_due = client->is_tls_first =
        is_of_client_port && clients->options->is_tls_first;
    client->is_verbose = client->is_pedantic = true;
    link_init(&client->stall_link);
    if (!client_settle(client, clients, fd, codec))
        return;
    (void)tls_session(codec, &client->tls); /* one that is done: of a WebSocket */
    remember_peer(client);
    CLIENT_LOG(client, LOG_DEBUG_LEVEL, "Client connection created");
    if (!client->is_info_due)
        client_send_info(client, INFO_FIRST);
    if (refusal) {
        CLIENT_LOG(client, LOG_ERROR, "%s", refusal);
        client_close(client, CLOSE_MAX_CONNECTIONS, refusal);
        return;
    }
    if (client->awaits_proxy_header)
        client_await_proxy_header(client);
    else
        (void)client_start(client, (Slice){0});
}

void client_begin(Client *client) {
    const Credentials *credentials = client->clients->credentials;
    if (!client->dialect && !auth_is_required(credentials, client_way(client)))
        client_bind(client, auth_anonymous(credentials, client_way(client)));
    client_start_timer(client);
}

static void on_drained(Conn *conn) {
    Client *client = client_of(conn);
    if (client->is_congested_counted) {
        client->is_congested_counted = false;
        client->clients->congested--;
    }
    bus_port_drained(&client->port);
    client_resume_stalled(client->clients);
    if (client->dialect)
        client->dialect->ops->on_drained(client);
}

static void on_hung_up(Conn *conn) {
    Client *client = client_of(conn);

    hash_check_leave(client->check);
    if (client->dialect && client->dialect->ops->on_hung_up)
        client->dialect->ops->on_hung_up(client);
}

static void on_output_dropped(Conn *conn) {
    client_remove_queue_members(client_of(conn));
}

/* A delivery to the client itself may close it, before its message has reached a stream. */
static void keep_author(Client *client) {
    Arena *turn = client->clients->home->turn;
    const Author author = client_author(&client->port);
    Author *kept = arena_alloc(turn, sizeof *kept);

    *kept = author_of(author.kind, arena_copy(turn, author_name(author)));
    client->last_author = kept;
}

/* The end as far as others can see: no subscription, not counted, no more input. */
static void end(Client *client, CloseReason reason) {
    Clients *clients = client->clients;

    hash_check_drop(client->check);
    client->check = NULL;
    client_forget_held(client);
    client_forget_leader_wait(client);
    callout_call_free(client->callout);
    client->callout = NULL;
    client->closed = closed_client_new(client, reason);
    client->reason = (uint8_t)reason;
    CLIENT_LOG(client, LOG_DEBUG_LEVEL, "Client connection closed: %s", close_reason_text(reason));
    timer_cancel(client->clients->home, &client->timer);
    list_remove(&client->stall_link);
    client_forget_recheck(client);
    client_leave(client);
    if (client->dialect)
        client->dialect->ops->on_close(client, reason);
    client_end_presence(client);
    clients->stats.open--;
    if (client->is_congested_counted) {
        client->is_congested_counted = false;
        clients->congested--;
        bus_port_drained(&client->port);
    }
    ClientInfo info;
    client_info(client, &info);
    info.reason = close_reason_text(reason);
    if (clients->events.on_disconnect)
        clients->events.on_disconnect(clients->events.cookie, clients->home, &info);
    if (client->user) {
        ClientsStats *account = &clients->by_account[account_index(client->account)];
        account->in_msgs += client->in_msgs;
        account->in_bytes += client->in_bytes;
        account->out_msgs += client->out_msgs;
        account->out_bytes += client->out_bytes;
        keep_author(client);
        client_unbind(client);
    }
}

bool client_is_open(const Client *client) {
    return client->reason == CLOSE_NONE;
}

void client_close(Client *client, CloseReason reason, const char *error) {
    if (!client_is_open(client))
        return;
    if (error)
        client_send_error(client, "%s", error);
    end(client, reason);
    if (client_is_websocket(client) && client->conn.codec) {
        client->conn.codec->close_code = close_reason_websocket_code(reason);
        client->conn.codec->close_reason = close_reason_text(reason);
    }
    if (reason == CLOSE_MAX_PAYLOAD)
        conn_reset_after_flush(&client->conn); /* all of the payload may be still to come */
    else
        conn_close_after_flush(&client->conn);
}

void client_free(Client *client) {
    if (client->dialect)
        client->dialect->ops->free(client->dialect);
    mem_free(client->move);
    shared_unref(client->port.denials);
    client_cookies_free(client->cookies);
    mem_free(client->proxy);
    mem_free(client->texts);
    mem_free(client);
}

void client_discard(Client *client) {
    timer_cancel(client->clients->home, &client->timer);
    conn_done(&client->conn);
    sub_table_done(&client->subs); /* the bus frees what is left in it */
    responses_free(client->responses);
    client_forget_held(client);
    client_forget_leader_wait(client);
    callout_call_discard(client->callout);
    auth_release(client->user);
    client->user = NULL;
    client_update_expiry(client);
    closed_client_free(client->closed);
    client_free(client);
}

static CloseReason reason_of(ConnEnd end) {
    switch (end) {
    case CONN_END_READ_ERROR:
        return CLOSE_READ_ERROR;
    case CONN_END_WRITE_ERROR:
        return CLOSE_WRITE_ERROR;
    case CONN_END_PENDING_BYTES:
        return CLOSE_PENDING_BYTES;
    case CONN_END_WRITE_DEADLINE:
        return CLOSE_WRITE_DEADLINE;
    case CONN_END_PEER:
    case CONN_END_OURS:
        break;
    }
    return CLOSE_CLIENT;
}

static void count_slow_consumer(Client *client, CloseReason reason) {
    Clients *clients = client->clients;
    if (reason != CLOSE_PENDING_BYTES && reason != CLOSE_WRITE_DEADLINE)
        return;
    clients->stats.slow_consumers++;
    if (client->account)
        clients->by_account[account_index(client->account)].slow_consumers++;
    if (reason == CLOSE_PENDING_BYTES)
        CLIENT_LOG(client, LOG_INFO_LEVEL, "Slow Consumer Detected: MaxPending of %zu Exceeded",
                   clients->options->max_pending);
    else
        CLIENT_LOG(client, LOG_INFO_LEVEL,
                   "Slow Consumer Detected: WriteDeadline of %llums exceeded with %zu total bytes",
                   (unsigned long long)(clients->options->write_deadline_ns / NS_PER_MS),
                   client->conn.pending_bytes);
}

static void on_closed(Conn *conn, ConnEnd conn_end) {
    Client *client = client_of(conn);
    Clients *clients = client->clients;

    if (client_depart(client))
        return;
    if (client_is_open(client)) {
        CloseReason reason = client->is_opening ? CLOSE_TLS_HANDSHAKE : reason_of(conn_end);
        count_slow_consumer(client, reason);
        end(client, reason);
    }
    closed_client_send(clients, client->closed);
    map64_remove(&clients->by_cid, client->cid);
    client_free_when_left(client);
}

void client_send_error(Client *client, const char *format, ...) {
    Buf line = {0};
    va_list args;

    if (client->dialect)
        return;
    buf_append_lit(&line, "-ERR '");
    va_start(args, format);
    buf_vprintf(&line, format, args);
    va_end(args);
    if (log_wants(LOG_TRACE_LEVEL)) {
        Buf traced = {0};
        buf_append_lit(&traced, "-ERR ");
        buf_append(&traced, slice_from_at(buf_slice(&line), 6));
        client_trace_out(client, buf_slice(&traced));
        buf_done(&traced);
    }
    buf_append_lit(&line, "'\r\n");
    client_send_first(client, buf_slice(&line));
    buf_done(&line);
}

const char *client_quote(const Client *client, Slice text) {
    Buf quoted = {0};
    json_go_quote(&quoted, text);
    buf_append_char(&quoted, '\0');
    const char *kept = arena_copy(client->clients->home->turn, buf_slice(&quoted)).ptr;
    buf_done(&quoted);
    return kept;
}

void client_send_first(Client *client, Slice line) {
    if (client->is_opening && tls_codec_is_untouched(client->conn.codec))
        conn_append_uncoded(&client->conn, line);
    else
        conn_append(&client->conn, line);
}

void client_send_ok(Client *client) {
    if (log_wants(LOG_TRACE_LEVEL))
        client_trace_out(client, LIT("OK"));
    conn_append(&client->conn, LIT("+OK\r\n"));
}
