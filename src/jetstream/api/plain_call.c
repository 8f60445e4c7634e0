#include "jetstream/api/plain_call.h"

#include "jetstream/api/forward.h"
#include "jetstream/api/shared_request.h"
#include "jetstream/call/preparse.h"
#include "jetstream/catalog/call_route.h"

#define LEADER_WAIT_NS ((uint64_t)1 * NS_PER_S)

void plain_call_run(ApiCall *call, void (*route)(ApiPort *port, const Message *message)) {
    const Message message = {.subject = call->subject,
                             .reply = call->reply,
                             .headers = call->headers,
                             .payload = call->body,
                             .from = call->hops ? forward_peer(call->hops) : NULL};

    route(api_port_of(call->js->api, call->account), &message);
    api_drop(call);
}

/* A leafnode may ask for a stream of another system. After a wait nothing would tell that its
 * request must get no 503 (send_unknown). */
static bool is_from_leaf(const Message *message) {
    return message->from && message->from->ops->kind == PORT_LEAF;
}

static ApiCall *new_call(ApiPort *port, const ApiEndpoint *endpoint, const Message *message) {
    bool may_wait = !is_from_hub(message) && port->api->calls < API_CALLS_MAX / 2;
    ApiCall *call = may_wait ? api_call_new(port, message) : NULL;

    if (call) {
        call->endpoint = endpoint;
        call->hops = forward_hops(message);
    }
    return call;
}

bool plain_call_preparse(ApiPort *port, const ApiEndpoint *endpoint, const Message *message) {
    ApiCall *call = is_from_leaf(message) ? NULL : new_call(port, endpoint, message);

    if (!call)
        return false;
    if (preparse_call(call, endpoint->run))
        return true;
    api_drop(call);
    return false;
}

bool plain_call_to_leader(ApiPort *port, const ApiEndpoint *endpoint, Slice stream,
                          const Message *message) {
    ApiCall *call = message->reply.len ? new_call(port, endpoint, message) : NULL;

    if (!call)
        return false;
    call->stream = slice_from(call->subject.ptr + (stream.ptr - message->subject.ptr), stream.len);
    call->held_until_ns = port->port.home->now_ns + LEADER_WAIT_NS;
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
    ApiCall *call = jetstream_awaits_catalog(js) && !is_from_leaf(message)
                        ? new_call(port, endpoint, message)
                        : NULL;

    if (!call)
        return false;
    call->wait.done = on_catalog;
    wait_add(&js->catalog_waits, &call->wait);
    return true;
}
