#include "catalog/route/call_route.h"

#include "catalog/meta/membership.h"
#include "catalog/meta/reassign.h"
#include "catalog/route/host_route.h"
#include "catalog/route/read_route.h"
#include "catalog/route/stream_route.h"
#include "stream/lifecycle/stream_assignment.h"
#include "stream/lifecycle/stream_lifecycle.h"
#include "stream/lifecycle/stream_offline.h"
#include "stream/write/roster.h"
#include "stream/write/stream_subscriptions.h"

/* On the catalog's home: its own calls, and those for a stream that may be on its way. True: call
 * was taken. */
static bool is_for_catalog(ApiCall *call) {
    Catalog *catalog = call->js->catalog;
    uint8_t scope = call->endpoint->scope;

    if (!catalog || (scope != API_CATALOG && scope != API_STREAM))
        return false;
    if (catalog_route(catalog, call) || catalog_defer(catalog, call) ||
        catalog_confirm_absence(catalog, call))
        return true;
    if (scope != API_STREAM || !asset_of_call(call))
        return false;
    api_retry(call); /* the entry was applied in this turn, and its news is still in the mail */
    return true;
}

static ApiError membership_error(void) {
    ApiError error = api_error(JSClusterNotAvailErr);

    error.text = LIT("JetStream system temporarily unavailable: " MEMBERSHIP_WAIT_TEXT);
    return error;
}

static void wait_for_leader(ApiCall *call) {
    const Asset *asset = asset_of_call(call);

    if (asset && !call->js->is_starting && membership_holds_only_voter(call->js->catalog, asset))
        api_reply_error(call, membership_error());
    else
        catalog_wait_for_leader(call->js->catalog, call);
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

/* A new stream may lack subscriptions, and clients would take any answer for the sign that they can
 * publish. Reads of messages do not wait for the disk of a memory stream's roster; infos and lists
 * do. */
static void run_on_stream(Stream *stream, ApiCall *call) {
    call->wait.done = api_run_after_wait;
    if (stream_wait_for_subscriptions(stream, &call->wait) || host_route_passes_on(stream, call))
        return;
    if (!(call->endpoint->flags & API_SETTLED))
        call->endpoint->run(call);
    else if (call->endpoint->flags & API_QUIET || !roster_delays(stream, call))
        stream_run_settled(stream, call);
}

static void run_without_stream(ApiCall *call) {
    if (!is_for_catalog(call))
        call->endpoint->run(call);
}

static ApiError doubt_error(const Stream *stream) {
    if (stream->js->membership == MEMBERSHIP_UNCONFIRMED &&
        stream_obstacles(stream) & UNSERVED_MAY_HAVE_FAILED_OVER)
        return membership_error();
    return api_error(JSClusterNotAvailErr);
}

static void await_catalog(ApiCall *call, const StreamRef *ref) {
    call->wait.done = api_run_after_wait;
    if (!ref && !call->js->catalog)
        api_move(call, call->home->all[0]);
    else if (!ref)
        run_without_stream(call);
    else if (call->js->is_starting)
        wait_add(&call->js->catalog_waits, &call->wait);
    else
        api_reply_error(call, doubt_error(ref->stream));
}

static void route_to_stream(ApiCall *call) {
    const StreamRef *ref = jetstream_find(call->js, call->account, call->stream);

    if (read_route_takes(call, ref) || host_route_takes(call, ref))
        return;
    /* All calls take the same way, so that they stay in order. */
    if (ref && ref->home != call->home) {
        api_move(call, ref->home);
        return;
    }
    switch (stream_route(call->js, ref, NEED_LEADER)) {
    case ROUTE_HERE:
        ASSERT(ref);
        run_on_stream(ref->stream, call);
        break;
    case ROUTE_OTHER_SERVER:
        ASSERT(ref);
        api_pass_on(call, ref->remote);
        break;
    case ROUTE_AWAIT_LEADER:
        api_continue(call, call->home->all[0], wait_for_leader);
        break;
    case ROUTE_OTHER_WORKER:
    case ROUTE_LEADER_CHANGED:
        api_retry(call);
        break;
    case ROUTE_AWAIT_CATALOG:
        await_catalog(call, ref);
        break;
    case ROUTE_OFFLINE:
        ASSERT(ref);
        if (call->endpoint->run == api_on_stream_accept_loss)
            api_on_stream_accept_loss(call);
        else
            api_reply_error(call, stream_offline_error(ref->stream));
        break;
    case ROUTE_NO_STREAM:
        (ref ? call->endpoint->run : run_without_stream)(call);
        break;
    }
}

void api_run(ApiCall *call) {
    if (call->stage == API_ORPHANED)
        answer_orphaned(call);
    else if (call->endpoint->scope == API_STREAM)
        route_to_stream(call);
    else
        run_without_stream(call);
}

void api_move(ApiCall *call, Worker *to) {
    api_continue(call, to, api_run);
}

static void follow_broadcast(ApiCall *call) {
    api_move(call, call->home);
}

static void follow_report(ApiCall *call) {
    api_continue(call, call->home->all[0], follow_broadcast);
}

/* A stream gives up its calls before it reports the lost lead to the catalog, which then tells the
 * workers. The call stays behind both mails, or it would spend its hops on this server. */
void api_retry(ApiCall *call) {
    if (++call->hops < REMOTE_HOPS_MAX / 2)
        api_continue(call, call->home, follow_report);
    else
        api_reply_error(call, api_error(JSClusterNotAvailErr));
}
