/* Holds API calls back until the catalog has applied the entries that were proposed before them. */
#include "catalog/catalog_private.h"
#include "catalog/meta/reassign.h"
#include "catalog/route/call_route.h"

/* A client that did not wait for its answers must still see its own changes. So a list waits for
 * all entries of the account in flight, and any other call for those of the stream that it
 * names. */

static bool is_account_changing(const Catalog *catalog, size_t account) {
    LIST_FOR_EACH(link, &catalog->proposals) {
        if (CONTAINER_OF(link, Proposal, link)->account == account)
            return true;
    }
    return false;
}

/* A move names its stream in another way than an update. */
static bool is_stream_changing(Catalog *catalog, const ApiCall *call) {
    const Asset *asset = asset_of_call(call);

    LIST_FOR_EACH(link, stream_bucket(&catalog->proposals_by_name, call_stream_name(call))) {
        const Proposal *proposal = CONTAINER_OF(link, Proposal, by_name);
        if ((asset && call_names(proposal->call, asset)) ||
            (proposal->account == account_index(call->account) &&
             slice_equal(proposal->call->stream, call->stream)))
            return true;
    }
    return false;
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
    bool must_wait = call->stream.len ? is_stream_changing(catalog, call)
                                      : is_account_changing(catalog, account_index(call->account));
    if (must_wait)
        defer(catalog, call);
    return must_wait;
}

bool catalog_wait(Catalog *catalog, size_t account, ApiCall *call) {
    ASSERT_HOME(&catalog->group);
    if (call->has_waited || !is_account_changing(catalog, account))
        return false;
    call->has_waited = true;
    defer(catalog, call);
    return true;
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
