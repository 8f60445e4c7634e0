/* Closes clients on the server's behalf: at shutdown, in lame duck mode, or by a kick. */
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "front/client/client_private.h"

/* An order from the main worker to the clients of one worker. */
typedef struct Order Order;
struct Order {
    Mail mail; /* first */
    void (*obey)(Clients *clients, Order *order);
    OwnedOptions *owned;      /* reload; taken by whoever obeys */
    Credentials *credentials; /* reload; taken */
    uint64_t cid;
    uint64_t grace_ns, duration_ns;
    uint64_t excess; /* so many are to be closed */
};

/* Lame duck closes this often, a few each time. */
enum { CLOSING_STEP_MS = 50 };
/* After the time to flush, workers get this long to tell that all is closed. */
enum { END_SLACK_MS = 1000 };

static void order_arrives(Worker *here, Mail *mail) {
    Order *order = CONTAINER_OF(mail, Order, mail);
    order->obey(here->clients, order);
    mem_free(order);
}

static Order *order_new(void (*obey)(Clients *clients, Order *order)) {
    Order *order = mem_zalloc(sizeof *order);
    order->mail.arrive = order_arrives;
    order->obey = obey;
    return order;
}

static void send_order(Clients *main, unsigned to, Order *order) {
    worker_post(main->home, main->home->all[to], &order->mail);
}

/* Libraries take nothing but the PONG as the answer to CONNECT and PING. The INFO that follows that
 * PONG has the news. */
static void send_info_update(Client *client) {
    if (client_is_open(client) && client->protocol_level == 1 && client->is_first_pong_sent)
        client_send_info(client, INFO_UPDATE);
}

static void close_for_loss(Client *client, Status why) {
    CLIENT_LOG(client, LOG_INFO_LEVEL, "no longer authorized");
    if (why == ERR_NOT_FOUND)
        client_close(client, CLOSE_AUTH_EXPIRED, "Account Authentication Expired");
    else if (why == ERR_CLOSED)
        client_close(client, CLOSE_REVOKED, "User Authentication Revoked");
    else if (why == ERR_EXISTS) /* without an error, which would keep it from coming back */
        client_close(client, CLOSE_AUTH_FAILURE, NULL);
    else
        client_refuse_for(client, CLOSE_AUTH_FAILURE);
}

static bool have_same_permissions(const AuthUser *a, const AuthUser *b) {
    if (!a->permissions || !b->permissions)
        return a->permissions == b->permissions;
    return permissions_options_equal(permissions_options(a->permissions),
                                     permissions_options(b->permissions));
}

static void keep_or_close(Client *client, const AuthUser *user, Status why,
                          const ClientOptions *before) {
    if (!client_is_open(client))
        return;
    if (!client_is_still_pinned(client)) {
        auth_release(user);
        CLIENT_LOG(client, LOG_INFO_LEVEL, "%s", TLS_NOT_PINNED);
        client_close(client, CLOSE_TLS_HANDSHAKE, NULL);
        return;
    }
    if (!client->user) { /* not authenticated yet */
        client_apply_limits(client);
        return;
    }
    const uint64_t payload_max = client->payload_max, subs_max = client->subs_max;
    if (!user) {
        close_for_loss(client, why);
        return;
    }
    const bool has_same_permissions = have_same_permissions(client->user, user);
    client_rebind(client, user);
    if (client->proxy
            ? !auth_trusts_proxy(client->clients->credentials, slice_of_text(client->proxy))
            : user->needs_proxy) {
        client_refuse_for(client, client->proxy ? CLOSE_PROXY_NOT_TRUSTED : CLOSE_PROXY_REQUIRED);
        return;
    }
    if (!has_same_permissions || client->subs_max != subs_max ||
        client->clients->options->max_sub_tokens != before->max_sub_tokens)
        client_recheck_subs(client, client->subs_max < subs_max);
    /* As in nats-server, a client is not told that the server's own limit has fallen. */
    if (client->payload_max > payload_max ||
        (client->payload_max < payload_max &&
         client->payload_max < client->clients->options->max_payload))
        send_info_update(client);
}

static void obey_reload(Clients *clients, Order *order) {
    Credentials *old = clients->credentials;
    OwnedOptions *old_options = clients->owned;
    VEC(Client *) all = {0};
    Status why = ERR_DENIED;
    uint64_t cid;
    void *client;

    clients->owned = order->owned;
    clients->options = &order->owned->options;
    clients->credentials = order->credentials;
    for (size_t i = 0; map64_next(&clients->by_cid, &i, &cid, &client);)
        vec_push(&all, client);
    for (size_t i = 0; i < all.len; i++) {
        const AuthUser *was = all.at[i]->user;
        const AuthUser *user = was && !was->key ? auth_same_user(clients->credentials, was,
                                                                 client_way(all.at[i]), &why)
                                                : was;
        keep_or_close(all.at[i], user, why, &old_options->options);
    }
    vec_done(&all);
    credentials_free(old);
    owned_options_free(old_options);
    if (clients->main)
        clients_on_new_quotas(clients);
}

