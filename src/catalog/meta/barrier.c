#include "catalog/meta/barrier.h"

#include "base/bytes.h"
#include "base/mem.h"
#include "base/vec.h"
#include "catalog/route/call_route.h"
#include "catalog/route/remote_ask.h"
#include "io/round.h"

/* A server that stands still delays the answer by so much. */
#define BARRIER_WAIT_NS ((uint64_t)500 * NS_PER_MS)

typedef struct Barrier {
    Mail mail; /* to the catalog's worker */
    RemoteAsk ask;
    size_t account;
    ApiCall *call;
    void (*resume)(ApiCall *call); /* NULL: call is finished with answer */
    Buf answer;
} Barrier;

typedef struct RequestMail {
    Mail mail; /* to the account's home */
    size_t account;
    uint64_t ask, catalog_index;
    uint32_t asker; /* the number of this server, if it wants the answers in line; else 0 */
    VEC(const RemoteServer *) servers;
} RequestMail;

static void send_requests(Worker *here, Mail *mail) {
    RequestMail *all = CONTAINER_OF(mail, RequestMail, mail);
    const RemoteRequest request = {.subject = BARRIER_SUBJECT,
                                   .reply = here->jetstream->options->server_name,
                                   .headers =
                                       slice_from(&all->asker, all->asker ? sizeof all->asker : 0),
                                   .payload = slice_from(&all->ask, sizeof all->ask),
                                   .catalog_index = all->catalog_index};

    for (size_t i = 0; i < all->servers.len; i++)
        (void)remote_request_send(here->jetstream, bus_account(here->bus, all->account),
                                  all->servers.at[i], &request);
    vec_done(&all->servers);
    mem_free(all);
}

static void on_end(RemoteAsk *ask) {
    Barrier *barrier = CONTAINER_OF(ask, Barrier, ask);
    JetStream *js = ask->catalog->js;

    if (barrier->resume && js->api)
        barrier->resume(barrier->call);
    else if (barrier->resume)
        api_drop(barrier->call);
    else
        api_finish(barrier->call, &barrier->answer);
    mem_free(barrier);
}

static void begin(Worker *here, Mail *mail) {
    Barrier *barrier = CONTAINER_OF(mail, Barrier, mail);
    Catalog *catalog = here->jetstream->catalog;
    RequestMail *requests = mem_zalloc(sizeof *requests);
    const bool has_answer = !barrier->resume;
    const Member *member;

    api_attach(barrier->call, here);
    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++)
        if (member->server->number != members_own_number(catalog->members) &&
            remote_server_is_online(member->server, here->now_ns))
            vec_push(&requests->servers, member->server);
    Worker *home = account_home(bus_account(here->bus, barrier->account));
    requests->mail.arrive = send_requests;
    requests->account = barrier->account;
    requests->catalog_index = has_answer ? catalog->group.index_applied : 0;
    requests->asker = has_answer ? 0 : members_own_number(catalog->members);
    barrier->ask.end = on_end;
    for (size_t i = 0; i < requests->servers.len; i++)
        remote_ask_add(&barrier->ask, requests->servers.at[i]);
    requests->ask = remote_ask_await(&barrier->ask, catalog, BARRIER_WAIT_NS);
    worker_post(here, home, &requests->mail);
}

static void start(Worker *here, const Account *account, Barrier draft) {
    Barrier *barrier = mem_alloc(sizeof *barrier);

    *barrier = draft;
    barrier->mail.arrive = begin;
    barrier->account = account_index(account);
    worker_fence(here); /* the account's home hears of the subscriptions first */
    worker_post(here, here->all[0], &barrier->mail);
}

void barrier_finish(ApiCall *call, Buf *answer) {
    if (!jetstream_is_clustered(call->js)) {
        api_finish(call, answer);
        return;
    }
    api_detach(call);
    start(call->home, call->account, (Barrier){.call = call, .answer = *answer});
}

void barrier_hold(ApiCall *call, void (*resume)(ApiCall *call)) {
    api_detach(call);
    start(call->home, call->account, (Barrier){.call = call, .resume = resume});
}

