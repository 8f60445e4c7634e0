#include "jetstream/api/consumer_route.h"

#include <string.h>

#include "catalog/route/read_route.h"
#include "catalog/route/stream_route.h"
#include "jetstream/api/forward.h"
#include "jetstream/api/plain_call.h"
#include "stream/call/remote_pulls.h"
#include "stream/consumer/consumer_owner.h"
#include "stream/consumer/hosting.h"

static const Slice pull_verb = LIT("CONSUMER.MSG.NEXT.");

/* How far a message has come: a follower on this server may host its consumer. */
typedef enum Way { TO_HOST, TO_LEADER } Way;

static void route_ack(ApiPort *port, const Message *message, Way way);
static void route_flow(ApiPort *port, const Message *message, Way way);
static void route_pull(ApiPort *port, const Message *message, Way way);

static void route(ApiPort *port, const Message *message, Way way) {
    if (slice_starts_with(message->subject, API_ACK_PREFIX))
        route_ack(port, message, way);
    else if (slice_starts_with(message->subject, API_FLOW_PREFIX))
        route_flow(port, message, way);
    else
        route_pull(port, message, way);
}

static void route_to_host(ApiPort *port, const Message *message) {
    route(port, message, TO_HOST);
}

static void route_to_leader(ApiPort *port, const Message *message) {
    route(port, message, TO_LEADER);
}

void consumer_route_ack(ApiPort *port, const Message *message) {
    route_ack(port, message, TO_HOST);
}

void consumer_route_flow(ApiPort *port, const Message *message) {
    route_flow(port, message, TO_HOST);
}

void consumer_route_pull(ApiPort *port, const Message *message) {
    route_pull(port, message, TO_HOST);
}

/* No consumer here takes that pull, acknowledgement or answer to flow control. The sender gets a
 * 503 unless others may take it, in this cluster or across the leafnode link that it came by. */
static void send_unknown(ApiPort *port, const Message *message) {
    PortKind kind = message->from ? message->from->ops->kind : PORT_CLIENT;
    if (message->reply.len && kind != PORT_LEAF && kind != PORT_HUB &&
        !bus_has_other_interest(port->account, message->subject, &port->port))
        api_send_no_responders(port->api, port->account, message);
}

static void run_waiting(ApiCall *call) {
    plain_call_run(call, route_to_leader);
}

static const ApiEndpoint waiting = {.scope = API_STREAM, .flags = API_NO_JSON, .run = run_waiting};

/* An answer to flow control means nothing to a later leader. */
static bool may_wait(const Message *message) {
    return !slice_starts_with(message->subject, API_FLOW_PREFIX);
}

static bool await_leader(ApiPort *port, Slice stream, const Message *message) {
    return may_wait(message) && plain_call_to_leader(port, &waiting, stream, message);
}

static void send_far(ApiPort *port, StreamRef *ref, Slice stream, const Message *message) {
    if (remote_server_is_silent(ref->remote, port->port.home->now_ns) &&
        await_leader(port, stream, message))
        return;
    if (!forward_to_server(port, ref->remote, message))
        (void)await_leader(port, stream, message); /* else the client asks again */
    else if (slice_starts_with(message->subject, API_PREFIX))
        remote_pulls_note(ref, message);
}

/* On the leader. NULL: the message was passed to the consumer's host, or refused. */
static Consumer *find_served(ApiPort *port, const Stream *stream, Slice name,
                             const Message *message) {
    Consumer *found = consumer_set_find(stream->serving, name);

    if (found && consumer_is_stub(found)) {
        if (hosting_pass_message(found, message, forward_hops(message)))
            return NULL;
        found = consumer_set_find(stream->serving, name);
    }
    if (found && !consumer_is_stub(found))
        return found;
    send_unknown(port, message);
    return NULL;
}

/* The read replica on another server of this cluster may host the consumer. The leader knows, and
 * passes messages on, so a pull goes there only without a leader. An answer to flow control goes to
 * both: a download must not wait for far round trips. True: the leader needs no copy. */
static bool send_to_read_replica(ApiPort *port, const StreamRef *ref, const Message *message) {
    const RemoteServer *server = read_route_server(port->api->js, ref);

    if (!server || ref->hosts_consumers || slice_starts_with(message->subject, API_ACK_PREFIX))
        return false;
    const bool is_flow = slice_starts_with(message->subject, API_FLOW_PREFIX);
    if (!is_flow && !read_route_lacks_leader(port->api->js, ref))
        return false;
    if (account_home(port->account) == port->port.home)
        return forward_to_server(port, server, message) && !is_flow;
    forward_to(port, account_home(port->account), message, route_to_host);
    return true;
}

