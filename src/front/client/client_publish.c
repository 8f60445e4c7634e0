/* PUB and HPUB: permissions and limits, then the bus. Pauses who publishes too fast. */
#include "auth/reads.h"
#include "base/log.h"
#include "bus/trace.h"
#include "front/client/client_private.h"
#include "proto/subject.h"

void client_count_in(Client *client, size_t size) {
    client->in_msgs++;
    client->in_bytes += size;
    client->clients->stats.in_msgs++;
    client->clients->stats.in_bytes += size;
}

static Slice map_subject(const Client *client, Slice subject);
static bool is_permitted(Client *client, const NatsOp *op, Slice to,
                         const TraceRequest *trace_request);

static bool is_user_info(Slice subject) {
    const Slice name = LIT("$SYS.REQ.USER.INFO");
    return subject.len == name.len && memcmp(subject.ptr, name.ptr, name.len) == 0;
}

void client_publish(Client *client, const NatsOp *op) {
    Clients *clients = client->clients;
    const size_t size = op->header.len + op->payload.len;

    if (__builtin_expect(op->verb == NATS_HPUB && !client->has_headers, 0)) {
        CLIENT_LOG(client, LOG_ERROR, "message headers not supported");
        client_close(client, CLOSE_PROTOCOL_VIOLATION, NULL);
        return;
    }
    client_count_in(client, size);
    if (client->is_pedantic && !subject_is_literal(op->subject))
        client_send_error(client, "Invalid Publish Subject");
    TraceRequest trace_request =
        op->header.len ? trace_request_of(client->account, op->header, true) : (TraceRequest){0};
    Slice to = map_subject(client, op->subject);
    if (!is_permitted(client, op, to, &trace_request))
        return;
    if (client->is_verbose)
        client_send_ok(client);
    Message message = {
        .subject = to,
        .reply = op->reply,
        .headers = op->header,
        .payload = op->payload,
        .from = &client->port,
    };
    /* Large ones are copied once for all receivers that queue them; a stream does not. */
    MessageCopy copy = {0};
    if (size >= CLIENT_SHARED_PAYLOAD_BYTES)
        message.copy = &copy;
    if (__builtin_expect(trace_request.dest.len != 0, 0))
        message.trace = client_trace_message(client, op, to, &trace_request, (Slice){0});
    else if (__builtin_expect(trace_request.is_off, 0))
        message.headers = trace_switch_off(op->header, clients->home->turn);
    if (__builtin_expect(op->header.len && client->user->permissions, 0))
        message.headers =
            reads_withhold(client->user->permissions, message.headers, clients->home->turn);
    size_t receivers = bus_publish(client->account, to, &message, &client->port);
    if (__builtin_expect(message.trace != NULL, 0))
        trace_release(message.trace);
    shared_unref(copy.owner);
    if (__builtin_expect(is_user_info(to), 0) && op->reply.len && !is_user_info(op->reply)) {
        client_answer_user_info(client, op->reply);
        return;
    }
    if (receivers == 0) {
        if (op->reply.len)
            client_on_unanswered(client, &message);
        return;
    }
    client_stall_if_congested(client, to, op->payload.len);
}

/* Rights are asked for the subject that the account's mappings make of it. */
static Slice map_subject(const Client *client, Slice subject) {
    Slice to = account_map_subject(client->account, subject);
    if (__builtin_expect(to.ptr != subject.ptr, 0))
        CLIENT_LOG(client, LOG_TRACE_LEVEL, "<<- [MAPPING %.*s -> %.*s]", SLICE_ARG(subject),
                   SLICE_ARG(to));
    return to;
}

/* Names that servers keep for what they tell each other. */

static inline bool may_be_reserved(Slice name) {
    return name.len > 3 && (name.ptr[0] == '_' || name.ptr[0] == '$');
}

static bool is_below(Slice name, Slice prefix) {
    return name.len > prefix.len && slice_starts_with(name, prefix);
}

static bool is_of_gateways(Slice name) {
    return is_below(name, LIT("_GR_.")) || is_below(name, LIT("$GR."));
}

