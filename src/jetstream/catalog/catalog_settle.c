/* Calls that wait until what was proposed before them is applied. */
#include "jetstream/catalog/call_route.h"
#include "jetstream/catalog/catalog_private.h"
#include "jetstream/catalog/reassign.h"

/* A client that did not wait for its answers must still see its own changes. So a list waits for
 * all entries of the account in flight, and any other call for those of the stream that it
 * names. */

/* asset: the one that call names, or NULL. A move names it in another way than an update. */
static bool is_about(const Proposal *proposal, const ApiCall *call, const Asset *asset) {
    if (asset && proposal->call && call_names(proposal->call, asset))
        return true;
    if (proposal->account != account_index(call->account))
        return false;
    return call->stream.len == 0 ||
           (proposal->call && slice_equal(proposal->call->stream, call->stream));
}

void catalog_defer_until(Catalog *catalog, ApiCall *call, uint64_t index) {
    call->wait.done = api_run_after_wait;
    wait_add_until(&catalog->deferred, &call->wait, index);
}

static void defer(Catalog *catalog, ApiCall *call) {
    catalog_defer_until(catalog, call, catalog->group.index_last);
}

bool catalog_defer(Catalog *catalog, ApiCall *call) {
    ASSERT_HOME(&catalog->group);
    const Asset *asset = call->stream.len ? asset_of_call(call) : NULL;

    LIST_FOR_EACH(link, &catalog->proposals) {
        if (!is_about(CONTAINER_OF(link, Proposal, link), call, asset))
            continue;
        defer(catalog, call);
        return true;
    }
    return false;
}

bool catalog_wait(Catalog *catalog, size_t account, ApiCall *call) {
    ASSERT_HOME(&catalog->group);
    LIST_FOR_EACH(link, &catalog->proposals) {
        if (call->has_waited || CONTAINER_OF(link, Proposal, link)->account != account)
            continue;
        call->has_waited = true;
        defer(catalog, call);
        return true;
    }
    return false;
}

void catalog_settle(Catalog *catalog) {
    const JournalGroup *group = &catalog->group;
    /* A refused entry is never applied. */
    bool has_refused = group->in_flight == 0 && group->index_last > group->index_applied;
    waits_reach(&catalog->deferred, has_refused ? group->index_last : group->index_applied);
}

void catalog_settle_done(Catalog *catalog) {
    waits_end(&catalog->deferred, WAIT_ABANDONED);
}
