#include "jetstream/catalog/call_route.h"

#include "jetstream/catalog/reassign.h"
#include "jetstream/lifecycle/stream.h"
#include "jetstream/stream/roster.h"
#include "jetstream/stream/stream_subscriptions.h"

/* On the catalog's home: calls for what is on its way, streams that have just come included.
 * True: call was taken. */
static bool is_for_catalog(ApiCall *call) {
    Catalog *catalog = call->js->catalog;
    uint8_t scope = call->endpoint->scope;

    if (!catalog || (scope != API_CATALOG && scope != API_STREAM))
        return false;
    StreamRef *ref =
        scope == API_STREAM ? jetstream_find(call->js, call->account, call->stream) : NULL;
    if (ref && ref->home != call->home) {
        api_move(call, ref->home);
        return true;
    }
    if (ref)
        return false;
    if (catalog_route(catalog, call) || catalog_defer(catalog, call) ||
        catalog_confirm_absence(catalog, call))
        return true;
    if (scope != API_STREAM || !asset_of_call(call))
        return false;
    api_retry(call); /* the entry was applied in this turn, and its news is still in the mail */
    return true;
}

static void wait_for_leader(ApiCall *call) {
    catalog_wait_for_leader(call->js->catalog, call);
}

/* Another server leads its stream, or none does. True: call was taken. */
static bool is_for_remote(ApiCall *call) {
    const StreamRef *ref = call->endpoint->scope == API_STREAM
                               ? jetstream_find(call->js, call->account, call->stream)
                               : NULL;
    if (ref && !ref->remote && ref->home != call->home) { /* the lead came here while call moved */
        api_move(call, ref->home);
        return true;
    }
    if (!ref || (!ref->remote && !ref->is_unled))
        return false;
    if (ref->remote)
        api_pass_on(call, ref->remote);
    else
        api_continue(call, call->home->all[0], wait_for_leader);
    return true;
}

/* A server that is behind learns late of a delete. If the name has another stream by now, the call
 * must neither hear "not found" nor act on that stream: it gets no answer. */
static void answer_orphaned(ApiCall *call) {
    Catalog *catalog = call->js->catalog;

    if (!catalog) {
        api_move(call, call->home->all[0]);
        return;
    }
    /* The meta leader may apply the delete later than this server did. */
    if (call->catalog_index < catalog->group.index_applied)
        call->catalog_index = catalog->group.index_applied;
    if (catalog_route(catalog, call) || catalog_confirm_absence(catalog, call))
        return;
    if (asset_of_call(call))
        api_drop(call);
    else
        api_reply_error(call, api_error(JSStreamNotFoundErr));
}

void api_run_after_wait(Wait *wait, WaitEnd end) {
    ApiCall *call = CONTAINER_OF(wait, ApiCall, wait);

    if (end == WAIT_READY)
        api_run(call);
    else
        api_drop(call);
}

/* After a start a stream may be in doubt (reconciler.c). A new one may lack subscriptions, and
 * clients would take any answer for the sign that they can publish. True: call was taken. */
static bool waits_for_start(Stream *stream, ApiCall *call) {
    call->wait.done = api_run_after_wait;
    if (!stream->is_in_doubt)
        return stream_wait_for_subscriptions(stream, &call->wait);
    if (call->js->is_starting)
        wait_add(&call->js->catalog_waits, &call->wait);
    else
        api_reply_error(call, api_error(JSClusterNotAvailErr));
    return true;
}

/* Reads of messages do not wait for the disk of a memory stream's roster; infos and lists do. */
static void run_settled(Stream *stream, ApiCall *call) {
    if (call->endpoint->flags & API_QUIET || !roster_delays(stream, call))
        stream_run_settled(stream, call);
}

void api_run(ApiCall *call) {
    if (call->stage == API_ORPHANED) {
        answer_orphaned(call);
        return;
    }
    if (is_for_catalog(call) || is_for_remote(call))
        return;
    Stream *stream = call->endpoint->scope == API_STREAM ? api_call_stream(call) : NULL;
    bool has_left = !stream && call->endpoint->scope == API_STREAM &&
                    jetstream_is_clustered(call->js) &&
                    jetstream_find(call->js, call->account, call->stream);

    if (has_left || (stream && !stream->is_started)) /* another server leads it, or none yet */
        api_retry(call);
    else if (stream && waits_for_start(stream, call))
        return;
    else if (stream && call->endpoint->flags & API_SETTLED)
        run_settled(stream, call);
    else
        call->endpoint->run(call);
}

void api_move(ApiCall *call, Worker *to) {
    api_continue(call, to, api_run);
}

void api_retry(ApiCall *call) {
    if (++call->hops < REMOTE_HOPS_MAX / 2) /* the catalog's worker hears of the change first */
        api_move(call, call->home->all[0]);
    else
        api_reply_error(call, api_error(JSClusterNotAvailErr));
}
