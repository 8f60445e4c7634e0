/* Defers a CONNECT that this worker cannot decide yet. The client is not read meanwhile. When the
 * missing answer has come, the CONNECT is processed again. */
#include "base/mem.h"
#include "front/client/client_private.h"

struct HeldConnect {
    Wait wait;
    Client *client;
    void (*done)(Client *client, WaitEnd end); /* NULL: it waits for the resolver */
    bool has_asked_resolver, was_retried;
    size_t len;
    char json[];
};

void client_forget_held(Client *client) {
    if (client->held) {
        wait_cancel(&client->held->wait);
        explicit_bzero(client->held->json, client->held->len);
    }
    mem_free(client->held);
    client->held = NULL;
}

static void on_wait_end(Wait *wait, WaitEnd end) {
    const HeldConnect *held = CONTAINER_OF(wait, HeldConnect, wait);
    held->done(held->client, end);
}

/* A CONNECT that is being retried may be held once more. */
Wait *client_hold(Client *client, Slice json, void (*done)(Client *client, WaitEnd end)) {
    if (!client->held) {
        client->held = mem_alloc(sizeof *client->held + json.len);
        *client->held = (HeldConnect){.wait.done = on_wait_end, .client = client, .len = json.len};
        link_init(&client->held->wait.link);
        memcpy(client->held->json, json.ptr, json.len);
    }
    client->held->done = done;
    client->held->was_retried = false;
    conn_pause_reading(&client->conn, PAUSE_LOGIN);
    return &client->held->wait;
}

bool client_hold_for_account(Client *client, Slice json, Slice account) {
    Clients *clients = client->clients;
    if ((client->held && client->held->has_asked_resolver) || !clients->directory.ask)
        return false;
    (void)client_hold(client, json, NULL);
    client->held->has_asked_resolver = true;
    clients->directory.ask(clients->directory.cookie, clients->home, client->cid, account);
    return true;
}

void client_retry_held(Client *client) {
    /* A copy, as a refusal frees client->held. */
    Slice json =
        arena_copy(client->clients->home->turn, slice_from(client->held->json, client->held->len));
    client->held->was_retried = true;
    conn_resume_reading(&client->conn, PAUSE_LOGIN);
    client_connect(client, json);
    if (client->held && client->held->was_retried)
        client_forget_held(client);
}

void clients_retry(Clients *clients, uint64_t cid) {
    RequestClient *request_client = request_client_find(clients, cid);
    if (request_client) {
        request_client->ops->resume(request_client);
        return;
    }
    Client *client = map64_get(&clients->by_cid, cid);
    if (!client || !client_is_open(client))
        return;
    if (client->callout) {
        client_finish_callout(client);
        return;
    }
    if (client->held && !client->held->done && !client->held->was_retried)
        client_retry_held(client);
}
