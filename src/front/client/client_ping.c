/* PING and PONG, and the timer that closes a client that does not answer. */
#include "base/log.h"
#include "front/client/client_private.h"

/* The first PING comes early: round trip times are known soon, dead peers too. */
#define FIRST_PING_NS ((uint64_t)2 * NS_PER_S)
/* An idle connection's round trip time is measured anew after this. */
#define RTT_INTERVAL_NS ((uint64_t)3600 * NS_PER_S)

/* So long the check of a password may wait for those of others. */
#define HASH_WAIT_NS ((uint64_t)30 * NS_PER_S)

static uint64_t interval_of(const Client *client) {
    const ClientOptions *options = client->clients->options;
    return client_is_websocket(client) && options->websocket_ping_interval_ns
               ? options->websocket_ping_interval_ns
               : options->ping_interval_ns;
}

static uint64_t auth_timeout_of(const Client *client) {
    const ClientOptions *options = client->clients->options;
    const ClientProtocol *protocol = client->protocol;
    const uint64_t own_ns = options->listener_auth_timeout_ns[protocol->login];
    if (protocol->anonymous_timeout_ns &&
        !auth_is_required(client->clients->credentials, protocol->way))
        return protocol->anonymous_timeout_ns;
    return own_ns ? own_ns : options->auth_timeout_ns;
}

/* Where there are users, a client has only so long to log in, also with a no_auth_user. */
void client_start_timer(Client *client) {
    Clients *clients = client->clients;
    if (!client->user)
        timer_set(clients->home, &client->timer, clients->home->now_ns + auth_timeout_of(client));
    else
        client_start_pings(client);
}

void client_start_pings(Client *client) {
    Clients *clients = client->clients;
    const ClientOptions *options = clients->options;
    uint64_t delay_ns = interval_of(client);

    if (client->rtt_start_ns) /* another CONNECT: they are going already */
        return;
    if (!options->no_short_first_ping && delay_ns > FIRST_PING_NS)
        delay_ns = FIRST_PING_NS + rand_below(&clients->home->rand, FIRST_PING_NS / 5);
    timer_set(clients->home, &client->timer, clients->home->now_ns + delay_ns);
}

static void send_ping(Client *client) {
    client->pings_out++;
    client->rtt_start_ns = client->clients->home->now_ns;
    if (log_wants(LOG_TRACE_LEVEL))
        client_trace_out(client, LIT("PING"));
    conn_append(&client->conn, LIT("PING\r\n"));
}

void client_on_timer(Timer *timer) {
    Client *client = CONTAINER_OF(timer, Client, timer);
    Clients *clients = client->clients;
    const ClientOptions *options = clients->options;
    uint64_t now_ns = clients->home->now_ns;

    if (client->awaits_proxy_header) {
        client_on_proxy_header_timer(client);
        return;
    }
    if (client->is_opening) {
        client_on_handshake_timer(client);
        return;
    }
    bool is_late = client->check && !client->user && now_ns - client->start_ns > HASH_WAIT_NS;
    if (client_is_waiting(client) && !is_late) { /* our delay, not theirs */
        timer_set(clients->home, timer, now_ns + NS_PER_S);
        return;
    }
    if (!client->user) {
        const DialectOps *ops = client->dialect ? client->dialect->ops : NULL;
        if (ops && ops->on_login_due && ops->on_login_due(client))
            return;
        CLIENT_LOG(client, LOG_DEBUG_LEVEL, "Authorization Timeout");
        client_close(client, CLOSE_AUTH_TIMEOUT, "Authentication Timeout");
        return;
    }
    if (conn_is_paused(&client->conn)) { /* its PONG would not be read */
        timer_set(clients->home, timer, now_ns + interval_of(client));
        return;
    }
    /* A PONG is no sign of life of its own: or each second PING would be left out. */
    uint64_t pong_ns = client->rtt_start_ns + client->rtt_ns;
    bool is_caught_up = now_ns - client->conn.last_input_ns >= interval_of(client) ||
                        client->conn.last_input_ns == pong_ns;
    bool needs_rtt = client->rtt_start_ns == 0 || now_ns - client->rtt_start_ns > RTT_INTERVAL_NS;
    if (is_caught_up || needs_rtt) {
        if (client->pings_out + 1u > options->ping_max) {
            CLIENT_LOG(client, LOG_DEBUG_LEVEL, "Stale Client Connection - Closing");
            clients->stats.stale_connections++;
            client_close(client, CLOSE_STALE, "Stale Connection");
            return;
        }
        send_ping(client);
    }
    timer_set(clients->home, timer, now_ns + interval_of(client));
}

void client_on_ping(Client *client) {
    if (log_wants(LOG_TRACE_LEVEL))
        client_trace_out(client, LIT("PONG"));
    conn_append(&client->conn, LIT("PONG\r\n"));
    if (client->is_connect_received && !client->is_first_pong_sent) {
        client->is_first_pong_sent = true;
        if (client->protocol_level >= 1)
            client_send_info(client, INFO_CONNECTED);
    }
}

void client_on_pong(Client *client) {
    if (client->pings_out) {
        uint64_t now_ns = client->clients->home->now_ns;
        client->rtt_ns = now_ns > client->rtt_start_ns ? now_ns - client->rtt_start_ns : 1;
    }
    client->pings_out = 0;
}
