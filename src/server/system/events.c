/* The worker of the connection writes what is the event's own, the main worker puts the server in
 * front, worker 0 publishes it. Counts of accounts are the rows of the page /accstatz, made for all
 * accounts at once. It looks at every connection, so that a pause follows as long as a count takes,
 * COUNT_PAUSES times: of many connections that come or go meanwhile only the result is told. */
#include "server/system/events.h"

#include <string.h>

#include "base/mem.h"
#include "front/client/accstatz.h"
#include "front/client/clients.h"
#include "io/clock.h"
#include "leafnode/leafnodes.h"
#include "proto/json.h"
#include "proto/json_members.h"
#include "server/system/system_publish.h"

#define COUNT_INTERVAL_NS ((uint64_t)30 * NS_PER_S)

enum { GLOBAL_ACCOUNT = 0, COUNT_PAUSES = 9 };

/* The main worker keeps these marks for each account. */
enum {
    IS_CHANGED = 1,  /* its count is to be told */
    IS_REPEATED = 2, /* the same, if it has connections */
};

struct Events {
    Worker *main;
    Services *services;
    const MonitorFacts *facts;
    size_t system, account_count;
    Pages *pages; /* /accstatz, not counted as a request */
    Page page;
    bool is_counting, is_stopped;
    unsigned char *due, *counting; /* by account */
    uint64_t began_ns;             /* the count */
    Timer pause;                   /* until the next one */
    Timer interval;
    Mail look;    /* to worker 0 and back: which accounts' events have a subscriber? */
    bool *wanted; /* by account; goes with that mail */
};

typedef struct Event {
    Mail mail; /* first */
    Events *events;
    size_t account; /* where it is published */
    const char *type;
    int64_t time_ns;
    Buf subject, fields, text; /* fields: with a comma in front of each */
} Event;

static void event_arrives(Worker *main, Mail *mail);

static void event_free(Event *event) {
    buf_done(&event->subject);
    buf_done(&event->fields);
    buf_done(&event->text);
    mem_free(event);
}

/* In the turn's arena. */
static Slice join(Worker *here, Slice before, Slice name, Slice after) {
    char *text = arena_alloc(here->turn, before.len + name.len + after.len);
    memcpy(text, before.ptr, before.len);
    memcpy(text + before.len, name.ptr, name.len);
    memcpy(text + before.len + name.len, after.ptr, after.len);
    return slice_from(text, before.len + name.len + after.len);
}

static Event *event_new(Events *events, size_t account, Slice subject, const char *type) {
    Event *event = mem_zalloc(sizeof *event);
    event->mail.arrive = event_arrives;
    event->events = events;
    event->account = account;
    event->type = type;
    event->time_ns = clock_wall_ns();
    buf_append(&event->subject, subject);
    return event;
}

/* ---- on the main worker and on worker 0 ---- */

static void publish(Worker *here, Mail *mail) {
    Event *event = CONTAINER_OF(mail, Event, mail);
    Message message = {.subject = buf_slice(&event->subject), .payload = buf_slice(&event->text)};
    (void)system_publish(bus_account(here->bus, event->account), &message);
    event_free(event);
}

static void event_arrives(Worker *main, Mail *mail) {
    Event *event = CONTAINER_OF(mail, Event, mail);
    Events *events = event->events;
    Buf *out = &event->text;
    if (events->is_stopped) {
        event_free(event);
        return;
    }
    services_begin_event(events->services, event->type, event->time_ns, out);
    buf_append(out, buf_slice(&event->fields));
    buf_append_char(out, '}');
    event->mail.arrive = publish;
    worker_post(main, main->all[0], &event->mail);
}

void events_advise(Events *events, Slice subject, const char *type, Slice members) {
    if (events->system == GLOBAL_ACCOUNT) /* there is no system account */
        return;
    Event *event = event_new(events, events->system, (Slice){0}, type);
    buf_printf(&event->subject, "$SYS.SERVER.%.*s.%.*s", SLICE_ARG(events->facts->server_id),
               SLICE_ARG(subject));
    buf_append(&event->fields, members);
    event_arrives(events->main, &event->mail);
}

/* ---- connections, on their worker ---- */

static bool is_wanted(Worker *here, size_t account, Slice subject) {
    return system_is_logged() || bus_has_interest(bus_account(here->bus, account), subject);
}

typedef enum Kind { KIND_CLIENT, KIND_LEAFNODE } Kind;