static void obey_tell(Clients *clients, Order *order) {
    OwnedOptions *old = clients->owned;
    uint64_t cid;
    void *client;

    clients->owned = order->owned;
    clients->options = &order->owned->options;
    for (size_t i = 0; map64_next(&clients->by_cid, &i, &cid, &client);)
        send_info_update(client);
    owned_options_free(old);
}

static void obey_close_excess(Clients *clients, Order *order) {
    uint64_t cid, left = order->excess;
    void *client;
    RequestClient *each;

    /* These go first: they have no state to lose. */
    for (size_t i = 0; left > 0 && (each = request_clients_next(clients, &i)); left--)
        request_client_close_when_idle(each, CLOSE_MAX_CONNECTIONS);
    for (size_t i = 0; left > 0 && map64_next(&clients->by_cid, &i, &cid, &client);) {
        if (!client_is_open(client))
            continue;
        client_close(client, CLOSE_MAX_CONNECTIONS, "maximum connections exceeded");
        left--;
    }
}

/* open: on each worker; overwritten. Takes from those that have most. */
static void close_excess(Clients *main, uint64_t *open, uint64_t max) {
    unsigned count = main->home->count;
    uint64_t sum = 0;

    for (unsigned i = 0; i < count; i++)
        sum += open[i];
    while (sum > max) {
        unsigned most = 0;
        uint64_t second = 0;
        for (unsigned i = 1; i < count; i++)
            most = open[i] > open[most] ? i : most;
        for (unsigned i = 0; i < count; i++)
            second = i != most && open[i] > second ? open[i] : second;
        uint64_t share = open[most] > second ? open[most] - second : 1;
        Order *order = order_new(obey_close_excess);
        order->excess = share < sum - max ? share : sum - max;
        open[most] -= order->excess;
        sum -= order->excess;
        send_order(main, most, order);
    }
}

/* A client that leaves just now still counts, so that one more may have to go. */
static void enforce_max_connections(Clients *main, const ClientOptions *options) {
    unsigned count = main->home->count;
    uint64_t *open = mem_alloc(count * sizeof *open);

    memcpy(open, main->main->open_by_worker, count * sizeof *open);
    close_excess(main, open, options->max_connections);
    mem_free(open);
}

Status clients_reload(Clients *main, const ClientOptions *options, const AuthOptions *auth,
                      Buf *out_error) {
    ASSERT_HOME(main);
    Credentials *credentials;

    Status status = credentials_new(auth, out_error, &credentials);
    if (status != OK)
        return status;
    for (unsigned i = 0; i <= main->home->count; i++) {
        Order *order = order_new(obey_reload);
        if (credentials) {
            order->credentials = credentials;
            credentials = NULL;
        } else {
            status = credentials_new(auth, NULL, &order->credentials);
            ASSERT(status == OK); /* the same input as just before */
        }
        order->owned = owned_options_new(options);
        send_order(main, i, order);
    }
    enforce_max_connections(main, options);
    return OK;
}

void clients_tell(Clients *main, const ClientOptions *options) {
    ASSERT_HOME(main);
    for (unsigned i = 0; i <= main->home->count; i++) {
        Order *order = order_new(obey_tell);
        order->owned = owned_options_new(options);
        send_order(main, i, order);
    }
}

static void obey_lame_duck(Clients *clients, Order *order) {
    uint64_t cid, now_ns = clients->home->now_ns;
    void *client;
    RequestClient *each;

    clients->is_lame_duck = true;
    for (size_t i = 0; (each = request_clients_next(clients, &i));)
        request_client_close_when_idle(each, CLOSE_SHUTDOWN);
    for (size_t i = 0; map64_next(&clients->by_cid, &i, &cid, &client);)
        send_info_update(client);
    clients->closing_at = 0;
    clients->closing_until_ns = now_ns + order->grace_ns + order->duration_ns;
    timer_set(clients->home, &clients->closing_timer, now_ns + order->grace_ns);
}

static Client *next_to_close(Clients *clients) {
    uint64_t cid;
    void *client;
    while (map64_next(&clients->by_cid, &clients->closing_at, &cid, &client)) {
        if (client_is_open(client))
            return client;
    }
    return NULL;
}

static bool may_delay_shutdown(const Client *client) {
    return client->dialect && client->dialect->ops->delays_shutdown;
}

/* False: the client is closed later. */
static bool close_if_answered(Client *client) {
    if (may_delay_shutdown(client) && client->dialect->ops->delays_shutdown(client))
        return false;
    client_close(client, CLOSE_SHUTDOWN, NULL);
    return true;
}

size_t clients_close_when_answered(Clients *clients) {
    size_t waiting = 0;
    uint64_t cid;
    void *client;

    for (size_t i = 0; map64_next(&clients->by_cid, &i, &cid, &client);)
        if (client_is_open(client) && may_delay_shutdown(client))
            waiting += !close_if_answered(client);
    return waiting;
}

