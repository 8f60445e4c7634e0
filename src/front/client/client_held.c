/* Defers a CONNECT that this worker cannot decide yet. The client is not read meanwhile. When the
 * missing answer has come, the CONNECT is processed again. */
#include "base/mem.h"
#include "front/client/client_private.h"

struct HeldConnect {
    bool was_retried;
    size_t len;
    char json[];
};

void client_forget_held(Client *client) {
    if (client->held)
        explicit_bzero(client->held->json, client->held->len);
    mem_free(client->held);
    client->held = NULL;
}

bool client_hold_for_account(Client *client, Slice json, Slice account) {
    Clients *clients = client->clients;
    if (client->held || !clients->directory.ask)
        return false;
    client->held = mem_zalloc(sizeof *client->held + json.len);
    client->held->len = json.len;
    memcpy(client->held->json, json.ptr, json.len);
    conn_pause_reading(&client->conn, PAUSE_LOGIN);
    clients->directory.ask(clients->directory.cookie, clients->home, client->cid, account);
    return true;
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
    if (!client->held || client->held->was_retried)
        return;
    /* A copy, as a refusal frees client->held. */
    Slice json = arena_copy(clients->home->turn, slice_from(client->held->json, client->held->len));
    client->held->was_retried = true;
    conn_resume_reading(&client->conn, PAUSE_LOGIN);
    client_connect(client, json);
    client_forget_held(client);
}