/* The consumer when it lives here; else NULL, and the message was forwarded to its home, held or
 * refused. */
static Consumer *locate_consumer(ApiPort *port, Slice stream, Slice consumer,
                                 const Message *message, Way way) {
    StreamRef *ref = jetstream_find(port->api->js, port->account, stream);

    if (!ref) {
        if (!may_wait(message) || !plain_call_after_catalog(port, &waiting, message))
            send_unknown(port, message);
        return NULL;
    }
    if (ref->stream && !ref->stream->is_started) {
        Consumer *hosted = hosting_find(ref->stream, consumer);
        if (hosted)
            return hosted;
    } else if (!ref->stream && ref->hosts_consumers && way == TO_HOST &&
               jetstream_home_of(ref->home, ref->group) != port->port.home) {
        forward_to(port, jetstream_home_of(ref->home, ref->group), message, route_to_host);
        return NULL;
    }
    if (way == TO_HOST && ref->replication.read_server && send_to_read_replica(port, ref, message))
        return NULL;
    /* The link to a leader elsewhere is on ref->home too. */
    const Route route = ref->home == port->port.home
                            ? stream_route(port->api->js, ref, NEED_CONSUMERS)
                            : ROUTE_OTHER_WORKER;
    switch (route) {
    case ROUTE_HERE:
        return find_served(port, ref->stream, consumer, message);
    case ROUTE_OTHER_WORKER:
        forward_to(port, ref->home, message, route_to_leader);
        return NULL;
    case ROUTE_OTHER_SERVER:
        send_far(port, ref, stream, message);
        return NULL;
    case ROUTE_AWAIT_LEADER:
    case ROUTE_LEADER_CHANGED:
        if (await_leader(port, stream, message))
            return NULL;
        break;
    case ROUTE_AWAIT_CATALOG:
        if (may_wait(message) && plain_call_after_doubt(port, &waiting, stream, message))
            return NULL;
        break;
    case ROUTE_OFFLINE:
    case ROUTE_NO_STREAM:
        break;
    }
    send_unknown(port, message);
    return NULL;
}

/* This works like locate_consumer, and returns NULL for a consumer that the sender may not use. */
static Consumer *find_consumer(ApiPort *port, Slice stream, Slice consumer, const Message *message,
                               Way way) {
    Consumer *found = locate_consumer(port, stream, consumer, message, way);
    return found && message->headers.len && consumer_owner_refuses_message(found, message) ? NULL
                                                                                           : found;
}

/* Cuts up to max tokens; more than max make max + 1. */
static size_t cut_tokens(Slice text, Slice *tokens, size_t max) {
    size_t count = 0;
    const char *start = text.ptr, *end = text.ptr + text.len;

    for (;;) {
        const char *dot = memchr(start, '.', (size_t)(end - start));
        if (count == max)
            return max + 1;
        tokens[count++] = slice_from(start, (size_t)((dot ? dot : end) - start));
        if (!dot)
            return count;
        start = dot + 1;
    }
}

enum {
    ACK_TOKENS = 7, /* stream, consumer, delivered, stream and consumer sequence, time, pending */
    ACK_TOKENS_LONG = 9, /* domain and account before these; more behind them are not for us */
    FLOW_TOKENS = 3,     /* stream, consumer, token */
    FLOW_TOKENS_LONG = 5,
};

static bool is_ours(const ApiPort *port, Slice domain, Slice account) {
    Slice mine = port->api->js->options->domain;

    return slice_equal(domain, mine.len ? mine : LIT("_")) &&
           slice_equal(account, slice_from(port->hash, sizeof port->hash));
}

Slice consumer_route_ack_stream(Slice tail) {
    Slice tokens[ACK_TOKENS_LONG] = {0};
    return tokens[cut_tokens(tail, tokens, ACK_TOKENS_LONG) >= ACK_TOKENS_LONG ? 2 : 0];
}

Slice consumer_route_flow_stream(Slice tail) {
    Slice tokens[FLOW_TOKENS_LONG] = {0};
    return tokens[cut_tokens(tail, tokens, FLOW_TOKENS_LONG) == FLOW_TOKENS_LONG ? 2 : 0];
}