static void close_request_clients(Clients *clients) {
    RequestClient *each;
    for (size_t i = 0; (each = request_clients_next(clients, &i));)
        request_client_close(each, CLOSE_SHUTDOWN);
}

/* Closes the share of this step; at the end of the time all the rest. */
void clients_on_closing_timer(Timer *timer) {
    Clients *clients = CONTAINER_OF(timer, Clients, closing_timer);
    const uint64_t step_ns = (uint64_t)CLOSING_STEP_MS * NS_PER_MS, now_ns = clients->home->now_ns;
    uint64_t left_ns = clients->closing_until_ns > now_ns ? clients->closing_until_ns - now_ns : 0;
    uint64_t steps = left_ns / step_ns + 1;
    uint64_t share = (clients->stats.open + steps - 1) / steps;

    while (share > 0 && clients->stats.open > 0) {
        Client *client = next_to_close(clients);
        if (!client) {
            clients->closing_at = 0; /* some moved while others left */
            continue;
        }
        (void)close_if_answered(client);
        share--;
    }
    if (left_ns == 0)
        close_request_clients(clients);
    else if (clients->stats.open + clients->request_clients.len > 0)
        timer_set(clients->home, timer, now_ns + step_ns);
}

static void set_done(Clients *main, void (*done)(void *cookie), void *cookie) {
    main->main->done = done;
    main->main->cookie = cookie;
}

void clients_check_end(Clients *main) {
    ClientsMain *own = main->main;
    if (!own->done || own->open > 0)
        return;
    void (*done)(void *cookie) = own->done;
    own->done = NULL;
    timer_cancel(main->home, &own->end_timer);
    done(own->cookie);
}

void clients_on_end_timer(Timer *timer) {
    ClientsMain *own = CONTAINER_OF(timer, ClientsMain, end_timer);
    void (*done)(void *cookie) = own->done;
    own->done = NULL;
    if (done) {
        LOG_WARNING("clients did not close in time", "open=%llu", (unsigned long long)own->open);
        done(own->cookie);
    }
}

void clients_lame_duck(Clients *main, uint64_t grace_ns, uint64_t duration_ns,
                       void (*done)(void *cookie), void *cookie) {
    ASSERT_HOME(main);
    main->is_lame_duck = true;
    set_done(main, done, cookie);
    for (unsigned i = 0; i < main->home->count; i++) {
        Order *order = order_new(obey_lame_duck);
        order->grace_ns = grace_ns;
        order->duration_ns = duration_ns;
        send_order(main, i, order);
    }
    clients_check_end(main);
}

static void obey_shutdown(Clients *clients, Order *order) {
    uint64_t cid;
    void *client;

    timer_cancel(clients->home, &clients->closing_timer);
    close_request_clients(clients);
    for (size_t i = 0; map64_next(&clients->by_cid, &i, &cid, &client);) {
        Client *each = client;
        each->conn.write_deadline_ns = order->grace_ns;
        client_close(each, CLOSE_SHUTDOWN, NULL);
    }
}

void clients_shutdown(Clients *main, uint64_t flush_ns, void (*done)(void *cookie), void *cookie) {
    ASSERT_HOME(main);
    set_done(main, done, cookie);
    for (unsigned i = 0; i < main->home->count; i++) {
        Order *order = order_new(obey_shutdown);
        order->grace_ns = flush_ns > 0 ? flush_ns : NS_PER_MS;
        send_order(main, i, order);
    }
    timer_set(main->home, &main->main->end_timer,
              main->home->now_ns + flush_ns + (uint64_t)END_SLACK_MS * NS_PER_MS);
    clients_check_end(main);
}

static void obey_kick(Clients *clients, Order *order) {
    Client *client = map64_get(&clients->by_cid, order->cid);
    RequestClient *request_client = request_client_find(clients, order->cid);
    if (client)
        client_close(client, CLOSE_KICKED, NULL);
    else if (request_client)
        request_client_close(request_client, CLOSE_KICKED);
}

static void obey_send_lame_duck(Clients *clients, Order *order) {
    Client *client = map64_get(&clients->by_cid, order->cid);
    RequestClient *request_client = request_client_find(clients, order->cid);
    bool was_lame_duck = clients->is_lame_duck;
    if (request_client)
        request_client_close_when_idle(request_client, CLOSE_SHUTDOWN);
    if (!client)
        return;
    clients->is_lame_duck = true;
    send_info_update(client);
    clients->is_lame_duck = was_lame_duck;
}

static void send_order_about(Clients *main, uint64_t cid,
                             void (*obey)(Clients *clients, Order *order)) {
    ASSERT_HOME(main);
    for (unsigned i = 0; i < main->home->count; i++) {
        Order *order = order_new(obey);
        order->cid = cid;
        send_order(main, i, order);
    }
}

void clients_kick(Clients *main, uint64_t cid) {
    send_order_about(main, cid, obey_kick);
}

void clients_send_lame_duck(Clients *main, uint64_t cid) {
    send_order_about(main, cid, obey_send_lame_duck);
}
