/* Generations divide the messages of a cluster into earlier and later ones, in the same way for all
 * receivers. Each worker has a number that only rises. A message gets that of the worker where it
 * is published, and keeps it on its way to other workers and servers. So a publisher's messages
 * never go back in generation, and two servers that get the same message see the same number.
 *
 * The two leaders of a stream that steps down share its publishes by that (write/handoff.h). */
#pragma once

#include "bus/bus.h"
#include "io/timer.h"

/* Workers begin with it. Messages of hubs and of older releases, which send none, always have it.
 */
enum { GENERATION_FIRST = 1 };

/* Where this worker's generation lies, as long as the bus lives. */
const uint64_t *bus_generation(const Bus *bus);

static inline uint64_t message_generation(const Message *message, const uint64_t *of_worker) {
    return message->generation ? message->generation : *of_worker;
}

/* Raises the generation of all workers of all servers that have a link. When it is done, they know
 * this worker's subscriptions, and what they had published before has arrived here. */
typedef struct GenerationSync {
    Link link;         /* link_init it. Listed until it is done; list_remove cancels it */
    Timer *wake;       /* fires when it is done */
    uint64_t highest;  /* of the generations of those that have answered */
    bool skips_silent; /* servers whose heartbeats have ended count as having no link */
    uint64_t id;       /* private, like the rest */
    int64_t awaited;
} GenerationSync;

/* sync may be NULL. A server that stands still never answers, so the caller limits the time. The
 * calls of one turn share their frames. Each link is pinged too (Message.sent_after_ns). */
void generation_sync(Bus *bus, uint64_t at_least, GenerationSync *sync);

/* ---- for the links to other servers ---- */

typedef struct GenerationAsker {
    Worker *home;
    uint64_t id;
} GenerationAsker;

typedef struct GenerationLinks {
    void *cookie;
    /* Asks on each link of this worker. Returns how many calls of generation_on_answer follow. */
    size_t (*ask)(void *cookie, uint64_t at_least, bool skips_silent, GenerationAsker asker);
    /* Ends generation_on_request, in the order of the calls. */
    void (*answer)(void *cookie, uint64_t link, uint64_t highest);
} GenerationLinks;

/* All zero: this worker has none. */
void generation_set_links(Bus *bus, GenerationLinks links);
/* Another server asks. link: the caller's name for the way back, not 0. */
void generation_on_request(Bus *bus, uint64_t link, uint64_t at_least);
/* highest is 0 if the link has closed instead. */
void generation_on_answer(Bus *bus, GenerationAsker asker, uint64_t highest);

/* ---- private to the bus ---- */

typedef struct Generations {
    uint64_t current, last_id;
    GenerationLinks links;
    List syncs;
    struct GenerationRound *waiting; /* it has yet to leave this worker; or NULL */
} Generations;
