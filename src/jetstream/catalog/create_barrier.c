#include "jetstream/catalog/create_barrier.h"

#include "base/mem.h"
#include "base/vec.h"
#include "jetstream/catalog/far_ask.h"

/* A server that stands still delays the answer by so much. */
#define BARRIER_WAIT_NS ((uint64_t)500 * NS_PER_MS)

typedef struct Barrier {
    Mail mail; /* to the catalog's worker */
    FarAsk ask;
    ApiCall *call;
    Buf answer;
} Barrier;

typedef struct RequestMail {
    Mail mail; /* to the account's home */
    size_t account;
    uint64_t ask;
    VEC(const FarServer *) servers;
} RequestMail;

static void send_requests(Worker *here, Mail *mail) {
    RequestMail *all = CONTAINER_OF(mail, RequestMail, mail);
    const FarRequest request = {.subject = CREATE_BARRIER_SUBJECT,
                                .reply = here->jetstream->options->server_name,
                                .payload = slice_from(&all->ask, sizeof all->ask)};

    for (size_t i = 0; i < all->servers.len; i++)
        (void)far_request_send(here->jetstream, bus_account(here->bus, all->account),
                               all->servers.at[i], &request);
    vec_done(&all->servers);
    mem_free(all);
}

static void on_end(FarAsk *ask) {
    Barrier *barrier = CONTAINER_OF(ask, Barrier, ask);

    api_finish(barrier->call, &barrier->answer);
    mem_free(barrier);
}

static void begin(Worker *here, Mail *mail) {
    Barrier *barrier = CONTAINER_OF(mail, Barrier, mail);
    Catalog *catalog = here->jetstream->catalog;
    RequestMail *requests = mem_zalloc(sizeof *requests);
    const Member *member;

    api_attach(barrier->call, here);
    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++)
        if (member->server->number != members_own_number(catalog->members) &&
            member->status.level >= 2 && far_server_is_online(member->server, here->now_ns))
            vec_push(&requests->servers, member->server);
    Worker *home = account_home(barrier->call->account);
    requests->mail.arrive = send_requests;
    requests->account = account_index(barrier->call->account);
    barrier->ask.end = on_end;
    requests->ask = far_ask_await(&barrier->ask, catalog, requests->servers.len, BARRIER_WAIT_NS);
    worker_post(here, home, &requests->mail);
}

void create_barrier_finish(ApiCall *call, Buf *answer) {
    Worker *here = call->home;

    if (!jetstream_is_clustered(call->js)) {
        api_finish(call, answer);
        return;
    }
    Barrier *barrier = mem_zalloc(sizeof *barrier);
    barrier->mail.arrive = begin;
    barrier->call = call;
    barrier->answer = *answer;
    api_detach(call);
    worker_fence(here); /* the account's home hears of the subscriptions first */
    worker_post(here, here->all[0], &barrier->mail);
}

void create_barrier_on_request(JetStream *js, const FarRequest *request) {
    worker_fence(js->home); /* all workers hear of them before the answer goes */
    js->far_ops->tell(js->far_ops->cookie, request->reply, CATALOG_ANSWER, request->payload);
}
