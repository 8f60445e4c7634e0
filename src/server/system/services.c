/* A request arrives at the port on worker 0, is mailed to the main worker as a ServiceCall, which
 * makes the page there and goes back with the answer. */
#include "server/system/services.h"

#include <string.h>

#include "base/mem.h"
#include "base/nuid.h"
#include "base/vec.h"
#include "front/client/kick.h"
#include "io/clock.h"
#include "proto/json.h"
#include "proto/json_members.h"
#include "proto/timefmt.h"
#include "server/system/loginz.h"
#include "server/system/service_request.h"
#include "server/system/system_backlog.h"
#include "server/system/system_publish.h"
#include "server/system/varz_settings.h"

typedef enum AnswerKind {
    ANSWER_DATA,    /* {"server":{...},"data":PAGE} */
    ANSWER_ACTION,  /* the same; only services have the page */
    ANSWER_STATSZ,  /* the page is named "statsz" */
    ANSWER_ID,      /* name, host and id: no page */
    ANSWER_HEALTH,  /* with the status code */
    ANSWER_ACCOUNT, /* the detail of one account */
    ANSWER_USED,    /* as ANSWER_DATA, but only if an account on the page has connections */
    ANSWER_COUNT,   /* the event that tells how many connections an account has, if any */
    ANSWER_DONE,    /* nothing but the server; not asked of all servers */
} AnswerKind;

typedef struct Endpoint {
    Slice name, path;
    AnswerKind answer;
    bool is_of_server, is_of_account;
    bool is_for_users; /* of other accounts, about their own one */
} Endpoint;

static const Endpoint endpoints[] = {
    {LIT("STATSZ"), LIT("/statsz"), ANSWER_STATSZ, true, false},
    {LIT("IDZ"), {0}, ANSWER_ID, true, false},
    {LIT("VARZ"), LIT("/varz"), ANSWER_DATA, true, false},
    {LIT("CONNZ"), LIT("/connz"), ANSWER_DATA, true, true, true},
    {LIT("SUBSZ"), LIT("/subsz"), ANSWER_DATA, true, true},
    {LIT("JSZ"), LIT("/jsz"), ANSWER_DATA, true, false},
    {LIT("JSZ"), LIT("/jsz"), ANSWER_ACCOUNT, false, true},
    {LIT("HEALTHZ"), LIT("/healthz"), ANSWER_HEALTH, true, false},
    {LIT("CLUSTERZ"), LIT("/clusterz"), ANSWER_DATA, true, false},
    {LIT("ACCOUNTZ"), LIT("/accountz"), ANSWER_DATA, true, false},
    {LIT("ROUTEZ"), LIT("/routez"), ANSWER_DATA, true, false},
    {LIT("GATEWAYZ"), LIT("/gatewayz"), ANSWER_DATA, true, false},
    {LIT("RAFTZ"), LIT("/raftz"), ANSWER_DATA, true, false},
    {LIT("IPQUEUESZ"), LIT("/ipqueuesz"), ANSWER_DATA, true, false},
    {LIT("EXPVARZ"), LIT("/debug/vars"), ANSWER_DATA, true, false},
    {LIT("LEAFZ"), LIT("/leafz"), ANSWER_DATA, true, true},
    {LIT("PROFILEZ"), LIT("/profilez"), ANSWER_ACTION, true, false},
    {LIT("SCRUBZ"), LIT("/scrubz"), ANSWER_DATA, true, false},
    {LIT("SCRUB"), LIT("/scrub"), ANSWER_ACTION, true, false},
    {LIT("BACKUP"), LIT("/backup"), ANSWER_ACTION, true, false},
    {LIT("BACKUPZ"), LIT("/backupz"), ANSWER_ACTION, true, false},
    {LIT("LOGINZ"), LIT("/loginz"), ANSWER_ACTION, true, false},
    {LIT("KICK"), LIT("/kick"), ANSWER_DONE, true, false},
    {LIT("LDM"), LIT("/ldm"), ANSWER_DONE, true, false},
    {LIT("RELOAD"), LIT("/reload"), ANSWER_DONE, true, false},
    {LIT("STATZ"), LIT("/accstatz"), ANSWER_USED, false, true, true},
    {LIT("INFO"), LIT("/accountz"), ANSWER_ACCOUNT, false, true},
    {LIT("CONNS"), LIT("/accstatz"), ANSWER_COUNT, false, true},
};
enum { ENDPOINT_COUNT = sizeof endpoints / sizeof endpoints[0] };
/* A server without logins has no system user, so `holdwater status` asks it by an endpoint for
 * users. A subject of its own would show in the subscriptions that nats-server's tools count. */