/* stop_ns 0: it is there. */
static void write_client(Buf *out, const ClientInfo *info, Kind kind, int64_t stop_ns) {
    buf_append_lit(out, ",\"client\":{");
    json_add_time(out, "start", info->start_ns);
    json_add_text_unless_empty(out, "host", info->ip);
    json_add_u64(out, "id", info->cid);
    json_add_text(out, "acc", info->account.len ? info->account : LIT("N/A"));
    json_add_text_unless_empty(out, "user", info->user);
    json_add_text_unless_empty(out, "name", info->name);
    json_add_text_unless_empty(out, "lang", info->lang);
    json_add_text_unless_empty(out, "ver", info->version);
    if (stop_ns) {
        if (info->rtt_ns)
            json_add_u64(out, "rtt", info->rtt_ns);
        json_add_time(out, "stop", stop_ns);
    }
    json_add_text_unless_empty(out, "jwt", info->jwt);
    json_add_text_unless_empty(out, "issuer_key", info->issuer);
    json_add_text_unless_empty(out, "name_tag",
                               info->account_name.len ? info->account_name : info->account);
    if (info->tag_count)
        json_add_list(out, "tags", info->tags, info->tag_count);
    json_add_text(out, "kind", kind == KIND_CLIENT ? LIT("Client") : LIT("Leafnode"));
    if (kind == KIND_CLIENT)
        json_add_text(out, "client_type", slice_of_text(info->type));
    json_add_text_unless_empty(out, "client_id", info->mqtt_id);
    buf_append_char(out, '}');
}

typedef struct ChangeMail {
    Mail mail; /* first */
    Events *events;
    size_t account;
} ChangeMail;

static void count_soon(Events *events);

static void change_arrives(Worker *main, Mail *mail) {
    ChangeMail *change = CONTAINER_OF(mail, ChangeMail, mail);
    (void)main;
    change->events->due[change->account] |= IS_CHANGED;
    count_soon(change->events);
    mem_free(change);
}

static bool is_count_wanted(Events *events, Worker *here, Slice account) {
    return is_wanted(here, events->system,
                     join(here, LIT("$SYS.ACCOUNT."), account, LIT(".SERVER.CONNS"))) ||
           is_wanted(here, events->system,
                     join(here, LIT("$SYS.SERVER.ACCOUNT."), account, LIT(".CONNS")));
}

/* Connections of the global account are not counted for others. */
static void tell_change(Events *events, Worker *here, const ClientInfo *info) {
    if (info->account_index == GLOBAL_ACCOUNT || !is_count_wanted(events, here, info->account))
        return;
    ChangeMail *change = mem_zalloc(sizeof *change);
    change->mail.arrive = change_arrives;
    change->events = events;
    change->account = info->account_index;
    worker_post(here, events->main, &change->mail);
}

static void tell_connect(Events *events, Worker *here, const ClientInfo *info, Kind kind) {
    Slice subject = join(here, LIT("$SYS.ACCOUNT."), info->account, LIT(".CONNECT"));
    tell_change(events, here, info);
    if (!is_wanted(here, events->system, subject))
        return;
    Event *event = event_new(events, events->system, subject, "client_connect");
    write_client(&event->fields, info, kind, 0);
    worker_post(here, events->main, &event->mail);
}

static void post_end(Events *events, Worker *here, const ClientInfo *info, Kind kind, size_t to,
                     Slice subject) {
    Event *event = event_new(events, to, subject, "client_disconnect");
    write_client(&event->fields, info, kind, event->time_ns);
    buf_printf(&event->fields,
               ",\"sent\":{\"msgs\":%llu,\"bytes\":%llu},\"received\":{\"msgs\":%llu,"
               "\"bytes\":%llu}",
               (unsigned long long)info->in_msgs, (unsigned long long)info->in_bytes,
               (unsigned long long)info->out_msgs, (unsigned long long)info->out_bytes);
    json_add_text(&event->fields, "reason", slice_of_text(info->reason));
    worker_post(here, events->main, &event->mail);
}

static void tell_end(Events *events, Worker *here, const ClientInfo *info, Kind kind, size_t to,
                     Slice subject) {
    if (is_wanted(here, to, subject))
        post_end(events, here, info, kind, to, subject);
}

static void tell_disconnect(Events *events, Worker *here, const ClientInfo *info, Kind kind) {
    tell_change(events, here, info);
    tell_end(events, here, info, kind, events->system,
             join(here, LIT("$SYS.ACCOUNT."), info->account, LIT(".DISCONNECT")));
}

static Slice auth_error_subject(const Events *events, Worker *here) {
    return join(here, LIT("$SYS.SERVER."), events->facts->server_id, LIT(".CLIENT.AUTH.ERR"));
}

