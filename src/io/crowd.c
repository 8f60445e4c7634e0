#include "io/crowd.h"

#include "io/clock.h"
#include "io/conn.h"
#include "io/loop.h"

/* While the crowd has more pending, a turn writes to more than a share. */
enum { CROWD_BYTES_MAX = 64 * 1024 * 1024 };

/* After a turn that was full of deliveries, their publisher mostly waits for another worker's
 * credit and then sends more. Turns without as many write nothing to the crowd for this long:
 * else they would write to each connection once for every budget. */
#define CROWD_PAUSE_NS (2 * (uint64_t)NS_PER_MS)

/* The turn that it has woken writes. */
static void on_pause_over(Timer *timer) {
    (void)timer;
}

void crowd_init(Crowd *crowd) {
    list_init(&crowd->conns);
    timer_init(&crowd->pause, on_pause_over);
}

void crowd_begin(Worker *home, size_t deliveries) {
    Crowd *crowd = &home->loop->crowd;
    crowd->deliveries += deliveries;
    crowd->units += crowd_units(deliveries);
    if (crowd->depth++ == 0)
        crowd->mark = home->loop->out.appended;
}

void crowd_end(Worker *home) {
    Crowd *crowd = &home->loop->crowd;
    if (--crowd->depth == 0)
        crowd->bytes += home->loop->out.appended - crowd->mark;
}

bool crowd_is_due(const Crowd *crowd) {
    return !list_is_empty(&crowd->conns) && !timer_is_set(&crowd->pause);
}

void crowd_take_share(WorkerLoop *loop, List *due) {
    Crowd *crowd = &loop->crowd;
    const bool was_full = crowd->units >= WORKER_BUDGET / 2;
    /* Deliveries that fill turns sooner must not make more writes. */
    const size_t share = was_full              ? CROWD_SHARE * crowd->deliveries / crowd->units
                         : crowd_is_due(crowd) ? CROWD_SHARE
                                               : 0;
    crowd->deliveries = crowd->units = 0;
    for (unsigned i = 0; !list_is_empty(&crowd->conns); i++) {
        if (i >= share && crowd->bytes <= CROWD_BYTES_MAX) {
            if (was_full)
                timer_set(loop->worker, &crowd->pause, clock_mono_ns() + CROWD_PAUSE_NS);
            return;
        }
        Link *link = list_pop_front(&crowd->conns);
        size_t bytes = CONTAINER_OF(link, Conn, flush_link)->pending_bytes;
        crowd->bytes -= bytes < crowd->bytes ? bytes : crowd->bytes;
        list_push_back(due, link);
    }
    crowd->bytes = 0;
}
