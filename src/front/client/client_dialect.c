/* The functions of client.h that only a dialect (MQTT) calls. */
#include "front/client/client_private.h"

Conn *client_conn(Client *client) {
    return &client->conn;
}

Port *client_port(Client *client) {
    return &client->port;
}

Client *client_of_port(Port *port) {
    return CONTAINER_OF(port, Client, port);
}

ClientDialect *client_dialect(const Client *client) {
    return client->dialect;
}

const AuthUser *client_user(const Client *client) {
    return client->user;
}

Account *client_account(const Client *client) {
    return client->account;
}

uint64_t client_payload_max(const Client *client) {
    return client->payload_max;
}

bool client_has_room_for_subs(const Client *client, size_t count) {
    return client->subs.len + count <= client->subs_max;
}

Sub *client_find_sub(const Client *client, Slice sid) {
    return sub_table_get(&client->subs, sid);
}

void client_pause(Client *client) {
    conn_pause_reading(&client->conn, PAUSE_REQUEST);
}

void client_resume(Client *client) {
    if (!(client->conn.pauses & PAUSE_REQUEST))
        return;
    client->conn.last_input_ns = client->conn.home->now_ns;
    conn_resume_reading(&client->conn, PAUSE_REQUEST);
}

static void on_timer(Timer *timer) {
    Client *client = CONTAINER_OF(timer, Client, timer);
    client->dialect->ops->on_timer(client);
}

void client_set_timer(Client *client, uint64_t due_ns) {
    timer_cancel(client->conn.home, &client->timer);
    timer_init(&client->timer, on_timer);
    timer_set(client->conn.home, &client->timer, due_ns);
}