/* One that never had an account is told of as one of the global account. */
static ClientInfo with_account(Worker *here, const ClientInfo *info) {
    ClientInfo own = *info;
    if (own.account.len == 0)
        own.account = account_name(bus_account(here->bus, GLOBAL_ACCOUNT));
    return own;
}

static void on_connect(void *cookie, Worker *here, const ClientInfo *info) {
    tell_connect(cookie, here, info, KIND_CLIENT);
}

static void on_disconnect(void *cookie, Worker *here, const ClientInfo *info) {
    const ClientInfo own = with_account(here, info);
    tell_disconnect(cookie, here, &own, KIND_CLIENT);
}

static void on_auth_error(void *cookie, Worker *here, const ClientInfo *info, size_t account,
                          const char *why) {
    Events *events = cookie;
    ClientInfo own = with_account(here, info), detailed = own;
    detailed.account = account_name(bus_account(here->bus, account));
    detailed.reason = why;
    tell_end(events, here, &detailed, KIND_CLIENT, account, LIT("$SYS.ACCOUNT.CLIENT.AUTH.ERR"));
    tell_end(events, here, &own, KIND_CLIENT, events->system, auth_error_subject(events, here));
}

/* ---- leafnodes, on their worker ---- */

/* A server that was dialled is nameless here, as it did not introduce itself. */
static ClientInfo info_of_leaf(const LeafInfo *leaf, const char *reason) {
    return (ClientInfo){
        .cid = leaf->id,
        .ip = leaf->ip,
        .port = leaf->port,
        .start_ns = leaf->start_ns,
        .reason = reason,
        .rtt_ns = leaf->rtt_ns,
        .in_msgs = leaf->in_msgs,
        .out_msgs = leaf->out_msgs,
        .in_bytes = leaf->in_bytes,
        .out_bytes = leaf->out_bytes,
        .name = leaf->is_dialled ? (Slice){0} : leaf->name,
        .version = leaf->version,
        .user = leaf->user,
        .account = leaf->account,
        .account_index = leaf->account_index,
    };
}

static void on_leaf_connect(void *cookie, Worker *here, const LeafInfo *leaf) {
    const ClientInfo info = info_of_leaf(leaf, NULL);
    tell_connect(cookie, here, &info, KIND_LEAFNODE);
}

static void remember_leaf(void *cookie, Worker *here, const LeafInfo *leaf, const char *reason) {
    ClientInfo info = info_of_leaf(leaf, reason);
    info.proxy = leaf->proxy;
    clients_remember_leafnode(here->clients, &info);
}

static void on_leaf_disconnect(void *cookie, Worker *here, const LeafInfo *leaf,
                               const char *reason) {
    const ClientInfo info = info_of_leaf(leaf, reason);
    remember_leaf(cookie, here, leaf, reason);
    tell_disconnect(cookie, here, &info, KIND_LEAFNODE);
}

/* On the main worker, which does not know who listens: there are few of them. */
static void on_leaf_refused(void *cookie, Worker *main, const LeafInfo *leaf, const char *reason) {
    Events *events = cookie;
    const ClientInfo info = info_of_leaf(leaf, reason);
    remember_leaf(cookie, main, leaf, reason);
    post_end(events, main, &info, KIND_LEAFNODE, events->system, auth_error_subject(events, main));
}

/* ---- counts, on the main worker ---- */

static void send_count(Events *events, Slice row, const char *format, Slice account) {
    Event *event = event_new(events, events->system, (Slice){0}, "account_connections");
    buf_printf(&event->subject, format, SLICE_ARG(account));
    buf_append_char(&event->fields, ',');
    buf_append(&event->fields, slice_from(row.ptr + 1, row.len - 2));
    event_arrives(events->main, &event->mail);
}

static void tell_count(Events *events, size_t account, Slice row) {
    Slice name = account_name(bus_account(events->main->all[0]->bus, account)), key, value;
    bool has_any = (events->counting[account] & IS_CHANGED) != 0;
    for (size_t i = 0; !has_any && json_next_member(row, &i, &key, &value);)
        has_any = slice_equal(key, LIT("total_conns")) && !slice_equal(value, LIT("0"));
    if (events->counting[account] == 0 || !has_any)
        return;
    send_count(events, row, "$SYS.SERVER.ACCOUNT.%.*s.CONNS", name);
    send_count(events, row, "$SYS.ACCOUNT.%.*s.SERVER.CONNS", name);
}

