/* Requests for hosted consumers: the leader passes them to the host, which first catches up with
 * it. A ticket is the group (u32), the index (u64) and the name, and travels in
 * RemoteRequest.presence. */
#include "base/bytes.h"
#include "journal/raft/replica_status.h"
#include "stream/consumer/consumer_owner.h"
#include "stream/consumer/consumer_stream.h"
#include "stream/consumer/hosting_private.h"

/* A stub may be wrong, and the server that it names then passes a pull back. */
enum { MESSAGE_HOPS_MAX = 3 };
enum { TICKET_INDEX_AT = 4, TICKET_NAME_AT = 12 };

/* Only messages and entries of consumers wake the waiting calls. */
#define POLL_NS ((uint64_t)5 * NS_PER_MS)

/* ---- on the leader ---- */

uint32_t hosting_choose(const ConsumerSet *set, const ConsumerConfig *config, const ApiCall *call) {
    const Stream *stream = set->stream;
    ConsensusMember members[ASSIGNED_MAX];

    /* One with acks is often shared by clients of several servers. */
    if (!jetstream_server(stream->js, call->origin) || call->stage != API_ASKED ||
        !stream->is_started || config->ack_policy != ACK_NONE || !hosting_takes(set, config) ||
        !hosting_is_possible(stream))
        return 0;
    const size_t count = journal_members(&stream->group, members, ASSIGNED_MAX);
    for (size_t i = 0; i < count && i < ASSIGNED_MAX; i++)
        if (replica_server(members[i].replica) == call->origin && !members[i].is_learner)
            return call->origin;
    return stream_read_server_near(stream, call->origin);
}

/* Takes call. */
static void send_call(const Consumer *stub, ApiCall *call) {
    const Stream *stream = consumer_stream(stub);
    const JournalGroup *group = &stream->group;
    Buf ticket = {0};

    bytes_append_u32(&ticket, group->id);
    bytes_append_u64(&ticket, call->endpoint->flags & API_SETTLED ? group->index_last
                                                                  : group->index_applied);
    buf_append(&ticket, consumer_name(stub));
    hosting_send(stream, jetstream_server(stream->js, stub->stub->host),
                 &(RemoteRequest){.subject = call->subject,
                                  .reply = call->reply,
                                  .headers = call->headers,
                                  .payload = call->body,
                                  .client = call->client,
                                  .presence = buf_slice(&ticket),
                                  .stage = API_FOR_HOST,
                                  .hops = (uint8_t)(call->hops + 1)});
    buf_done(&ticket);
    api_drop(call);
}

void hosting_delegate(ConsumerSet *set, const ConsumerConfig *config, Slice name, uint32_t host,
                      ApiCall *call) {
    const Stub stub = {.host = host, .is_reserved = true, .unhosted_ns = set->home->now_ns};

    (void)hosting_need(set->stream);
    send_call(consumer_new_stub(set, config, name, jetstream_now_ns(set->stream->js), &stub), call);
}

static void take_or_drop(Consumer *stub, HostState state) {
    if (state == HOST_DELETED || stub->stub->is_reserved)
        consumer_discard(stub);
    else
        hosting_take_over(stub);
}

bool hosting_pass_call(Consumer *stub, ApiCall *call) {
    if (consumer_owner_refuses_call(consumer_stream(stub), stub, NULL, call))
        return true;
    if (!consumer_stream(stub)->is_started) { /* a follower is to create one of that name */
        consumer_discard(stub);
        return false;
    }
    const HostState state = hosting_state_of(stub);
    if (state == HOST_SERVES && call->stage != API_FROM_HOST) {
        const bool deletes = slice_equal(call->endpoint->verb, LIT("CONSUMER.DELETE"));
        send_call(stub, call);
        if (deletes) /* the host's answer may reach the client before its report comes here */
            consumer_discard(stub);
        return true;
    }
    if (!(call->endpoint->flags & API_READS) || state == HOST_DELETED || stub->stub->is_reserved)
        take_or_drop(stub, state);
    return false;
}

bool hosting_pass_message(Consumer *stub, const Message *message, uint8_t hops) {
    const Stream *stream = consumer_stream(stub);
    const HostState state = hosting_state_of(stub);

    if (state != HOST_SERVES) {
        take_or_drop(stub, state);
        return false;
    }
    if (hops >= MESSAGE_HOPS_MAX)
        return false;
    hosting_send(stream, jetstream_server(stream->js, stub->stub->host),
                 &(RemoteRequest){.subject = message->subject,
                                  .reply = message->reply,
                                  .headers = message->headers,
                                  .payload = message->payload,
                                  .hops = (uint8_t)(hops + 1)});
    return true;
}

/* ---- on the host ---- */

HostTicket hosting_ticket_of(const ApiCall *call) {
    const Slice bytes = call->presence;

    if ((call->stage != API_FOR_HOST && call->stage != API_FROM_HOST) ||
        bytes.len <= TICKET_NAME_AT)
        return (HostTicket){0};
    return (HostTicket){bytes_get_u32(bytes.ptr), bytes_get_u64(bytes.ptr + TICKET_INDEX_AT),
                        slice_from_at(bytes, TICKET_NAME_AT)};
}

uint64_t hosting_known_commit(const Stream *stream) {
    ReplicaStatus status;
    if (!journal_replica_status(&stream->group, &status))
        return 0;
    return stream_is_cut_off_read_replica(stream) ? status.committed : status.applied + status.lag;
}

