#include "jetstream/api/shared_request.h"

#include "catalog/route/stream_route.h"
#include "proto/bucket.h"
#include "proto/subject.h"

Slice shared_request_stream(const ApiPort *port, Slice tail) {
    Slice stream, consumer, rest;

    if (slice_starts_with(tail, LIT("DIRECT.GET.")))
        return subject_token(tail, 2);
    if (slice_starts_with(tail, LIT("CONSUMER.MSG.NEXT.")))
        return subject_token(tail, 3);
    if (slice_starts_with(tail, LIT(KV_SUBJECT_PREFIX)))
        return bucket_kv_stream(port->port.home->turn, subject_token(tail, 1));
    const ApiEndpoint *endpoint = api_find_endpoint(tail, &stream, &consumer, &rest);
    return endpoint && endpoint->scope == API_STREAM ? stream : (Slice){0};
}

bool shared_request_is_ours(const ApiPort *port, Slice stream) {
    JetStream *js = port->api->js;

    if (!jetstream_is_clustered(js))
        return true;
    const StreamRef *ref = jetstream_find(js, port->account, stream);
    if (!ref)
        return atomic_count_get(&js->home->all[0]->jetstream->leads_catalog);
    /* Nobody stands in for a leader: two might act, and clients ask again. */
    const Route route = stream_route(js, ref, NEED_LEADER);
    return route != ROUTE_OTHER_SERVER && route != ROUTE_AWAIT_LEADER;
}