static void confirm(JetStream *js, Slice server, Slice ask) {
    worker_fence(js->home); /* all workers hear of the change before the answer goes */
    js->remote_ops->tell(js->remote_ops->cookie, server, CATALOG_ANSWER, ask);
}

static void confirm_applied(ApiCall *call) {
    confirm(call->js, call->subject, call->body);
    api_drop(call);
}

/* The asker goes on after BARRIER_WAIT_NS. */
static void drop_refused(ApiCall *call, ApiError error) {
    api_drop(call);
}

typedef struct Confirmation {
    Round round;
    Account *account;
    uint32_t asker;
    uint64_t ask;
} Confirmation;

static void send_confirmation(Round *round) {
    Confirmation *confirmation = CONTAINER_OF(round, Confirmation, round);
    JetStream *js = round->home->jetstream;
    const RemoteServer *asker = js && js->api ? jetstream_server(js, confirmation->asker) : NULL;
    const Slice ask = slice_from(&confirmation->ask, sizeof confirmation->ask);
    const RemoteRequest answer = {.subject = BARRIER_SUBJECT, .payload = ask};

    if (asker && !remote_request_send(js, confirmation->account, asker, &answer))
        confirm(js, slice_from(asker->name, asker->name_len), ask);
    mem_free(confirmation);
}

/* Answers on the account's link, behind the messages that are on their way, also from the other
 * workers. False: the asker does not want that, or is not known. */
static bool confirm_in_line(JetStream *js, Account *account, const RemoteRequest *request) {
    if (request->headers.len != sizeof(uint32_t) || request->payload.len != sizeof(uint64_t))
        return false;
    const uint32_t asker = bytes_get_u32(request->headers.ptr);
    if (!jetstream_server(js, asker))
        return false;
    Confirmation *confirmation = mem_alloc(sizeof *confirmation);
    *confirmation = (Confirmation){
        .account = account, .asker = asker, .ask = bytes_get_u64(request->payload.ptr)};
    round_begin(&confirmation->round, js->home, send_confirmation);
    return true;
}

typedef struct AnswerMail {
    Mail mail; /* to the catalog's worker */
    uint64_t ask;
    Buf server;
} AnswerMail;

static void count_answer(Worker *here, Mail *mail) {
    AnswerMail *answer = CONTAINER_OF(mail, AnswerMail, mail);

    if (here->jetstream)
        remote_ask_on_answer(here->jetstream->catalog, buf_slice(&answer->server), answer->ask,
                             (Slice){0});
    buf_done(&answer->server);
    mem_free(answer);
}

static void on_answer_in_line(Worker *here, Slice server, Slice ask) {
    if (ask.len != sizeof(uint64_t))
        return;
    AnswerMail *answer = mem_alloc(sizeof *answer);
    *answer = (AnswerMail){.mail.arrive = count_answer, .ask = bytes_get_u64(ask.ptr)};
    buf_append(&answer->server, server);
    worker_fence(here); /* the messages before it reach their streams first */
    worker_post(here, here->all[0], &answer->mail);
}

void barrier_on_request(JetStream *js, Account *account, const RemoteRequest *request) {
    static const ApiEndpoint applied = {
        .scope = API_CATALOG, .run = confirm_applied, .on_error = drop_refused};

    if (request->reply.len == 0) {
        on_answer_in_line(js->home, request->sender, request->payload);
        return;
    }
    if (confirm_in_line(js, account, request))
        return;
    if (request->catalog_index == 0 || js->api->calls >= API_CALLS_MAX / 2) {
        confirm(js, request->reply, request->payload);
        return;
    }
    /* The request's reply is the asker's name. As a call's reply it would be a client's subject. */
    ApiCall *call = api_call_make(js->api, account, &applied, request->reply, (Slice){0},
                                  (Slice){0}, request->payload);
    call->catalog_index = request->catalog_index;
    call->stage = API_IN_QUESTION; /* it stays on this server */
    api_move(call, js->home->all[0]);
}

void barrier_on_unknown_account(JetStream *js, const RemoteRequest *request) {
    if (request->reply.len)
        confirm(js, request->reply, request->payload);
}
