#include "front/client/request_client.h"

#include "front/client/client_private.h"

Worker *request_client_place(Clients *main, uint64_t *out_cid) {
    ASSERT_HOME(main);
    if (main->main->open >= main->options->max_connections)
        return NULL;
    *out_cid = clients_next_id(main);
    return clients_count_new(main);
}

void request_client_init(RequestClient *client, Clients *clients, uint64_t cid,
                         const RequestClientOps *ops) {
    ASSERT_HOME(clients);
    *client = (RequestClient){.ops = ops, .clients = clients, .cid = cid};
    map64_put(&clients->request_clients, cid, client);
}

void request_client_abandon(Clients *clients) {
    closed_client_send_gone(clients);
}

uint64_t request_clients_max(const Clients *clients) {
    return clients->options->max_connections;
}

static void leave_account(RequestClient *client) {
    if (client->place == PLACE_NONE)
        return;
    const size_t account = account_index(client->account);
    client->clients->by_account[account].open--;
    clients_post_request_client(client, ACCOUNT_LEAVE);
    client->place = PLACE_NONE;
}

static void join_account(RequestClient *client, size_t account, AccountPlace place) {
    Clients *clients = client->clients;
    const bool is_limited = clients_account_is_limited(clients, account);

    if (!client->account || account_index(client->account) != account)
        clients->by_account[account].total++;
    client->account = bus_account(clients->home->bus, account);
    client->place = place;
    client->admission = is_limited ? ADMISSION_PENDING : ADMISSION_GRANTED;
    clients->by_account[account].open++;
    clients_post_request_client(client, ACCOUNT_JOIN);
    if (is_limited)
        clients_post_request_client(client, ACCOUNT_ASK);
}

void request_client_on_idle(RequestClient *client) {
    if (client->account &&
        clients_account_is_limited(client->clients, account_index(client->account)))
        leave_account(client);
}

void request_client_done(RequestClient *client, const char *reason) {
    ClientInfo info;

    request_client_info(client, &info);
    info.reason = reason;
    leave_account(client);
    map64_remove(&client->clients->request_clients, client->cid);
    closed_client_send_info(client->clients, &info);
    buf_done(&client->user);
}

Admission request_client_admit(RequestClient *client, const AuthUser *user, bool has_login) {
    const AccountPlace place = has_login ? PLACE_LOGIN : PLACE_ANONYMOUS;
    const bool is_token = user->name.len == 0 && user->password.len > 0;

    buf_clear(&client->user);
    buf_append(&client->user, is_token ? LIT("[REDACTED]") : user->name);
    if (client->place != place || account_index(client->account) != user->account) {
        leave_account(client);
        join_account(client, user->account, place);
    }
    if (client->admission == ADMISSION_REFUSED)
        leave_account(client);
    return client->admission;
}

void request_client_on_verdict(RequestClient *client, size_t account, bool is_admitted) {
    if (client->place == PLACE_NONE || account_index(client->account) != account ||
        client->admission != ADMISSION_PENDING)
        return;
    client->admission = is_admitted ? ADMISSION_GRANTED : ADMISSION_REFUSED;
    client->ops->resume(client);
}

void request_client_report_refusal(const RequestClient *client, Slice claimed_user) {
    enum { GLOBAL_ACCOUNT = 0 };
    const ClientsEvents *events = &client->clients->events;
    ClientInfo info;

    if (!events->on_auth_error)
        return;
    client->ops->describe(client, &info);
    info.cid = client->cid;
    info.user = claimed_user;
    info.reason = close_reason_text(CLOSE_AUTH_FAILURE);
    events->on_auth_error(events->cookie, client->clients->home, &info, GLOBAL_ACCOUNT,
                          info.reason);
}

bool request_client_find_account(RequestClient *client, Slice account) {
    const ClientsDirectory *directory = &client->clients->directory;
    if (directory->ask)
        directory->ask(directory->cookie, client->clients->home, client->cid, account);
    return directory->ask != NULL;
}

RequestClient *request_client_find(const Clients *clients, uint64_t cid) {
    return map64_get(&clients->request_clients, cid);
}

RequestClient *request_clients_next(const Clients *clients, size_t *at) {
    uint64_t cid;
    void *client;
    return map64_next(&clients->request_clients, at, &cid, &client) ? client : NULL;
}

void request_client_info(const RequestClient *client, ClientInfo *out) {
    client->ops->describe(client, out);
    out->cid = client->cid;
    out->user = buf_slice(&client->user);
    if (client->account) {
        out->account = out->account_name = account_name(client->account);
        out->account_index = account_index(client->account);
    }
}

void request_client_close(RequestClient *client, CloseReason reason) {
    client->reason = reason;
    client->ops->close(client);
}

void request_client_close_when_idle(RequestClient *client, CloseReason reason) {
    client->reason = reason;
    client->ops->close_when_idle(client);
}
