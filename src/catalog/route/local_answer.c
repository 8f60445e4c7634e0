#include "catalog/route/local_answer.h"

#include "catalog/bucket_change.h"
#include "catalog/catalog_takeover.h"
#include "catalog/meta/reassign.h"
#include "catalog/meta/start_wait.h"
#include "catalog/route/stream_route.h"
#include "journal/raft/replica_renew.h"
#include "stream/lifecycle/stream_answer.h"

/* The stream's leader compares the configs: it has seen every update that was acknowledged. A
 * create of a stream that exists proposes nothing. */
static bool answer_for_config(Catalog *catalog, ApiCall *call) {
    const Asset *asset = asset_of_call(call);

    if (!asset || !catalog_is_led(catalog, asset))
        return false;
    const RemoteServer *leader = catalog_remote_of(catalog, asset);
    if (leader && (leader == call->remote || !catalog_is_online(catalog, leader->number)))
        return false; /* it was tried already, or is cut off */
    if (leader)
        api_pass_on(call, leader);
    else if (!call_is_update(call))
        catalog_on_stream_create(call);
    else if (catalog_has_config(call, asset))
        catalog_tell_shown(catalog, asset, call);
    else
        return false;
    return true;
}

static bool are_voters_long_gone(const Catalog *catalog, const Assignment *assignment) {
    for (size_t i = 0; i < assignment->count; i++)
        if (!assignment_is_read(assignment, i) &&
            !members_is_long_gone(catalog->members, replica_server(assignment->replicas[i]),
                                  catalog->js->home->now_ns))
            return false;
    return true;
}

static void answer_with_info(ApiCall *call) {
    const StreamRef *ref = jetstream_find(call->js, call->account, call->stream);
    Buf out;

    if (!ref || !ref->stream || stream_route(call->js, ref, NEED_HOST) != ROUTE_HERE) {
        api_reply_error(call, api_error(JSClusterNotAvailErr));
        return;
    }
    api_begin(call, &out);
    stream_answer_write(&out, ref->stream, &(StreamInfoOptions){0}, call);
    if (!call_is_update(call))
        buf_append_lit(&out, ",\"did_create\":true");
    api_finish(call, &out);
}

bool local_answer_by_read_replica(Catalog *catalog, ApiCall *call) {
    void (*run)(ApiCall *) = call->endpoint->run;

    if ((run != catalog_on_stream_create && run != catalog_on_stream_update) ||
        !members_have_clusters(catalog->members) || call->stage != API_ASKED ||
        bucket_change_key(call).len || catalog_is_shut_out(catalog) ||
        journal_is_damaged(&catalog->group))
        return false;
    const Asset *asset = asset_of_call(call);
    const uint32_t server = asset ? catalog_replication_of(catalog, asset).read_server : 0;
    if (!server || !are_voters_long_gone(catalog, &asset->assignment) ||
        !catalog_has_config(call, asset))
        return false;
    const RemoteServer *remote = members_remote(catalog->members, server);
    if (!remote)
        api_continue(call, jetstream_home_of(call->home, asset->group), answer_with_info);
    else if (call->hops == 0 && remote != call->remote && catalog_is_online(catalog, server))
        api_pass_on(call, remote);
    else
        return false;
    return true;
}

bool local_answer_give(Catalog *catalog, ApiCall *call) {
    void (*run)(ApiCall *) = call->endpoint->run;

    if (!members_have_clusters(catalog->members) || call->stage != API_ASKED ||
        bucket_change_key(call).len || catalog_is_removed(catalog) ||
        journal_is_damaged(&catalog->group) || start_wait_holds_streams(catalog) ||
        catalog_takeover_wait(catalog).len || !catalog_has_lost_quorum(catalog))
        return false;
    if (run == catalog_on_stream_create || run == catalog_on_stream_update)
        return answer_for_config(catalog, call) || local_answer_by_read_replica(catalog, call);
    if (run != catalog_on_account_info &&
        !(run == catalog_on_stream_names && catalog_knows_subject(call)))
        return false;
    run(call);
    return true;
}
