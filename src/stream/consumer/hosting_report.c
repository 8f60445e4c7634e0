/* Reports: what a host tells the other replicas of its consumers, and the stubs that they make of
 * it. A report may be lost. Reports are numbered, and who misses one asks for all consumers again.
 *
 *   varint is_question | server | group | run | number | complete_since, then for each item:
 *     varint kind | text name |
 *     for ITEM_WHOLE and ITEM_RELEASED: varint created | is_adopted | text config (JSON) |
 *     for all but ITEM_REMOVED: varint num_pending | waiting | is_bound | text positions
 *
 * text is a varint length and bytes; positions are those of a checkpoint (consumer_state.c). */
#include "base/bytes.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/varint.h"
#include "journal/raft/replica_status.h"
#include "stream/consumer/consumer_owner.h"
#include "stream/consumer/hosting_private.h"
#include "stream/consumer/pull.h"
#include "stream/consumer/push.h"

/* A report ends with the item that makes it this long. */
enum { REPORT_BYTES = 256 * 1024 };

/* Lists show the numbers of other servers' consumers at most about so late. */
#define CHANGES_NS ((uint64_t)1500 * NS_PER_MS)
/* A host without news sends an empty report; one that sends none has lost its replica. */
#define EMPTY_REPORT_NS ((uint64_t)10 * NS_PER_S)
#define HOST_SILENCE_NS ((uint64_t)30 * NS_PER_S)

enum { IS_QUESTION, SERVER, GROUP, RUN, NUMBER, COMPLETE_SINCE, HEAD_FIELDS };

static uint32_t own_server(const Stream *stream) {
    return replica_server(journal_replica(&stream->group));
}

static Host *find_host(const Hosting *hosting, uint32_t server) {
    for (size_t i = 0; i < hosting->hosts.len; i++)
        if (hosting->hosts.at[i].server == server)
            return &hosting->hosts.at[i];
    return NULL;
}

HostState hosting_state_of(const Consumer *consumer) {
    const Stream *stream = consumer_stream(consumer);
    const Stub *stub = consumer->stub;
    const uint64_t now_ns = consumer->home->now_ns;
    const RemoteServer *server = jetstream_server(stream->js, stub->host);

    if (!server)
        return HOST_GONE;
    const uint64_t epoch = journal_server_epoch(&stream->group, stub->host);
    if (epoch == 0 && atomic_count_get(&server->is_lost))
        return HOST_GONE;
    if (epoch == 0 && remote_server_is_silent(server, now_ns))
        return HOST_SILENT;
    if (stub->is_reserved)
        return HOST_SERVES;
    const Host *host = find_host(hosting_of(stream), stub->host);
    if (host->run != stub->run ||
        (epoch && host->epoch == epoch && now_ns - host->heard_ns >= HOST_SILENCE_NS))
        return HOST_GONE;
    return stub->number < host->complete_since ? HOST_DELETED : HOST_SERVES;
}

/* ---- sending ---- */

typedef struct RequestMail {
    Mail mail;
    uint32_t account;
    const RemoteServer *to;
    RemoteRequest request;
    char bytes[];
} RequestMail;

static void send_from_home(Worker *here, Mail *mail) {
    RequestMail *sent = CONTAINER_OF(mail, RequestMail, mail);

    if (here->jetstream)
        (void)remote_request_send(here->jetstream, bus_account(here->bus, sent->account), sent->to,
                                  &sent->request);
    mem_free(sent);
}

void hosting_send(const Stream *stream, const RemoteServer *to, const RemoteRequest *request) {
    Worker *home = account_home(stream->account);

    if (home == stream->group.home) {
        (void)remote_request_send(stream->js, stream->account, to, request);
        return;
    }
    RequestMail *sent =
        mem_alloc(sizeof *sent + request->subject.len + request->reply.len + request->headers.len +
                  request->payload.len + request->client.len + request->presence.len);
    *sent = (RequestMail){
        {.arrive = send_from_home}, (uint32_t)account_index(stream->account), to, *request};
    Slice *const parts[] = {&sent->request.subject, &sent->request.reply,  &sent->request.headers,
                            &sent->request.payload, &sent->request.client, &sent->request.presence};
    char *at = sent->bytes;
    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++)
        *parts[i] = bytes_keep(&at, *parts[i]);
    worker_post(stream->group.home, home, &sent->mail);
    worker_fence(stream->group.home); /* the client's next request must not overtake it */
}

