/* The limit on an account's connections. The main worker counts them, admits new ones, and has the
 * newest closed when there are too many. */

#include "base/mem.h"
#include "base/sort.h"
#include "cluster/connection_counts.h"
#include "front/client/client_private.h"
#include "monitor/gather.h"

static uint64_t *open_of(Clients *main, size_t account) {
    ClientsMain *own = main->main;
    while (own->open_by_account.len <= account)
        vec_push(&own->open_by_account, 0);
    return &own->open_by_account.at[account];
}

static uint64_t *anonymous_of(Clients *main, size_t account) {
    ClientsMain *own = main->main;
    while (own->anonymous_by_account.len <= account)
        vec_push(&own->anonymous_by_account, 0);
    return &own->anonymous_by_account.at[account];
}

bool clients_account_is_limited(const Clients *clients, size_t account) {
    const ClientOptions *options = clients->options;
    return account < options->account_limit_count &&
           options->account_limits[account].has_max_connections;
}

/* Accounts come only while no worker runs. */
static Slice name_of(const Clients *main, size_t account) {
    return account_name(bus_account(main->home->all[0]->bus, account));
}

static ConnectionRoom room_of(const Clients *main, size_t account) {
    if (!clients_account_is_limited(main, account))
        return (ConnectionRoom){UINT64_MAX, UINT64_MAX};
    return connection_counts_room(main->home->cluster, name_of(main, account), CONNECTION_CLIENT,
                                  main->options->account_limits[account].max_connections);
}

/* ---- clients that come and go ---- */

/* To the main worker and, for ACCOUNT_ASK, back. */
typedef struct AccountMail {
    Mail mail; /* first */
    AccountEvent event;
    bool is_anonymous, is_admitted;
    uint64_t cid;
    size_t account;
    Worker *from;
} AccountMail;

static void verdict_arrives(Worker *here, Mail *mail) {
    AccountMail *asked = CONTAINER_OF(mail, AccountMail, mail);
    RequestClient *request_client = request_client_find(here->clients, asked->cid);
    if (request_client)
        request_client_on_verdict(request_client, asked->account, asked->is_admitted);
    else
        client_on_account_verdict(here->clients, asked->cid, asked->is_admitted);
    mem_free(asked);
}

/* The other servers never hear of a client that is refused. */
static void event_arrives(Worker *here, Mail *mail) {
    AccountMail *news = CONTAINER_OF(mail, AccountMail, mail);
    Clients *main = here->clients;
    uint64_t *open = open_of(main, news->account);

    if (news->event == ACCOUNT_ASK) {
        /* For each other request without a login, one place stays free. */
        const uint64_t spare = news->is_anonymous ? *anonymous_of(main, news->account) - 1 : 0;
        news->is_admitted = *open + spare <= room_of(main, news->account).to_admit;
        if (news->is_admitted)
            connection_counts_set(here->cluster, name_of(main, news->account), CONNECTION_CLIENT,
                                  *open);
        news->mail.arrive = verdict_arrives;
        worker_post(here, news->from, &news->mail);
        return;
    }
    const uint64_t change = news->event == ACCOUNT_JOIN ? 1 : (uint64_t)-1;
    *open += change;
    if (news->is_anonymous)
        *anonymous_of(main, news->account) += change;
    if (here->cluster)
        connection_counts_lower(here->cluster, name_of(main, news->account), CONNECTION_CLIENT,
                                *open);
    mem_free(news);
}

static void post_event(Worker *home, AccountMail content) {
    AccountMail *news = mem_alloc(sizeof *news);
    *news = content;
    news->mail.arrive = event_arrives;
    news->from = home;
    worker_post(home, home->all[home->count], &news->mail);
}

void clients_post_account(Clients *clients, uint64_t cid, size_t account, AccountEvent event) {
    post_event(clients->home, (AccountMail){.event = event, .cid = cid, .account = account});
}

void clients_post_request_client(const RequestClient *client, AccountEvent event) {
    post_event(client->clients->home,
               (AccountMail){.event = event,
                             .is_anonymous = client->place == PLACE_ANONYMOUS,
                             .cid = client->cid,
                             .account = account_index(client->account)});
}

/* ---- too many ---- */

/* Visits the workers twice: to list the account's clients, and to close the newest of them. */
typedef struct Trim {
    Gather gather;
    size_t account, kept;
    VEC(uint64_t) cids;
} Trim;

static void list_clients(Gather *gather, Worker *here) {
    Trim *trim = CONTAINER_OF(gather, Trim, gather);
    uint64_t cid;
    void *value;
    for (size_t i = 0; map64_next(&here->clients->by_cid, &i, &cid, &value);) {
        const Client *client = value;
        if (client_is_open(client) && client->account &&
            account_index(client->account) == trim->account)
            vec_push(&trim->cids, cid);
    }
    const RequestClient *each;
    for (size_t i = 0; (each = request_clients_next(here->clients, &i));)
        if (each->reason == CLOSE_NONE && each->place != PLACE_NONE &&
            account_index(each->account) == trim->account)
            vec_push(&trim->cids, each->cid);
}

static void close_newest(Gather *gather, Worker *here) {
    const Trim *trim = CONTAINER_OF(gather, Trim, gather);
    for (size_t i = trim->kept; i < trim->cids.len; i++) {
        Client *client = map64_get(&here->clients->by_cid, trim->cids.at[i]);
        if (client)
            client_close(client, CLOSE_MAX_ACCOUNT_CONNECTIONS,
                         "maximum account active connections exceeded");
        RequestClient *request_client = request_client_find(here->clients, trim->cids.at[i]);
        if (request_client)
            request_client_close_when_idle(request_client, CLOSE_MAX_ACCOUNT_CONNECTIONS);
    }
}

static void trim_free(Gather *gather) {
    Trim *trim = CONTAINER_OF(gather, Trim, gather);
    vec_done(&trim->cids);
    mem_free(trim);
}

static void on_listed(Gather *gather) {
    Trim *trim = CONTAINER_OF(gather, Trim, gather);
    trim->kept = room_of(gather->main->clients, trim->account).to_keep;
    sort_vec(&trim->cids, compare_u64);
    gather->visit = close_newest;
    gather->finish = trim_free;
    gather_start(gather, gather->main);
}

void clients_trim_account(Clients *main, size_t account) {
    ASSERT_HOME(main);
    if (*open_of(main, account) <= room_of(main, account).to_keep)
        return;
    Trim *trim = mem_alloc(sizeof *trim);
    *trim = (Trim){.gather = {.visit = list_clients, .finish = on_listed}, .account = account};
    gather_start(&trim->gather, main->home);
}

void clients_on_new_quotas(Clients *main) {
    for (size_t i = 0; i < main->main->open_by_account.len; i++) {
        connection_counts_set(main->home->cluster, name_of(main, i), CONNECTION_CLIENT,
                              clients_account_is_limited(main, i) ? *open_of(main, i) : 0);
        clients_trim_account(main, i);
    }
}
