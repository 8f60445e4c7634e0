/* The functions of client.h and client_logins.h that only a dialect calls. */
#include "auth/user_names.h"
#include "front/client/client_logins.h"
#include "front/client/client_private.h"
#include "front/client/key/key_login.h"
#include "proto/json_members.h"
#include "proto/subject.h"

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

Slice client_host(const Client *client) {
    return client_ip(client);
}

bool client_needs_login(const Client *client) {
    return auth_is_required(client->clients->credentials, client_way(client));
}

bool client_listener_has_user(const Client *client, Slice name) {
    return auth_has_user(client->clients->credentials, client_way(client), name);
}

bool client_may_name_login(const Client *client, Slice name) {
    return client_listener_has_user(client, name) || key_login_is_claimed(client->clients, name) ||
           auth_has_callout(client->clients->credentials);
}

static bool looks_like_jwt(Slice text) {
    return slice_starts_with(text, LIT("eyJ")) && subject_token_count(text) == 3;
}

/* An auth callout sees this JSON. */
void client_log_in(Client *client, Slice user, Slice password, Slice token) {
    Buf json = {0};

    buf_append_lit(&json, "{\"verbose\":false");
    json_add_text_unless_empty(&json, "user", user);
    json_add_text_unless_empty(&json, "pass", password);
    json_add_text_unless_empty(&json, "auth_token", token.len ? token : password);
    if (looks_like_jwt(password))
        json_add_text(&json, "jwt", password);
    buf_append_char(&json, '}');
    client->dialect->password = password;
    client->dialect->token = token;
    client_connect(client, buf_slice(&json));
    client->dialect->password = client->dialect->token = (Slice){0};
    explicit_bzero(json.ptr, json.len);
    buf_done(&json);
}

void client_log_out(Client *client) {
    client_forget_recheck(client);
    client_remove_subs(client);
    client_unbind(client);
    client->is_announced = false;
    timer_cancel(client->conn.home, &client->timer);
    timer_init(&client->timer, client_on_timer);
    client_start_timer(client);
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
