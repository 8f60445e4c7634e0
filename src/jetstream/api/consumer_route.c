#include "jetstream/api/consumer_route.h"

#include <string.h>

#include "jetstream/api/forward.h"
#include "jetstream/api/plain_call.h"
#include "jetstream/call/remote_pulls.h"
#include "jetstream/catalog/route/stream_route.h"
#include "jetstream/consumer/consumer_set.h"

static const Slice pull_verb = LIT("CONSUMER.MSG.NEXT.");

/* No consumer here takes that pull, acknowledgement or answer to flow control. The sender gets a
 * 503 unless others may take it, in this cluster or across the leafnode link that it came by. */
static void send_unknown(ApiPort *port, const Message *message) {
    PortKind kind = message->from ? message->from->ops->kind : PORT_CLIENT;
    if (message->reply.len && kind != PORT_LEAF && kind != PORT_HUB &&
        !bus_has_other_interest(port->account, message->subject, &port->port))
        api_send_no_responders(port->api, port->account, message);
}

static void run_waiting(ApiCall *call) {
    plain_call_run(call, slice_starts_with(call->subject, API_ACK_PREFIX) ? consumer_route_ack
                                                                          : consumer_route_pull);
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

/* The consumer when it lives here; else NULL, and the message was forwarded to its home, held or
 * refused. */
static Consumer *find_consumer(ApiPort *port, Slice stream, Slice consumer, const Message *message,
                               void (*route)(ApiPort *port, const Message *message)) {
    StreamRef *ref = jetstream_find(port->api->js, port->account, stream);

    if (!ref) {
        if (!may_wait(message) || !plain_call_after_catalog(port, &waiting, message))
            send_unknown(port, message);
        return NULL;
    }
    /* The link to a leader elsewhere is on ref->home too. */
    switch (ref->home == port->port.home ? stream_route(port->api->js, ref, NEED_CONSUMERS)
                                         : ROUTE_OTHER_WORKER) {
    case ROUTE_HERE: {
        Consumer *found = consumer_set_find(ref->stream->serving, consumer);
        if (found)
            return found;
        break;
    }
    case ROUTE_OTHER_WORKER:
        forward_to(port, ref->home, message, route);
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
    case ROUTE_NO_STREAM:
        break;
    }
    send_unknown(port, message);
    return NULL;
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

void consumer_route_ack(ApiPort *port, const Message *message) {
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
    Consumer *consumer = find_consumer(port, names[0], names[1], message, consumer_route_ack);
    if (!consumer)
        return;
    const char *end = names[ACK_TOKENS - 1].ptr + names[ACK_TOKENS - 1].len;
    Slice rest = slice_from(names[2].ptr, (size_t)(end - names[2].ptr));
    if (!consumer_takes_acks(consumer) || !consumer_on_ack(consumer, rest, message))
        send_unknown(port, message);
}

void consumer_route_flow(ApiPort *port, const Message *message) {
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
    Consumer *consumer = find_consumer(port, names[0], names[1], message, consumer_route_flow);
    if (consumer && consumer_has_flow_control(consumer))
        consumer_on_flow_reply(consumer, names[2], message);
    else if (consumer)
        send_unknown(port, message);
}

/* In a later turn, when the strings of the body that was read are gone: it is read again. */
static void pull_settled(ApiCall *call) {
    Stream *stream = api_call_stream(call);
    Consumer *consumer = stream ? consumer_set_find(stream->serving, call->consumer) : NULL;
    Message message = {.subject = call->subject, .reply = call->reply};
    PullBody body;

    if (!consumer)
        api_send_no_responders(call->js->api, call->account, &message);
    else if (consumer_read_pull(consumer, call->reply, call->body, &body))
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
    stream_run_settled(api_call_stream(call), call);
}

void consumer_route_pull(ApiPort *port, const Message *message) {
    Slice names = slice_from_at(message->subject, API_PREFIX.len + pull_verb.len);
    Slice tokens[2];
    PullBody body;

    if (cut_tokens(names, tokens, 2) != 2) {
        api_send_no_responders(port->api, port->account, message);
        return;
    }
    Consumer *consumer = find_consumer(port, tokens[0], tokens[1], message, consumer_route_pull);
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