static bool is_reserved_subject(const Client *client, Slice subject) {
    return may_be_reserved(subject) &&
           (is_of_gateways(subject) ||
            (slice_starts_with(subject, LIT("$NRG.")) &&
             account_index(client->account) != client->clients->options->system_account));
}

/* Answers to service imports and acks of consumers come there too. */
static bool is_reserved_reply(Slice reply) {
    return may_be_reserved(reply) &&
           (is_of_gateways(reply) || slice_starts_with(reply, LIT("_R_.")) ||
            is_below(reply, LIT("$JS.ACK.")));
}

/* What "$JS.<domain>.API.<rest>" stands for on this server; any other subject is itself. */
static Slice without_domain(const Client *client, Slice subject) {
    const Slice domain = client->clients->options->domain, js = LIT("$JS."), api = LIT(".API.");
    if (domain.len == 0 || !slice_starts_with(subject, js) ||
        !slice_starts_with(slice_from_at(subject, js.len), domain) ||
        !slice_starts_with(slice_from_at(subject, js.len + domain.len), api))
        return subject;
    const Slice rest = slice_from_at(subject, js.len + domain.len + api.len);
    if (slice_starts_with(rest, LIT("$KV.")) || slice_starts_with(rest, LIT("$OBJ.")))
        return rest;
    const Slice prefix = LIT("$JS.API.");
    char *plain = arena_alloc(client->clients->home->turn, prefix.len + rest.len);
    memcpy(mempcpy(plain, prefix.ptr, prefix.len), rest.ptr, rest.len);
    return slice_from(plain, prefix.len + rest.len);
}

static bool is_in_permissions(const Client *client, Slice subject) {
    Permissions *permissions = client->user->permissions;
    const Slice plain = without_domain(client, subject);
    return plain.ptr == subject.ptr ? permissions_may_publish(permissions, subject)
                                    : permissions_may_publish_as(permissions, subject, plain);
}

/* But for answers to requests. */
static bool may_always_publish(const Client *client, Slice subject) {
    return !is_reserved_subject(client, subject) &&
           (!client->user->permissions || is_in_permissions(client, subject));
}

static bool may_publish(Client *client, Slice subject) {
    return may_always_publish(client, subject) ||
           (client->responses && !is_reserved_subject(client, subject) &&
            responses_use(client->responses, subject, client->clients->home->now_ns));
}

bool client_is_restricted(Port *port) {
    return CONTAINER_OF(port, Client, port)->user->permissions != NULL;
}

bool client_may_publish(Port *port, Slice subject, bool is_told) {
    Client *client = CONTAINER_OF(port, Client, port);
    if (may_always_publish(client, subject))
        return true;
    if (is_told) {
        CLIENT_LOG(client, LOG_ERROR, "Publish Violation - Subject \"%.*s\"", SLICE_ARG(subject));
        client_send_error(client, "Permissions Violation for Publish to \"%.*s\"",
                          SLICE_ARG(subject));
    }
    return false;
}

/* To the client, and to whoever traces it. with: "" or " with Reply of". */
static void refuse(Client *client, const NatsOp *op, Slice to, const TraceRequest *trace_request,
                   const char *with, Slice subject) {
    Buf text = {0};
    CLIENT_LOG(client, LOG_ERROR, "Publish Violation - %s \"%.*s\"", *with ? "Reply" : "Subject",
               SLICE_ARG(subject));
    buf_printf(&text, "Permissions Violation for Publish%s \"%.*s\"", *with ? with : " to",
               SLICE_ARG(subject));
    client_send_error(client, "%.*s", SLICE_ARG(buf_slice(&text)));
    if (trace_request->dest.len)
        trace_release(client_trace_message(client, op, to, trace_request, buf_slice(&text)));
    buf_done(&text);
}