static const Endpoint status_endpoint = {LIT("CLUSTERZ"), LIT("/clusterz"), ANSWER_DATA};

struct Services {
    Port port; /* on worker 0 */
    Worker *main;
    Pages *pages; /* of the server */
    Pages *own;   /* those that only services have */
    const VarzFacts *facts;
    Account *account;            /* the system's, on worker 0 */
    VEC(SystemBacklog) backlogs; /* of each account whose users may ask; on worker 0 */
    uint64_t sequence;
};

typedef struct ServiceCall {
    Mail mail; /* first */
    Page page;
    Services *services;
    const Endpoint *endpoint;
    Account *asker; /* on worker 0 */
    ServiceRequest request;
    Buf reply, body, answer;
    size_t weight; /* in the backlog */
} ServiceCall;

static void on_request(Port *port, Sub *sub, const Message *message);
static const PortOps port_ops = {.kind = PORT_API, .deliver = on_request};

static void call_free(ServiceCall *call) {
    buf_done(&call->request.account);
    buf_done(&call->reply);
    buf_done(&call->body);
    buf_done(&call->request.query);
    buf_done(&call->answer);
    buf_done(&call->page.body);
    mem_free(call);
}

void services_write_server(Services *services, Buf *out) {
    const VarzFacts *facts = services->facts;
    buf_append_char(out, '{');
    json_add_text(out, "name", facts->monitor->server_name);
    json_add_text(out, "host", facts->clients->host);
    json_add_text(out, "id", facts->monitor->server_id);
    json_add_text_unless_empty(out, "cluster", facts->clients->cluster);
    json_add_text_unless_empty(out, "domain", facts->options->jetstream.domain);
    json_add_text(out, "ver", facts->clients->version);
    varz_write_labels(out, facts->options);
    json_add_bool(out, "jetstream", facts->monitor->jetstream != NULL);
    json_add_u64(out, "flags", facts->monitor->jetstream ? 7 : 0);
    json_add_u64(out, "seq", ++services->sequence);
    json_add_time(out, "time", clock_wall_ns());
    buf_append_char(out, '}');
}

void services_begin_event(Services *services, const char *type, int64_t time_ns, Buf *out) {
    char id[NUID_LEN];
    nuid_write(&services->main->rand, id, NUID_LEN);
    buf_printf(out, "{\"type\":\"io.nats.server.advisory.v1.%s\",\"id\":\"%.*s\",\"timestamp\":\"",
               type, (int)NUID_LEN, id);
    time_write(out, time_ns);
    buf_append_lit(out, "\",\"server\":");
    services_write_server(services, out);
}

/* {"server":{...} */
static void begin_answer(Services *services, Buf *out) {
    buf_append_lit(out, "{\"server\":");
    services_write_server(services, out);
}

static void write_id(Buf *out, const VarzFacts *facts) {
    buf_append_char(out, '{');
    json_add_text(out, "name", facts->monitor->server_name);
    json_add_text(out, "host", facts->clients->host);
    json_add_text(out, "id", facts->monitor->server_id);
    buf_append_char(out, '}');
}

static void write_error(Buf *out, unsigned code, Slice text) {
    buf_printf(out, ",\"error\":{\"code\":%u,\"description\":", code);
    json_write_string(out, text);
    buf_append_lit(out, "}}");
}

/* The one account that a page of accounts or of JetStream was asked for. */
static void write_account(Buf *out, Slice page, Slice name) {
    Slice key, value, detail = {0};
    for (size_t at = 0; json_next_member(page, &at, &key, &value);) {
        size_t first = 0;
        if (slice_equal(key, LIT("account_detail")) ||
            (slice_equal(key, LIT("account_details")) && json_next_element(value, &first, &value)))
            detail = value;
    }
    json_add_name(out, "data");
    buf_append(out, detail.len ? detail : LIT("null"));
    if (detail.len) {
        buf_append_char(out, '}');
        return;
    }
    Buf why = {0};
    buf_printf(&why, "account \"%.*s\" not found", SLICE_ARG(name));
    write_error(out, 500, buf_slice(&why));
    buf_done(&why);
}

static Slice member_of(Slice object, Slice name) {
    Slice key, value;
    for (size_t at = 0; json_next_member(object, &at, &key, &value);)
        if (slice_equal(key, name))
            return value;
    return (Slice){0};
}

/* The first row of /accstatz; empty: there is none, or its count of that name is 0. */
static Slice used_row(Slice page, Slice count) {
    Slice rows = member_of(page, LIT("account_statz")), row;
    size_t first = 0;
    bool is_used = rows.len && json_next_element(rows, &first, &row) &&
                   !slice_equal(member_of(row, count), LIT("0"));
    return is_used ? row : (Slice){0};
}

