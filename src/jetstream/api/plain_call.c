#include "jetstream/api/plain_call.h"

#include "catalog/route/call_route.h"
#include "catalog/route/stream_route.h"
#include "jetstream/api/forward.h"
#include "jetstream/api/shared_request.h"
#include "journal/raft/replica.h"
#include "stream/message/stream_read.h"

#define LEADER_WAIT_NS ((uint64_t)1 * NS_PER_S)

void plain_call_run(ApiCall *call, void (*route)(ApiPort *port, const Message *message)) {
    const Message message = {.subject = call->subject,
                             .reply = call->reply,
                             .headers = call->headers,
                             .payload = call->body,
                             .from = forward_peer(call->hops)};

    route(api_port_of(call->js->api, call->account), &message);
    api_drop(call);
}

/* A leafnode may ask for a stream of another system. After a wait nothing would tell that its
 * request must get no 503 (send_unknown). */
static bool is_from_leaf(const Message *message) {
    return message->from && message->from->ops->kind == PORT_LEAF;
}

static ApiCall *copy_to_call(ApiPort *port, const ApiEndpoint *endpoint, const Message *message) {
    ApiCall *call = api_has_room(port->api, port->account, API_CALLS_MAX / 2)
                        ? api_call_new(port, message)
                        : NULL;

    if (call) {
        call->endpoint = endpoint;
        call->hops = forward_hops(message);
    }
    return call;
}

static ApiCall *new_call(ApiPort *port, const ApiEndpoint *endpoint, const Message *message) {
    return is_from_hub(message) ? NULL : copy_to_call(port, endpoint, message);
}

/* stream: a part of the subject of the message that call was made of. */
static void set_stream(ApiCall *call, Slice stream, const Message *message) {
    call->stream = slice_from(call->subject.ptr + (stream.ptr - message->subject.ptr), stream.len);
}

bool plain_call_to_leader(ApiPort *port, const ApiEndpoint *endpoint, Slice stream,
                          const Message *message) {
    ApiCall *call = message->reply.len ? new_call(port, endpoint, message) : NULL;

    if (!call)
        return false;
    set_stream(call, stream, message);
    call->held_until_ns = port->port.home->now_ns + LEADER_WAIT_NS +
                          ELECTION_ROUND_TRIPS * journal_rtt_ns(port->port.home->journal);
    if (call->hops < REMOTE_HOPS_MAX / 2)
        api_run(call);
    else /* two servers take each other for the leader */
        api_reply_error(call, api_error(JSClusterNotAvailErr));
    return true;
}

static void on_catalog(Wait *wait, WaitEnd end) {
    ApiCall *call = CONTAINER_OF(wait, ApiCall, wait);

    if (end == WAIT_READY)
        call->endpoint->run(call);
    else
        api_drop(call);
}

bool plain_call_after_catalog(ApiPort *port, const ApiEndpoint *endpoint, const Message *message) {
    JetStream *js = port->api->js;
    /* A leafnode may ask for a stream of another system. After the wait nothing would tell that
     * its request must get no 503 (send_unknown). */
    bool is_from_leaf = message->from && message->from->ops->kind == PORT_LEAF;
    ApiCall *call =
        jetstream_awaits_catalog(js) && !is_from_leaf ? new_call(port, endpoint, message) : NULL;

    if (!call)
        return false;
    call->wait.done = on_catalog;
    wait_add(&js->catalog_waits, &call->wait);
    return true;
}

/* Other servers may have got the same message, so only a stream that serves here takes it. */
static void on_catalog_if_served(Wait *wait, WaitEnd end) {
    ApiCall *call = CONTAINER_OF(wait, ApiCall, wait);

    if (end == WAIT_READY &&
        stream_route(call->js, jetstream_find(call->js, call->account, call->stream),
                     NEED_CONSUMERS) == ROUTE_HERE)
        call->endpoint->run(call);
    else
        api_drop(call);
}

bool plain_call_after_doubt(ApiPort *port, const ApiEndpoint *endpoint, Slice stream,
                            const Message *message) {
    JetStream *js = port->api->js;

    if (!is_from_leaf(message) && !is_from_hub(message))
        return plain_call_after_catalog(port, endpoint, message);
    ApiCall *call = jetstream_awaits_catalog(js) ? copy_to_call(port, endpoint, message) : NULL;
    if (!call)
        return false;
    set_stream(call, stream, message);
    call->wait.done = on_catalog_if_served;
    wait_add(&js->catalog_waits, &call->wait);
    return true;
}