static void route_ack(ApiPort *port, const Message *message, Way way) {
    Slice tokens[ACK_TOKENS_LONG], *names = tokens;
    size_t count =
        cut_tokens(slice_from_at(message->subject, API_ACK_PREFIX.len), tokens, ACK_TOKENS_LONG);

    if (count >= ACK_TOKENS_LONG) {
        names += 2;
        count = is_ours(port, tokens[0], tokens[1]) ? ACK_TOKENS : 0;
    }
    if (count != ACK_TOKENS) {
        send_unknown(port, message);
        return;
    }
    Consumer *consumer = find_consumer(port, names[0], names[1], message, way);
    if (!consumer)
        return;
    const char *end = names[ACK_TOKENS - 1].ptr + names[ACK_TOKENS - 1].len;
    Slice rest = slice_from(names[2].ptr, (size_t)(end - names[2].ptr));
    if (!consumer_takes_acks(consumer) || !consumer_on_ack(consumer, rest, message))
        send_unknown(port, message);
}

static void route_flow(ApiPort *port, const Message *message, Way way) {
    Slice tokens[FLOW_TOKENS_LONG], *names = tokens;
    size_t count =
        cut_tokens(slice_from_at(message->subject, API_FLOW_PREFIX.len), tokens, FLOW_TOKENS_LONG);

    if (count == FLOW_TOKENS_LONG) {
        names += 2;
        count = is_ours(port, tokens[0], tokens[1]) ? FLOW_TOKENS : 0;
    }
    if (count != FLOW_TOKENS) {
        send_unknown(port, message);
        return;
    }
    Consumer *consumer = find_consumer(port, names[0], names[1], message, way);
    if (consumer && consumer_has_flow_control(consumer))
        consumer_on_flow_reply(consumer, names[2], message);
    else if (consumer)
        send_unknown(port, message);
}

/* In a later turn, when the strings of the body that was read are gone: it is read again. */
static void pull_settled(ApiCall *call) {
    Stream *stream = api_call_stream(call);
    Consumer *consumer =
        stream ? consumer_set_find(hosting_set_of(stream, call->consumer), call->consumer) : NULL;
    Message message = {.subject = call->subject, .reply = call->reply, .headers = call->headers};
    PullBody body;

    if (!consumer || consumer_is_stub(consumer))
        api_send_no_responders(call->js->api, call->account, &message);
    else if (!consumer_owner_refuses_message(consumer, &message) &&
             consumer_read_pull(consumer, call->reply, call->body, &body))
        consumer_on_pull(consumer, call->reply, &body);
    api_drop(call);
}

static const ApiEndpoint settled_pull = {.run = pull_settled};

static void pull_when_settled(ApiPort *port, const Message *message) {
    ApiCall *call = api_call_new(port, message);

    if (!call)
        return;
    Slice names = slice_from_at(call->subject, API_PREFIX.len + pull_verb.len);
    call->endpoint = &settled_pull;
    (void)(slice_cut(&names, '.', &call->stream) && slice_cut(&names, '.', &call->consumer));
    Stream *stream = api_call_stream(call);
    if (stream->is_started)
        stream_run_settled(stream, call);
    else
        hosting_wait(stream, call, hosting_known_commit(stream), HOSTING_WAIT_NS, pull_settled);
}

static void route_pull(ApiPort *port, const Message *message, Way way) {
    Slice names = slice_from_at(message->subject, API_PREFIX.len + pull_verb.len);
    Slice tokens[2];
    PullBody body;

    if (cut_tokens(names, tokens, 2) != 2) {
        api_send_no_responders(port->api, port->account, message);
        return;
    }
    Consumer *consumer = find_consumer(port, tokens[0], tokens[1], message, way);
    if (!consumer)
        return;
    if (!api_level_is_met(message->headers)) {
        api_send_status(port->api, port->account, message->reply, LIT("412 Required Api Level"));
        return;
    }
    if (!consumer_read_pull(consumer, message->reply, message->payload, &body))
        return;
    /* A client that did not wait for its acknowledgements finds what it sent. */
    if (body.no_wait && consumer_awaits_entries(consumer))
        pull_when_settled(port, message);
    else
        consumer_on_pull(consumer, message->reply, &body);
}
