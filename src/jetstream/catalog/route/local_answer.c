#include "jetstream/catalog/route/local_answer.h"

#include "jetstream/catalog/bucket_change.h"
#include "jetstream/catalog/catalog_takeover.h"
#include "jetstream/catalog/meta/reassign.h"
#include "jetstream/catalog/meta/start_wait.h"
#include "journal/raft/replica_renew.h"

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

bool local_answer_give(Catalog *catalog, ApiCall *call) {
    void (*run)(ApiCall *) = call->endpoint->run;

    if (!members_have_clusters(catalog->members) || call->stage != API_ASKED ||
        bucket_change_key(call).len || catalog->seat.is_removed ||
        journal_is_damaged(&catalog->group) || start_wait_holds_streams(catalog) ||
        catalog_takeover_wait(catalog).len || !catalog_has_lost_quorum(catalog))
        return false;
    if (run == catalog_on_stream_create || run == catalog_on_stream_update)
        return answer_for_config(catalog, call);
    if (run != catalog_on_account_info &&
        !(run == catalog_on_stream_names && catalog_knows_subject(call)))
        return false;
    run(call);
    return true;
}