static void write_head(Buf *out, const Hosting *hosting, bool is_question) {
    const Stream *stream = hosting->stream;
    const uint64_t head[HEAD_FIELDS] = {is_question,  own_server(stream), stream->group.id,
                                        hosting->run, hosting->number,    hosting->complete_since};

    for (size_t i = 0; i < HEAD_FIELDS; i++)
        varint_write(out, head[i]);
}

static void send_to(const Hosting *hosting, uint32_t server, const Buf *report) {
    const RemoteServer *to = jetstream_server(hosting->stream->js, server);

    if (to && hosting->stream->js->api)
        hosting_send(hosting->stream, to,
                     &(RemoteRequest){.subject = HOSTING_SUBJECT, .payload = buf_slice(report)});
}

static size_t list_members(const Hosting *hosting, ConsensusMember members[ASSIGNED_MAX]) {
    const size_t count = journal_members(&hosting->stream->group, members, ASSIGNED_MAX);
    return count < ASSIGNED_MAX ? count : ASSIGNED_MAX;
}

void hosting_send_report(Hosting *hosting) {
    ConsensusMember members[ASSIGNED_MAX];
    const size_t count = list_members(hosting, members);
    Buf report = {0};

    hosting->number++;
    hosting->sent_ns = hosting->stream->group.home->now_ns;
    write_head(&report, hosting, false);
    buf_append(&report, buf_slice(&hosting->items));
    buf_done(&hosting->items);
    for (size_t i = 0; i < count; i++)
        send_to(hosting, replica_server(members[i].replica), &report);
    buf_done(&report);
}

static void ask_for_all(const Hosting *hosting, uint32_t server) {
    Buf question = {0};

    write_head(&question, hosting, true);
    send_to(hosting, server, &question);
    buf_done(&question);
}

static bool is_bound(const Consumer *consumer) {
    return consumer->push && push_is_active(consumer);
}

/* Never 0. */
static uint32_t hash_of_numbers(const Consumer *consumer) {
    const uint64_t numbers[] = {consumer->delivered.dseq,         consumer->delivered.sseq,
                                consumer_pending_count(consumer), consumer->num_pending,
                                consumer_pulls_at_most(consumer), is_bound(consumer)};
    return (uint32_t)hash_checksum(numbers, sizeof numbers) | 1;
}

/* Empties text. */
static void write_text(Buf *out, Buf *text) {
    varint_write(out, text->len);
    buf_append(out, buf_slice(text));
    buf_done(text);
}

void hosting_add_item(Hosting *hosting, Consumer *consumer, ItemKind kind) {
    Buf *out = &hosting->items, text = {0};

    varint_write(out, kind);
    varint_write(out, consumer->name_len);
    buf_append(out, consumer_name(consumer));
    if (kind == ITEM_WHOLE || kind == ITEM_RELEASED) {
        const ConsumerConfig config = consumer_whole_config(consumer);
        varint_write(out, (uint64_t)consumer->created_ns);
        varint_write(out, consumer->is_adopted);
        consumer_config_write(&text, &config, false);
        write_text(out, &text);
    }
    if (kind != ITEM_REMOVED) {
        varint_write(out, consumer->is_counting ? 0 : consumer->num_pending);
        varint_write(out, consumer_pulls_at_most(consumer));
        varint_write(out, is_bound(consumer));
        consumer_save_positions(consumer, &text);
        write_text(out, &text);
        consumer->reported = hash_of_numbers(consumer);
    }
    if (out->len >= REPORT_BYTES)
        hosting_send_report(hosting);
}

void hosting_add_changes(Hosting *hosting, Consumer *consumer) {
    if (consumer->reported != hash_of_numbers(consumer))
        hosting_add_item(hosting, consumer, ITEM_NUMBERS);
}

/* A host whose link has changed may have restarted, or its reports may be lost. */
static void ask_changed_hosts(Hosting *hosting) {
    for (size_t i = 0; i < hosting->hosts.len; i++) {
        Host *host = &hosting->hosts.at[i];
        const uint64_t epoch = journal_server_epoch(&hosting->stream->group, host->server);
        if (epoch && epoch != host->epoch) {
            host->heard_ns = hosting->stream->group.home->now_ns;
            ask_for_all(hosting, host->server);
        }
        host->epoch = epoch;
    }
}

void hosting_begin_reports(Hosting *hosting) {
    const uint64_t now_ns = hosting->stream->group.home->now_ns;

    ask_changed_hosts(hosting);
    hosting->reported = hosting->is_asked               ? REPORT_ALL
                        : now_ns >= hosting->changes_ns ? REPORT_CHANGES
                                                        : REPORT_NOTHING;
    if (hosting->reported != REPORT_NOTHING)
        hosting->changes_ns = now_ns + CHANGES_NS;
    hosting->is_asked = false;
    hosting->sweep_since = hosting->number + 1;
}