/* A client that misses heartbeats creates its watcher again behind its last message, and reports an
 * error only if that fails. */
static bool resumes_in_vain(Stream *stream, const ConsumerConfig *config) {
    const Filters filters = {config->filters, config->filter_count};
    uint64_t seq;

    return config->deliver_policy == DELIVER_BY_START_SEQUENCE && config->flow_control &&
           hosting_is_silent(stream) &&
           stream_next_nearby(stream, &filters, config->opt_start_seq, &seq) && seq == 0;
}

bool hosting_create(Stream *stream, ConsumerRequest *request, ApiCall *call) {
    const ConsumerConfig *config = request->config;
    const bool is_stale = call->stage != API_FOR_HOST;
    Consumer *existing = hosting_find(stream, config->name);

    if (!hosting_takes(stream->consumers, config) ||
        consumer_set_find(stream->consumers, config->name)) {
        if (existing && !is_stale) { /* the update makes the log keep it */
            hosting_add_item(hosting_of(stream), existing, ITEM_RELEASED);
            hosting_send_report(hosting_of(stream));
            consumer_discard(existing);
        }
        return false;
    }
    if (!existing &&
        (!hosting_is_possible(stream) ||
         (is_stale && (config->ack_policy != ACK_NONE || resumes_in_vain(stream, config)))))
        return false;
    hosting_tell_directory(hosting_need(stream), true, is_stale);
    const RemoteServer *origin = is_stale ? jetstream_server(stream->js, call->origin) : NULL;
    if (origin && jetstream_has_level(stream->js, READ_REPLICAS_LEVEL))
        hosting_send(
            stream, origin,
            &(RemoteRequest){.subject = STALE_LISTING_SUBJECT, .payload = stream_name(stream)});
    consumer_set_create(stream->consumers->local, request, config->name, call);
    return true;
}

/* Calls for a leader on another server pass this worker. */
void hosting_on_stale_listing(JetStream *js, const Account *account, Slice stream) {
    StreamRef *ref = jetstream_find(js, account, stream);

    if (ref)
        ref->stale_listing_ns = js->home->now_ns;
}

typedef struct HostWait {
    Link link; /* in Hosting.waits */
    ApiCall *call;
    uint64_t index, until_ns;
    void (*then)(ApiCall *call);
} HostWait;

static bool is_reached(const Stream *stream, uint64_t index) {
    return index == HOSTING_UNTIL_LEADER ? journal_leader(&stream->group) != 0
                                         : stream->group.index_applied >= index;
}

static void wake(Hosting *hosting) {
    Worker *home = hosting->stream->group.home;
    List due;

    list_init(&due);
    LIST_FOR_EACH(link, &hosting->waits) {
        const HostWait *wait = CONTAINER_OF(link, HostWait, link);
        if (!is_reached(hosting->stream, wait->index) && home->now_ns < wait->until_ns)
            continue;
        list_remove(link);
        list_push_back(&due, link);
    }
    if (!list_is_empty(&hosting->waits))
        timer_set(home, &hosting->poll, home->now_ns + POLL_NS);
    for (Link *link; (link = list_pop_front(&due)) != NULL;) {
        HostWait *wait = CONTAINER_OF(link, HostWait, link);
        wait->then(wait->call);
        mem_free(wait);
    }
}

static void on_wake(Task *task) {
    wake(CONTAINER_OF(task, Hosting, wake));
}

static void on_poll(Timer *timer) {
    wake(CONTAINER_OF(timer, Hosting, poll));
}

void hosting_on_applied(Hosting *hosting) {
    if (!list_is_empty(&hosting->waits))
        worker_run_next_turn(hosting->stream->group.home, &hosting->wake);
}

void hosting_wait(Stream *stream, ApiCall *call, uint64_t index, uint64_t wait_ns,
                  void (*then)(ApiCall *call)) {
    Hosting *hosting = hosting_need(stream);
    Worker *home = stream->group.home;
    const bool is_due = wait_ns == 0 || is_reached(stream, index);

    if (is_due && list_is_empty(&hosting->waits)) {
        then(call);
        return;
    }
    HostWait *wait = mem_alloc(sizeof *wait);
    *wait =
        (HostWait){.call = call, .index = index, .until_ns = home->now_ns + wait_ns, .then = then};
    list_push_back(&hosting->waits, &wait->link);
    if (is_due) /* behind the earlier ones that are due */
        hosting_on_applied(hosting);
    else if (!timer_is_set(&hosting->poll))
        timer_set(home, &hosting->poll, home->now_ns + POLL_NS);
}

void hosting_waits_init(Hosting *hosting) {
    list_init(&hosting->waits);
    task_init(&hosting->wake, on_wake);
    timer_init(&hosting->poll, on_poll);
}

void hosting_waits_done(Hosting *hosting) {
    task_cancel(&hosting->wake);
    timer_cancel(hosting->stream->group.home, &hosting->poll);
    for (Link *link; (link = list_pop_front(&hosting->waits)) != NULL;) {
        HostWait *wait = CONTAINER_OF(link, HostWait, link);
        if (hosting->stream->js->api)
            api_on_lead_lost(wait->call, &(Record){0});
        else
            api_drop(wait->call);
        mem_free(wait);
    }
}