/* Servers where the account has no clients do not answer. */
static void write_count(ServiceCall *call, Slice page) {
    Slice row = used_row(page, LIT("conns"));
    if (call->request.account.len == 0 || row.len == 0)
        return;
    services_begin_event(call->services, "account_connections", clock_wall_ns(), &call->answer);
    buf_append_char(&call->answer, ',');
    buf_append(&call->answer, slice_from_at(row, 1));
}

static void answer_arrives(Worker *here, Mail *mail) {
    ServiceCall *call = CONTAINER_OF(mail, ServiceCall, mail);
    Message message = {.subject = buf_slice(&call->reply), .payload = buf_slice(&call->answer)};
    (void)here;
    system_backlog_leave(&call->services->backlogs.at[account_index(call->asker)], call->weight);
    if (call->answer.len)
        (void)system_publish(call->asker, &message);
    call_free(call);
}

/* Every call goes back, also one without an answer. */
static void send_answer(ServiceCall *call) {
    Worker *main = call->services->main;
    call->mail.arrive = answer_arrives;
    worker_post(main, main->all[0], &call->mail);
}

static void on_page(Page *page) {
    ServiceCall *call = CONTAINER_OF(page, ServiceCall, page);
    Slice body = buf_slice(&page->body);
    Buf *out = &call->answer;

    if (page->is_for_leader ||
        (call->endpoint->answer == ANSWER_USED && !page->is_failed &&
         !call->request.includes_unused && !used_row(body, LIT("total_conns")).len)) {
        send_answer(call);
        return;
    }
    if (call->endpoint->answer == ANSWER_COUNT) {
        write_count(call, body);
        send_answer(call);
        return;
    }
    begin_answer(call->services, out);
    if (page->is_failed) {
        if (call->endpoint->answer != ANSWER_DONE)
            buf_append_lit(out, ",\"data\":null");
        write_error(out, 500, body);
    } else if (call->endpoint->answer == ANSWER_DONE) {
        buf_append_char(out, '}');
    } else if (call->endpoint->answer == ANSWER_ACCOUNT) {
        write_account(out, body, buf_slice(&call->request.account));
    } else if (call->endpoint->answer == ANSWER_HEALTH && body.len > 1) {
        size_t state = slice_find(body, ',') < body.len ? slice_find(body, ',') : body.len - 1;
        buf_append_lit(out, ",\"data\":");
        buf_append(out, slice_first(body, state));
        json_add_u64(out, "status_code", page->status);
        buf_append(out, slice_from_at(body, state));
        buf_append_char(out, '}');
    } else {
        bool is_statsz = call->endpoint->answer == ANSWER_STATSZ;
        buf_append(out, is_statsz ? LIT(",\"statsz\":") : LIT(",\"data\":"));
        buf_append(out, body);
        buf_append_char(out, '}');
    }
    send_answer(call);
}

static void request_arrives(Worker *main, Mail *mail) {
    ServiceCall *call = CONTAINER_OF(mail, ServiceCall, mail);
    Services *services = call->services;
    Buf why = {0};

    call->page = (Page){.home = main, .is_compact = true, .done = on_page};
    if (call->endpoint->answer == ANSWER_ID) {
        write_id(&call->answer, services->facts);
        send_answer(call);
        return;
    }
    Slice body = buf_slice(&call->body);
    if (service_request_read(body, services->facts, main->turn, &call->request, &why) != OK) {
        begin_answer(services, &call->answer);
        write_error(&call->answer, 400, buf_slice(&why));
        send_answer(call);
    } else if (!call->request.is_asked) {
        send_answer(call);
    } else {
        if (call->request.wants_status)
            call->endpoint = &status_endpoint;
        call->page.query = slice_from_at(buf_slice(&call->request.query), 1);
        AnswerKind answer = call->endpoint->answer;
        bool is_own = answer == ANSWER_STATSZ || answer == ANSWER_ACTION || answer == ANSWER_DONE;
        Pages *pages = is_own ? services->own : services->pages;
        bool is_served = pages_serve(pages, call->endpoint->path, &call->page);
        ASSERT(is_served);
    }
    buf_done(&why);
}

/* The account in "$SYS.REQ.ACCOUNT.<account>.<endpoint>"; empty for PING, which is all. */
static Slice account_of(Slice subject) {
    static const Slice before = LIT("$SYS.REQ.ACCOUNT.");
    if (!slice_starts_with(subject, before))
        return (Slice){0};
    Slice rest = slice_from_at(subject, before.len);
    Slice name = slice_first(rest, slice_find(rest, '.'));
    return slice_equal(name, LIT("PING")) ? (Slice){0} : name;
}