static uint64_t hash_of_contacts(const Hosting *hosting) {
    const JournalGroup *group = &hosting->stream->group;
    ConsensusMember members[ASSIGNED_MAX];
    const size_t count = list_members(hosting, members);
    uint64_t hash = journal_term(group);

    for (size_t i = 0; i < count; i++)
        hash = hash_u64(hash ^ members[i].replica) + members[i].is_learner +
               2 * journal_server_epoch(group, replica_server(members[i].replica));
    return hash;
}

/* An empty report shows a replica that is new, or back, that it has missed some. */
void hosting_end_reports(Hosting *hosting) {
    const uint64_t now_ns = hosting->stream->group.home->now_ns;
    const uint64_t contacts = hash_of_contacts(hosting);

    if (hosting->reported == REPORT_ALL)
        hosting->complete_since = hosting->sweep_since;
    if (hosting->items.len || hosting->reported == REPORT_ALL ||
        (hosting->has_hosted &&
         (contacts != hosting->contacts || now_ns - hosting->sent_ns >= EMPTY_REPORT_NS)))
        hosting_send_report(hosting);
    hosting->contacts = contacts;
}

/* ---- receiving ---- */

typedef struct Item {
    uint64_t kind, created_ns, is_adopted, num_pending, waiting, is_bound;
    Slice name, config, positions;
} Item;

static bool read_number(Slice *rest, uint64_t *out_number) {
    return varint_read(rest, out_number) == OK;
}

static bool read_text(Slice *rest, Slice *out_text) {
    uint64_t len;

    if (!read_number(rest, &len) || len > rest->len)
        return false;
    *out_text = slice_first(*rest, len);
    *rest = slice_from_at(*rest, len);
    return true;
}

static bool read_item(Slice *rest, Item *item) {
    if (!read_number(rest, &item->kind) || item->kind > ITEM_REMOVED ||
        !read_text(rest, &item->name) || item->name.len == 0 || item->name.len > LIMIT_NAME_BYTES)
        return false;
    if ((item->kind == ITEM_WHOLE || item->kind == ITEM_RELEASED) &&
        !(read_number(rest, &item->created_ns) && read_number(rest, &item->is_adopted) &&
          read_text(rest, &item->config)))
        return false;
    return item->kind == ITEM_REMOVED ||
           (read_number(rest, &item->num_pending) && read_number(rest, &item->waiting) &&
            read_number(rest, &item->is_bound) && read_text(rest, &item->positions));
}

static Status take_numbers(Consumer *consumer, const Item *item) {
    const Status status = consumer_load_positions(consumer, item->positions);

    if (status != OK) {
        consumer_discard(consumer);
        return status;
    }
    consumer->num_pending = item->num_pending;
    consumer->stub->waiting = item->waiting;
    consumer->stub->is_bound = item->is_bound != 0;
    return OK;
}

/* Two servers host one name after a partition. The newer consumer stays; of one consumer, its first
 * host keeps it. But a key's consumer cannot replace that of another login. */
static bool prevails(const Consumer *own, const Item *other, Slice other_owner, uint32_t server) {
    const Slice owner = consumer_owner_of(consumer_config(own));

    if ((uint64_t)own->created_ns != other->created_ns) {
        const bool is_newer = (uint64_t)own->created_ns > other->created_ns;
        const bool newer_may_replace =
            (is_newer ? owner : other_owner).len == 0 || slice_equal(owner, other_owner);
        return newer_may_replace ? is_newer : !is_newer;
    }
    if (own->is_adopted != (other->is_adopted != 0))
        return !own->is_adopted;
    return own_server(consumer_stream(own)) < server;
}

/* False: known keeps its name. */
static bool make_way(Hosting *hosting, Consumer *known, const Item *item, Slice owner,
                     const Host *host) {
    if (known->stub) {
        consumer_discard(known);
        return true;
    }
    if (!consumer_is_hosted(known))
        return false;
    if (item->kind == ITEM_RELEASED || prevails(known, item, owner, host->server)) {
        hosting_add_item(hosting, known, ITEM_WHOLE);
        return false;
    }
    hosting_add_item(hosting, known, ITEM_REMOVED);
    consumer_discard(known);
    ask_for_all(hosting, host->server); /* a third replica may have heard this server last */
    return true;
}

