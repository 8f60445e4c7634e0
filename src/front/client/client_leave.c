/* Removes the subscriptions of a client that is closed. Very many go in steps: they get nothing
 * meanwhile, and the client is freed after the last of them. */
#include "base/log.h"
#include "base/mem.h"
#include "front/client/client_private.h"
#include "io/chore.h"

struct ClientLeave {
    Chore chore; /* first */
    Client *client;
    SubTable subs;
    uint32_t at;
    bool owns_client;
};

static void deliver_nothing(Port *port, Sub *sub, const Message *message) {
    (void)port;
    (void)sub;
    (void)message;
}

static const PortOps left_port_ops = {.kind = PORT_CLIENT, .deliver = deliver_nothing};

/* Every worker learns of each removal, and would take all that has piled up in one turn. */
static bool step(Chore *chore) {
    ClientLeave *leave = (ClientLeave *)chore;
    if (bus_has_worker_behind(leave->client->clients->home->bus))
        return false;
    for (unsigned i = 0; i < CLIENT_SUBS_PER_TURN; i++) {
        Sub *sub = sub_table_next(&leave->subs, &leave->at);
        if (!sub) {
            if (leave->client->port.is_leaving)
                port_end_leaving(&leave->client->port);
            return true;
        }
        sub_remove(sub);
    }
    return false;
}

/* The bus frees the subscriptions that are left. */
static void end(Chore *chore) {
    ClientLeave *leave = (ClientLeave *)chore;
    leave->client->leave = NULL;
    if (leave->owns_client)
        client_free(leave->client);
    sub_table_done(&leave->subs);
    mem_free(leave);
}

/* Removes a turn's worth, so that other servers stop choosing them too. False: more are left. */
static bool leave_queue_groups(SubTable *subs) {
    unsigned removed = 0;
    Sub *sub;
    for (uint32_t at = 0; (sub = sub_table_next(subs, &at));) {
        if (!sub->queue_len)
            continue;
        if (removed++ == CLIENT_SUBS_PER_TURN)
            return false;
        sub_table_skip(subs, at);
        sub_remove(sub);
    }
    return true;
}

void client_leave(Client *client) {
    if (client->subs.len <= CLIENT_SUBS_PER_TURN || client->dialect || log_wants(LOG_TRACE_LEVEL)) {
        client_remove_subs(client);
        return;
    }
    ClientLeave *leave = client->leave = mem_alloc(sizeof *leave);
    *leave = (ClientLeave){.chore = {.owner = client->clients, .step = step, .end = end},
                           .client = client,
                           .subs = client->subs};
    client->clients->stats.subscriptions -= client->subs.len;
    client->subs = (SubTable){0};
    client->port.ops = &left_port_ops;
    if (client->had_queue && !leave_queue_groups(&leave->subs))
        port_begin_leaving(&client->port);
    chore_begin(client->clients->home, &leave->chore);
}

void client_free_when_left(Client *client) {
    if (client->leave)
        client->leave->owns_client = true;
    else
        client_free(client);
}