/* What is said of a traced message is a message of the client's as well. */
static bool is_permitted(Client *client, const NatsOp *op, Slice to,
                         const TraceRequest *trace_request) {
    if (__builtin_expect(trace_request->dest.len != 0, 0) &&
        !client_may_publish(&client->port, trace_request->dest, true))
        return false;
    if (!may_publish(client, to))
        refuse(client, op, to, trace_request, "", without_domain(client, to));
    else if (__builtin_expect(is_reserved_reply(op->reply), 0))
        refuse(client, op, to, trace_request, " with Reply of", op->reply);
    else
        return true;
    return false;
}

/* Congestion is looked at now and then. */
static bool is_check_due(Client *client, size_t payload_len) {
    client->unchecked_bytes += (uint32_t)payload_len;
    if (client->clients->congested == 0 &&
        ++client->unchecked_publishes < CLIENT_PUBLISHES_PER_STALL_CHECK &&
        client->unchecked_bytes < CLIENT_BYTES_PER_STALL_CHECK)
        return false;
    client->unchecked_publishes = 0;
    client->unchecked_bytes = 0;
    return !link_is_listed(&client->stall_link);
}

/* Until the stream has stored what it has, however long the disk takes. */
static void wait_for_stream(Client *client) {
    Clients *clients = client->clients;
    conn_pause_reading(&client->conn);
    client->stalls++;
    clients->stats.stalled_clients++;
    list_push_back(&clients->waiting_for_streams, &client->stall_link);
    bus_wait_for_drain(clients->home->bus, &clients->stream_wait);
}

/* A client that publishes faster than a stream stores waits for it. For another receiver a moment:
 * bounded, so that one bad receiver cannot stop others. */
__attribute__((noinline)) static void check_congestion(Client *client, Slice subject) {
    Clients *clients = client->clients;

    if (bus_is_stream_congested(client->account, subject)) {
        wait_for_stream(client);
        return;
    }
    if (clients->options->no_fast_producer_stall || !bus_is_congested(client->account, subject))
        return;
    conn_pause_reading(&client->conn);
    client->stalled_until_ns = clients->home->now_ns + (uint64_t)CLIENT_STALL_MS * NS_PER_MS;
    client->stalls++;
    clients->stats.stalled_clients++;
    list_push_back(&clients->stalled, &client->stall_link);
    if (!timer_is_set(&clients->stall_timer))
        timer_set(clients->home, &clients->stall_timer, client->stalled_until_ns);
}

void client_stall_if_congested(Client *client, Slice subject, size_t payload_len) {
    if (is_check_due(client, payload_len))
        check_congestion(client, subject);
}

void client_go_on(Client *client) {
    list_remove(&client->stall_link);
    if (client_is_open(client) && !client->is_waiting)
        conn_resume_reading(&client->conn);
}

/* Going on may stall again: only those of now. */
static void resume_all(List *stalled) {
    Link *link;
    List waiting;

    list_init(&waiting);
    while ((link = list_pop_front(stalled)))
        list_push_back(&waiting, link);
    while ((link = list_pop_front(&waiting)))
        client_go_on(CONTAINER_OF(link, Client, stall_link));
}

void client_resume_stalled(Clients *clients) {
    if (!list_is_empty(&clients->stalled))
        resume_all(&clients->stalled);
}

/* What drained may be another receiver: a client that still has to wait does so again after one
 * message. */
void client_on_stream_drained(DrainWait *wait) {
    Clients *clients = CONTAINER_OF(wait, Clients, stream_wait);
    LIST_FOR_EACH(link, &clients->waiting_for_streams) {
        CONTAINER_OF(link, Client, stall_link)->unchecked_bytes = CLIENT_BYTES_PER_STALL_CHECK;
    }
    resume_all(&clients->waiting_for_streams);
}

void client_on_stall_timer(Timer *timer) {
    Clients *clients = CONTAINER_OF(timer, Clients, stall_timer);
    uint64_t now_ns = clients->home->now_ns;

    while (!list_is_empty(&clients->stalled)) {
        Client *client = CONTAINER_OF(clients->stalled.next, Client, stall_link);
        if (client->stalled_until_ns > now_ns) {
            timer_set(clients->home, &clients->stall_timer, client->stalled_until_ns);
            return;
        }
        client_go_on(client);
    }
}
