/* Removes the subscriptions of a client that is closed. Very many go in steps, and so do those of
 * many clients that close at once: they get nothing meanwhile, and the client is freed after the
 * last of them. */
#include "front/client/client_leave.h"

#include "base/log.h"
#include "base/mem.h"
#include "bus/mail_credit.h"
#include "io/chore.h"

/* Until a turn has spent so many budgets, the clients that close remove queue members at once. */
enum { QUEUE_BUDGETS_PER_TURN = 4 };

struct ClientLeave {
    Chore chore; /* first */
    Client *client;
    SubTable subs;
    uint32_t queue_at, at; /* of the walk for queue members, and of that for the rest */
    bool owns_client;
};

static void deliver_nothing(Port *port, Sub *sub, const Message *message) {
    (void)port;
    (void)sub;
    (void)message;
}

static const PortOps left_port_ops = {
    .kind = PORT_CLIENT, .deliver = deliver_nothing, .author = client_author};

/* They go first: other servers send to them until they hear of it. False: more may be left. */
static bool remove_queue_members(ClientLeave *leave) {
    for (unsigned removed = 0; removed < CLIENT_SUBS_PER_TURN;) {
        Sub *sub = sub_table_next(&leave->subs, &leave->queue_at);
        if (!sub)
            return true;
        if (!sub->queue_len)
            continue;
        sub_table_skip(&leave->subs, leave->queue_at);
        sub_remove(sub);
        removed++;
    }
    return false;
}

/* Every worker learns of each removal, and would take all that has piled up in one turn. A few
 * never wait: a flood of messages can keep a worker behind for as long as it lasts. Nor do queue
 * members wait for messages, which may be the ones that are rerouted because of them. */
static bool step(Chore *chore) {
    ClientLeave *leave = (ClientLeave *)chore;
    Port *port = &leave->client->port;
    if (leave->subs.len > CLIENT_SUBS_PER_TURN &&
        (port->is_leaving ? mail_credit_awaits_changes(port->home)
                          : bus_has_worker_behind(port->home->bus)))
        return false;
    if (port->is_leaving) {
        if (remove_queue_members(leave))
            port_end_leaving(port);
        return false;
    }
    for (unsigned i = 0; i < CLIENT_SUBS_PER_TURN; i++) {
        Sub *sub = sub_table_next(&leave->subs, &leave->at);
        if (!sub)
            return true;
        client_leave_sub(leave->client, sub);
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

static void leave_at_once(Client *client) {
    Sub *sub;

    for (uint32_t at = 0; client->subs.len && (sub = sub_table_next(&client->subs, &at));) {
        if (log_wants(LOG_TRACE_LEVEL))
            client_trace_delsub(client, sub);
        client_leave_sub(client, sub);
    }
    client->clients->stats.subscriptions -= client->subs.len;
    sub_table_done(&client->subs);
}

void client_leave(Client *client) {
    if (port_may_leave_at_once(&client->port, client->subs.len) || log_wants(LOG_TRACE_LEVEL)) {
        leave_at_once(client);
        return;
    }
    if (client->dialect)
        client->dialect->ops->on_leave(client);
    ClientLeave *leave = client->leave = mem_alloc(sizeof *leave);
    *leave = (ClientLeave){
        .chore = {.owner = client->clients, .step = step, .end = end, .spends_budget = true},
        .client = client,
        .subs = client->subs};
    client->clients->stats.subscriptions -= client->subs.len;
    client->subs = (SubTable){0};
    client->port.ops = &left_port_ops;
    if (client->had_queue && (worker_has_spent(client->port.home, QUEUE_BUDGETS_PER_TURN) ||
                              !remove_queue_members(leave)))
        port_begin_leaving(&client->port);
    chore_begin(client->clients->home, &leave->chore);
}

void client_free_when_left(Client *client) {
    if (client->leave)
        client->leave->owns_client = true;
    else
        client_free(client);
}
