#include "jetstream/catalog/listings.h"

#include "base/mem.h"
#include "jetstream/catalog/call_route.h"
#include "jetstream/lifecycle/stream.h"

typedef struct Listings {
    Task task;   /* due while cost is not 0 */
    size_t cost; /* since task has run */
    List waiting;
} Listings;

/* A call for a stream has waited for that stream's entries already. If it did so again, other
 * lists could take its turn each time. */
static void resume(ApiCall *call) {
    const Stream *stream = call->endpoint->scope == API_STREAM ? api_call_stream(call) : NULL;
    if (stream && stream->is_started)
        call->endpoint->run(call);
    else
        api_run(call);
}

static void on_turn(Task *task) {
    Listings *listings = CONTAINER_OF(task, Listings, task);
    listings->cost = 0;
    while (listings->cost < LISTING_COST_PER_TURN && !list_is_empty(&listings->waiting))
        resume(CONTAINER_OF(list_pop_front(&listings->waiting), ApiCall, wait.link));
}

bool listing_waits(ApiCall *call) {
    Listings *listings = call->js->api->listings;
    if (!listings || listings->cost < LISTING_COST_PER_TURN)
        return false;
    list_push_back(&listings->waiting, &call->wait.link);
    return true;
}

void listing_count(const ApiCall *call, size_t cost) {
    Api *api = call->js->api;
    if (!api->listings) {
        api->listings = mem_zalloc(sizeof *api->listings);
        task_init(&api->listings->task, on_turn);
        list_init(&api->listings->waiting);
    }
    api->listings->cost += cost;
    worker_run_next_turn(call->home, &api->listings->task);
}

void listings_done(JetStream *js) {
    Listings *listings = js->api ? js->api->listings : NULL;
    if (!listings)
        return;
    task_cancel(&listings->task);
    for (Link *link; (link = list_pop_front(&listings->waiting));)
        api_drop(CONTAINER_OF(link, ApiCall, wait.link));
    mem_free(listings);
    js->api->listings = NULL;
}
