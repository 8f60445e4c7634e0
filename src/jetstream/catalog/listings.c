#include "jetstream/catalog/listings.h"

#include "base/mem.h"
#include "io/chore.h"
#include "jetstream/catalog/call_route.h"

/* Exists from the first cost that is counted until a step has left nobody waiting. */
typedef struct Listings {
    Chore chore; /* first */
    JetStream *js;
    size_t cost; /* since the last step */
    List waiting;
} Listings;

static bool step(Chore *chore) {
    Listings *listings = (Listings *)chore;
    listings->cost = 0;
    while (listings->cost < LISTING_COST_PER_TURN && !list_is_empty(&listings->waiting))
        api_run(CONTAINER_OF(list_pop_front(&listings->waiting), ApiCall, wait.link));
    return list_is_empty(&listings->waiting);
}

static void end(Chore *chore) {
    Listings *listings = (Listings *)chore;
    for (Link *link; (link = list_pop_front(&listings->waiting));)
        api_drop(CONTAINER_OF(link, ApiCall, wait.link));
    if (listings->js->api)
        listings->js->api->listings = NULL;
    mem_free(listings);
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
        api->listings = mem_alloc(sizeof *api->listings);
        *api->listings =
            (Listings){.chore = {.owner = call->js, .step = step, .end = end}, .js = call->js};
        list_init(&api->listings->waiting);
        chore_begin(call->home, &api->listings->chore);
    }
    api->listings->cost += cost;
}
