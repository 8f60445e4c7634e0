#include "catalog/listings.h"

#include "base/mem.h"
#include "catalog/route/call_route.h"
#include "stream/lifecycle/stream_lifecycle.h"

typedef struct Listings {
    Task task;            /* due while cost is not 0 */
    size_t cost;          /* since task has run */
    List waiting, walks;  /* of calls; the second wait for the walk that is under way */
    size_t waiting_count; /* in both */
    bool is_walking;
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

static ApiCall *take_first(Listings *listings, List *queue) {
    ApiCall *call = CONTAINER_OF(list_pop_front(queue), ApiCall, wait.link);
    listings->waiting_count--;
    api_attach(call, call->home);
    return call;
}

static void on_turn(Task *task) {
    Listings *listings = CONTAINER_OF(task, Listings, task);
    listings->cost = 0;
    while (listings->cost < LISTING_COST_PER_TURN) {
        bool may_walk = !listings->is_walking && !list_is_empty(&listings->walks);
        if (!may_walk && list_is_empty(&listings->waiting))
            return;
        resume(take_first(listings, may_walk ? &listings->walks : &listings->waiting));
    }
}

static Listings *listings_of(Api *api) {
    if (!api->listings) {
        api->listings = mem_zalloc(sizeof *api->listings);
        task_init(&api->listings->task, on_turn);
        list_init(&api->listings->waiting);
        list_init(&api->listings->walks);
    }
    return api->listings;
}

static void enqueue(Listings *listings, List *queue, ApiCall *call) {
    if (listings->waiting_count == LISTINGS_WAITING_MAX) {
        api_reply_error(call, api_error(JSClusterNotAvailErr));
        return;
    }
    api_detach(call);
    listings->waiting_count++;
    list_push_back(queue, &call->wait.link);
}

static void count(JetStream *js, size_t cost) {
    Listings *listings = listings_of(js->api);
    listings->cost += cost;
    worker_run_next_turn(js->home, &listings->task);
}

bool listing_turn_is_full(const ApiCall *call) {
    const Listings *listings = call->js->api->listings;
    return listings && listings->cost >= LISTING_COST_PER_TURN;
}

bool listing_waits(ApiCall *call) {
    Listings *listings = call->js->api->listings;
    if (!listing_turn_is_full(call))
        return false;
    enqueue(listings, &listings->waiting, call);
    return true;
}

void listing_count(const ApiCall *call, size_t cost) {
    count(call->js, cost);
}

bool listing_begin_walk(ApiCall *call) {
    Listings *listings = listings_of(call->js->api);
    count(call->js, LISTING_COST_PER_TURN); /* the caller has gathered much, or is about to */
    if (listings->is_walking) {
        enqueue(listings, &listings->walks, call);
        return false;
    }
    listings->is_walking = true;
    return true;
}

void listing_end_walk(JetStream *js) {
    if (!js->api) /* the server stops */
        return;
    js->api->listings->is_walking = false;
    count(js, LISTING_COST_PER_TURN); /* no new walk overtakes those that wait */
}

static void drop_all(Listings *listings, List *queue) {
    while (!list_is_empty(queue))
        api_drop(take_first(listings, queue));
}

void listings_done(JetStream *js) {
    Listings *listings = js->api ? js->api->listings : NULL;
    if (!listings)
        return;
    task_cancel(&listings->task);
    drop_all(listings, &listings->waiting);
    drop_all(listings, &listings->walks);
    mem_free(listings);
    js->api->listings = NULL;
}
