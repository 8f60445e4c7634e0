#include "front/client/clients.h"

#include "base/log.h"
#include "base/mem.h"
#include "front/client/client_private.h"
#include "front/client/key/key_login.h"
#include "io/chore.h"

/* A new connection on its way to its worker. */
typedef struct AcceptMail {
    Mail mail; /* first */
    const ClientProtocol *protocol;
    int fd;
    ConnCodec *codec;       /* NULL: none */
    ClientCookies *cookies; /* the same */
    ClientDialect *dialect; /* the same */
    const char *refusal;    /* static; NULL: it may come */
    uint64_t cid;
} AcceptMail;

static bool is_main(const Worker *worker) {
    return worker->index == worker->count;
}

static ClientsMain *main_new(const Worker *home, const ClientOptions *options) {
    ClientsMain *main = mem_zalloc(sizeof *main);
    main->open_by_worker = mem_zalloc((home->count + 1) * sizeof *main->open_by_worker);
    main->ring_cap = options->max_closed_clients;
    timer_init(&main->end_timer, clients_on_end_timer);
    return main;
}

void clients_add_accounts(Clients *clients) {
    size_t before = clients->account_count,
           now = clients->home->bus ? bus_account_count(clients->home->bus) : 0;
    clients->by_account = mem_realloc(clients->by_account, (now + 1) * sizeof *clients->by_account);
    memset(&clients->by_account[before], 0, (now + 1 - before) * sizeof *clients->by_account);
    clients->members = mem_realloc(clients->members, (now + 1) * sizeof(List *));
    for (size_t i = before; i < now; i++) {
        clients->members[i] = mem_alloc(sizeof(List));
        list_init(clients->members[i]);
    }
    clients->account_count = now;
}

Status clients_new(Worker *home, HashChecks *checks, const ClientOptions *options,
                   const AuthOptions *auth, Buf *out_error, Clients **out_clients) {
    Credentials *credentials;
    Status status = credentials_new(auth, out_error, &credentials);
    if (status != OK)
        return status;
    Clients *clients = mem_zalloc(sizeof *clients);
    clients->home = home;
    clients->checks = checks;
    clients->owned = owned_options_new(options);
    clients->options = &clients->owned->options;
    clients->credentials = credentials;
    nonce_secret_new(&clients->nonce_secret);
    clients_add_accounts(clients);
    list_init(&clients->stalled);
    list_init(&clients->waiting_for_streams);
    clients->stream_wait.drained = client_on_stream_drained;
    timer_init(&clients->stall_timer, client_on_stall_timer);
    timer_init(&clients->closing_timer, clients_on_closing_timer);
    if (is_main(home))
        clients->main = main_new(home, options);
    *out_clients = clients;
    return OK;
}

static void main_free(Clients *clients) {
    clients_forget_closed(clients);
    vec_done(&clients->main->open_by_account);
    vec_done(&clients->main->anonymous_by_account);
    mem_free(clients->main->open_by_worker);
    mem_free(clients->main);
}

void clients_free(Clients *clients) {
    uint64_t cid;
    void *client;

    if (!clients)
        return;
    chores_abandon(clients->home, clients);
    for (size_t i = 0; map64_next(&clients->by_cid, &i, &cid, &client);) {
        client_discard(client);
    }
    map64_done(&clients->by_cid);
    map64_done(&clients->request_clients);
    client_forget_presences(clients);
    key_logins_free(clients);
    if (clients->main)
        main_free(clients);
    credentials_free(clients->credentials);
    owned_options_free(clients->owned);
    mem_free(clients->by_account);
    for (size_t i = 0; i < clients->account_count; i++)
        mem_free(clients->members[i]);
    mem_free(clients->members);
    mem_free(clients);
}

void clients_set_events(Clients *clients, const ClientsEvents *events) {
    clients->events = *events;
}

void clients_set_directory(Clients *clients, const ClientsDirectory *directory) {
    clients->directory = *directory;
}

static void accept_arrives(Worker *here, Mail *mail) {
    AcceptMail *accepted = CONTAINER_OF(mail, AcceptMail, mail);
    client_open(here->clients, accepted->protocol, accepted->fd, accepted->codec, accepted->cookies,
                accepted->dialect, accepted->cid, accepted->refusal);
    mem_free(accepted);
}

/* The one with the fewest; the first of them. */
static unsigned quietest_worker(const Clients *clients) {
    unsigned best = 0;
    for (unsigned i = 1; i < clients->home->count; i++) {
        if (clients->main->open_by_worker[i] < clients->main->open_by_worker[best])
            best = i;
    }
    return best;
}

Worker *clients_count_new(Clients *main) {
    const unsigned to = quietest_worker(main);
    main->main->open++;
    main->main->open_by_worker[to]++;
    main->stats.total++;
    return main->home->all[to];
}

/* Handshakes cost the server more than those who ask for them. */
static bool is_too_quick(Clients *main) {
    ClientsMain *own = main->main;
    const ClientOptions *options = main->options;
    if (options->tls[LISTENER_NATS].context == NULL || options->tls_rate_limit == 0)
        return false;
    if (main->home->now_ns - own->rate_began_ns >= NS_PER_S) {
        own->rate_began_ns = main->home->now_ns;
        own->handshakes = 0;
    }
    if (++own->handshakes == options->tls_rate_limit + 1)
        LOG_WARNING("Rejected connections due to TLS rate limiting:", "more than %llu in a second",
                    (unsigned long long)options->tls_rate_limit);
    return own->handshakes > options->tls_rate_limit;
}

static const char *refusal_of(Clients *main, bool is_of_client_port) {
    if (main->main->open >= main->options->max_connections)
        return "maximum connections exceeded";
    if (is_of_client_port && is_too_quick(main))
        return "Connection throttling is active. Please try again later.";
    return NULL;
}

static void accept_any(Clients *main, const ClientProtocol *protocol, int fd, ConnCodec *codec,
                       ClientCookies *cookies, ClientDialect *dialect) {
    ASSERT_HOME(main);
    ClientsMain *own = main->main;
    AcceptMail *accepted = mem_zalloc(sizeof *accepted);

    accepted->mail.arrive = accept_arrives;
    accepted->protocol = protocol;
    accepted->fd = fd;
    accepted->codec = codec;
    accepted->cookies = cookies;
    accepted->dialect = dialect;
    accepted->cid = ++own->last_cid;
    accepted->refusal = refusal_of(main, protocol->listener == LISTENER_NATS);
    worker_post(main->home, clients_count_new(main), &accepted->mail);
}

uint64_t clients_next_id(Clients *main) {
    ASSERT_HOME(main);
    return ++main->main->last_cid;
}

void clients_accept(Clients *main, int fd) {
    accept_any(main, &CLIENT_NATS, fd, NULL, NULL, NULL);
}

void clients_accept_websocket(Clients *main, int fd, ConnCodec *codec, ClientCookies *cookies) {
    accept_any(main, &CLIENT_WEBSOCKET, fd, codec, cookies, NULL);
}

void clients_accept_dialect(Clients *main, const ClientProtocol *protocol, int fd, ConnCodec *codec,
                            ClientDialect *dialect) {
    accept_any(main, protocol, fd, codec, NULL, dialect);
}

const Credentials *clients_credentials(const Clients *clients) {
    return clients->credentials;
}

bool clients_websocket_needs_login(const Clients *clients) {
    return auth_anonymous(clients->credentials, AUTH_WEBSOCKET) == NULL;
}
