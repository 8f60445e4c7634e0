/* HandOver: a server that leaves gives the lead of its groups to other servers first, so that
 * clients do not wait for elections. As Sentinel's master it also waits for its successor. A server
 * that stops then waits for the replies to its Redis clients' writes. On the main worker. */
#pragma once

#include "io/timer.h"
#include "monitor/gather.h"

typedef struct HandOver { /* zero at first; private */
    Gather gather;
    Timer timer;
    bool is_running;
    bool is_stopping; /* done was set when this look began */
    bool is_closing;  /* only the Redis clients are left */
    size_t under_way;
    size_t fewest; /* of all looks so far */
    uint64_t until_ns;
    void (*done)(void *cookie);
    void *cookie;
    Worker *announcer; /* the main worker of a lame duck, else NULL */
    Timer announce_timer;
} HandOver;

/* Calls done (may be NULL) in a later turn: when the server leads nothing that another one could,
 * or after a few seconds. While one runs, this done takes the place of the former. Without done the
 * server stays as a lame duck: it tells the others, until the next call, to give it new replicas
 * and leads only as a last resort. */
void hand_over_start(HandOver *hand_over, Worker *main, void (*done)(void *cookie), void *cookie);