static void on_counted(Page *page) {
    Events *events = CONTAINER_OF(page, Events, page);
    Slice key, value, row;
    for (size_t i = 0; json_next_member(buf_slice(&page->body), &i, &key, &value);) {
        if (!slice_equal(key, LIT("account_statz")))
            continue;
        size_t account = 0; /* unused ones too, so all are there, in order */
        for (size_t at = 0; json_next_element(value, &at, &row); account++)
            tell_count(events, account, row);
    }
    buf_done(&page->body);
    memset(events->counting, 0, events->account_count);
    const uint64_t now_ns = clock_mono_ns();
    timer_set(events->main, &events->pause, now_ns + COUNT_PAUSES * (now_ns - events->began_ns));
}

static void count_soon(Events *events) {
    if (events->is_counting || events->is_stopped)
        return;
    events->is_counting = true;
    events->began_ns = clock_mono_ns();
    memcpy(events->counting, events->due, events->account_count);
    memset(events->due, 0, events->account_count);
    events->page = (Page){
        .home = events->main, .query = LIT("unused=1"), .is_compact = true, .done = on_counted};
    bool is_served = pages_serve(events->pages, LIT("/accstatz"), &events->page);
    ASSERT(is_served);
}

static void on_pause_over(Timer *timer) {
    Events *events = CONTAINER_OF(timer, Events, pause);
    events->is_counting = false;
    for (size_t i = 0; i < events->account_count; i++) {
        if (events->due[i]) {
            count_soon(events);
            return;
        }
    }
}

static void look_comes_back(Worker *main, Mail *mail) {
    Events *events = CONTAINER_OF(mail, Events, look);
    bool is_any = false;
    for (size_t i = 0; i < events->account_count; i++) {
        events->due[i] |= events->wanted[i] ? IS_REPEATED : 0;
        is_any |= events->wanted[i];
    }
    if (is_any)
        count_soon(events);
    if (!events->is_stopped)
        timer_set(main, &events->interval, main->now_ns + COUNT_INTERVAL_NS);
}

static void look(Worker *here, Mail *mail) {
    Events *events = CONTAINER_OF(mail, Events, look);
    for (size_t i = 0; i < events->account_count; i++)
        events->wanted[i] = i != GLOBAL_ACCOUNT &&
                            is_count_wanted(events, here, account_name(bus_account(here->bus, i)));
    mail->arrive = look_comes_back;
    worker_post(here, events->main, mail);
}

static void on_interval(Timer *timer) {
    Events *events = CONTAINER_OF(timer, Events, interval);
    events->look.arrive = look;
    worker_post(events->main, events->main->all[0], &events->look);
}

static void *grow(void *array, size_t before, size_t now) {
    char *bytes = mem_realloc(array, now);
    memset(bytes + before, 0, now - before);
    return bytes;
}

void events_add_accounts(Events *events) {
    size_t before = events->account_count, now = bus_account_count(events->main->all[0]->bus);
    events->due = grow(events->due, before, now);
    events->counting = grow(events->counting, before, now);
    events->wanted =
        grow(events->wanted, before * sizeof *events->wanted, now * sizeof *events->wanted);
    events->account_count = now;
}

Events *events_new(Worker *main, Services *services, const MonitorFacts *facts) {
    Bus *bus = main->all[0]->bus;
    Events *events = mem_zalloc(sizeof *events);
    Account *system = bus_account_by_name(bus, facts->system_account);

    events->main = main;
    events->services = services;
    events->facts = facts;
    events_add_accounts(events);
    events->pages = pages_new();
    accstatz_add_page(events->pages, facts);
    timer_init(&events->pause, on_pause_over);
    timer_init(&events->interval, on_interval);
    const LeafEvents told = {events, on_leaf_connect, on_leaf_disconnect, on_leaf_refused},
                     untold = {.on_disconnect = remember_leaf, .on_refuse = remember_leaf};
    for (unsigned i = 0; i <= main->count; i++)
        if (main->all[i]->leafnodes)
            leafnodes_set_events(main->all[i]->leafnodes, system ? &told : &untold);
    if (system == NULL)
        return events;
    events->system = account_index(system);
    timer_set(main, &events->interval, clock_mono_ns() + COUNT_INTERVAL_NS);
    const ClientsEvents of_clients = {events, on_connect, on_disconnect, on_auth_error};
    for (unsigned i = 0; i < main->count; i++)
        clients_set_events(main->all[i]->clients, &of_clients);
    return events;
}

void events_stop(Events *events) {
    events->is_stopped = true;
    timer_cancel(events->main, &events->pause);
    timer_cancel(events->main, &events->interval);
}

void events_free(Events *events) {
    if (events == NULL)
        return;
    pages_free(events->pages);
    mem_free(events->due);
    mem_free(events->counting);
    mem_free(events->wanted);
    mem_free(events);
}
