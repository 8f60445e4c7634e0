#include "jetstream/api/hub_request.h"

#include "proto/subject.h"

/* Empty: the request is not for one stream's leader. room holds a name that had to be made. */
static Slice stream_of(Slice tail, Buf *room) {
    Slice stream, consumer, rest;

    if (slice_starts_with(tail, LIT("DIRECT.GET.")))
        return subject_token(tail, 2);
    if (slice_starts_with(tail, LIT("CONSUMER.MSG.NEXT.")))
        return subject_token(tail, 3);
    if (slice_starts_with(tail, LIT("$KV."))) {
        buf_append_lit(room, "KV_");
        buf_append(room, subject_token(tail, 1));
        return buf_slice(room);
    }
    const ApiEndpoint *endpoint = api_find_endpoint(tail, &stream, &consumer, &rest);
    return endpoint && endpoint->place == API_STREAM ? stream : (Slice){0};
}

bool hub_request_is_ours(const ApiPort *port, Slice tail) {
    JetStream *js = port->api->js;
    Buf room = {0};

    if (!jetstream_is_clustered(js))
        return true;
    const StreamRef *ref = jetstream_find(js, port->account, stream_of(tail, &room));
    buf_done(&room);
    if (ref) /* nobody stands in for a leader: two might act, and clients ask again */
        return !ref->far && !ref->is_unled;
    return atomic_count_get(&js->home->all[0]->jetstream->leads_catalog);
}