static Status take_whole(Hosting *hosting, Consumer *known, const Item *item, const Host *host) {
    const Stream *stream = hosting->stream;
    ConsumerSet *set = hosting_set(stream);
    const Stub stub = {.host = item->kind == ITEM_RELEASED ? 0 : host->server,
                       .run = host->run,
                       .number = host->number};
    ConsumerConfig *config;

    if (consumer_set_find(stream->consumers, item->name) || map_get(&set->creating, item->name))
        return OK;
    Status status = consumer_config_parse_stored(item->config, &config);
    if (status != OK)
        return status;
    if (hosting_takes(set, config) &&
        (!known || make_way(hosting, known, item, consumer_owner_of(config), host)))
        status = take_numbers(
            consumer_new_stub(set, config, item->name, (int64_t)item->created_ns, &stub), item);
    consumer_config_free(config);
    if (item->kind == ITEM_RELEASED)
        hosting_tick_soon(hosting);
    return status;
}

static Status take_item(Hosting *hosting, const Item *item, const Host *host) {
    Consumer *known = consumer_set_find(hosting_set(hosting->stream), item->name);

    if (item->kind == ITEM_WHOLE || item->kind == ITEM_RELEASED)
        return take_whole(hosting, known, item, host);
    if (!known || !known->stub || known->stub->is_reserved || known->stub->host != host->server)
        return OK;
    if (item->kind == ITEM_NUMBERS)
        return take_numbers(known, item);
    consumer_discard(known);
    return OK;
}

static Host *note_report(Hosting *hosting, const uint64_t head[HEAD_FIELDS]) {
    const uint32_t server = (uint32_t)head[SERVER];
    Host *host = find_host(hosting, server);

    if (!host) {
        const uint64_t epoch = journal_server_epoch(&hosting->stream->group, server);
        vec_push(&hosting->hosts, ((Host){.server = server, .epoch = epoch}));
        host = &hosting->hosts.at[hosting->hosts.len - 1];
    }
    if (host->run != head[RUN]) {
        host->number = host->complete_since = 0;
        hosting_tick_soon(hosting);
    }
    if (head[NUMBER] != host->number + 1)
        ask_for_all(hosting, server);
    host->run = head[RUN];
    host->number = head[NUMBER];
    host->complete_since = head[COMPLETE_SINCE];
    host->heard_ns = hosting->stream->group.home->now_ns;
    return host;
}

static void take_report(Stream *stream, const uint64_t head[HEAD_FIELDS], Slice items) {
    Hosting *hosting = hosting_need(stream);
    Status status = OK;

    if (head[IS_QUESTION]) {
        hosting->is_asked = true;
        hosting_tick_soon(hosting);
        return;
    }
    const Host *host = note_report(hosting, head);
    while (items.len && status == OK) {
        Item item = {0};
        status = read_item(&items, &item) ? take_item(hosting, &item, host) : ERR_CORRUPT;
    }
    if (status != OK)
        LOG_ERR("invalid report of another server's consumers is ignored",
                "account=%.*s stream=%.*s status=%s "
                "next=\"no data is lost; compare the releases of the servers\"",
                SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)),
                status_text(status));
    if (hosting->items.len)
        hosting_send_report(hosting);
}

typedef struct ReportMail {
    Mail mail;
    uint32_t account;
    uint64_t head[HEAD_FIELDS];
    size_t len;
    char items[];
} ReportMail;

static void report_arrived(Worker *here, Mail *mail) {
    ReportMail *report = CONTAINER_OF(mail, ReportMail, mail);
    Stream *stream =
        here->jetstream ? map64_get(&here->jetstream->streams, report->head[GROUP]) : NULL;

    if (stream && account_index(stream->account) == report->account && hosting_is_possible(stream))
        take_report(stream, report->head, slice_from(report->items, report->len));
    mem_free(report);
}

void hosting_on_report(JetStream *js, Account *account, Slice report) {
    uint64_t head[HEAD_FIELDS];

    for (size_t i = 0; i < HEAD_FIELDS; i++)
        if (!read_number(&report, &head[i]))
            return;
    if (head[SERVER] > UINT32_MAX || head[GROUP] > UINT32_MAX || head[GROUP] == 0 ||
        !jetstream_server(js, (uint32_t)head[SERVER]))
        return;
    ReportMail *mail = mem_alloc(sizeof *mail + report.len);
    *mail = (ReportMail){.mail = {.arrive = report_arrived},
                         .account = (uint32_t)account_index(account),
                         .len = report.len};
    memcpy(mail->head, head, sizeof head);
    (void)bytes_put(mail->items, report);
    /* A call that follows on the link must find the stubs, so it is as quick as a call. */
    Worker *home = jetstream_home_of(js->home, (uint32_t)head[GROUP]);
    if (home == js->home)
        report_arrived(home, &mail->mail);
    else
        worker_post(js->home, home, &mail->mail);
}