static void on_request(Port *port, Sub *sub, const Message *message) {
    Services *services = CONTAINER_OF(port, Services, port);
    /* A consumer's message shows another subject than the one that it was permitted to go to. */
    if (message->reply.len == 0 || slice_starts_with(message->reply, LIT("$JS.ACK.")))
        return;
    Account *asker = sub_account(sub);
    size_t weight =
        system_backlog_enter(&services->backlogs.at[account_index(asker)], asker, message);
    if (weight == 0)
        return;
    ServiceCall *call = mem_zalloc(sizeof *call);
    call->mail.arrive = request_arrives;
    call->services = services;
    call->endpoint = &endpoints[sub->cookie];
    call->asker = asker;
    call->weight = weight;
    buf_append(&call->request.account, call->asker == services->account
                                           ? account_of(message->subject)
                                           : account_name(call->asker));
    buf_append(&call->reply, message->reply);
    buf_append(&call->body, message->payload);
    worker_post(port->home, services->main, &call->mail);
}

static void subscribe(Services *services, Account *account, uint32_t endpoint, const char *format,
                      Slice middle) {
    Buf subject = {0};
    buf_printf(&subject, format, SLICE_ARG(middle), SLICE_ARG(endpoints[endpoint].name));
    Sub *sub =
        sub_add(account, &services->port, buf_slice(&subject), (Slice){0}, (Slice){0}, false);
    sub->cookie = (uint16_t)endpoint;
    buf_done(&subject);
}

static void serve_users(Services *services, Account *account) {
    for (uint32_t i = 0; i < ENDPOINT_COUNT; i++) {
        if (!endpoints[i].is_for_users)
            continue;
        subscribe(services, account, i, "$SYS.REQ.ACCOUNT.%.*s.%.*s", LIT("PING"));
        if (endpoints[i].is_of_server)
            subscribe(services, account, i, "$SYS.REQ.SERVER.%.*s.%.*s", LIT("PING"));
    }
}

/* What nats-server answers with is a profile of Go's. */
static void profilez_page(Page *page, void *cookie) {
    (void)cookie;
    buf_append_lit(&page->body,
                   "{\"profile\":null,\"error\":\"this server has no profiles of its own: "
                   "perf record -g makes them\"}");
    page_finish(page);
}

Services *services_new(Worker *main, Pages *pages, const VarzFacts *facts) {
    Services *services = mem_zalloc(sizeof *services);
    Worker *first = main->all[0];

    services->port = (Port){.ops = &port_ops, .home = first};
    services->main = main;
    services->pages = pages;
    services->own = pages_new();
    services->facts = facts;
    services->account = bus_account_by_name(first->bus, facts->monitor->system_account);
    statsz_add_page(services->own, facts);
    monitor_add_actions(services->own, facts->monitor);
    pages_add(services->own, LIT("/loginz"), loginz_page, (void *)(uintptr_t)facts);
    kick_add_pages(services->own);
    pages_add(services->own, LIT("/profilez"), profilez_page, NULL);
    if (services->account == NULL)
        return services;
    for (uint32_t i = 0; i < ENDPOINT_COUNT; i++) {
        if (endpoints[i].is_of_server) {
            if (endpoints[i].answer != ANSWER_DONE)
                subscribe(services, services->account, i, "$SYS.REQ.SERVER.%.*s.%.*s", LIT("PING"));
            subscribe(services, services->account, i, "$SYS.REQ.SERVER.%.*s.%.*s",
                      facts->monitor->server_id);
        }
        if (endpoints[i].is_of_account)
            subscribe(services, services->account, i, "$SYS.REQ.ACCOUNT.%.*s.%.*s", LIT("*"));
    }
    Sub *ping = sub_add(services->account, &services->port, LIT("$SYS.REQ.SERVER.PING"), (Slice){0},
                        (Slice){0}, false);
    ping->cookie = 0; /* STATSZ */
    services_add_accounts(services);
    return services;
}

void services_add_accounts(Services *services) {
    Bus *bus = services->main->all[0]->bus;
    while (services->account && services->backlogs.len < bus_account_count(bus)) {
        Account *account = bus_account(bus, services->backlogs.len);
        vec_push(&services->backlogs, (SystemBacklog){0});
        if (account != services->account)
            serve_users(services, account);
    }
}

void services_add_action(Services *services, Slice path, PageHandler *handler, void *cookie) {
    pages_add(services->own, path, handler, cookie);
}

void services_free(Services *services) {
    if (services == NULL)
        return;
    pages_free(services->own);
    vec_done(&services->backlogs);
    mem_free(services);
}
