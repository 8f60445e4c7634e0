/* SharedThread: runs the turns of all workers that have little to do, so that mail between them
 * wakes no thread. A worker goes back to its own thread after a heavy turn, or when it is the
 * busiest one of a thread that is nearly full. Connections and streams never move: their worker
 * does, between two turns. */
#pragma once

#include "base/status.h"
#include "io/loop.h"

/* The result is ERR_IO when the OS refuses. */
MUST_CHECK Status shared_thread_start(Worker **all, SharedThread **out_shared);
/* All workers have quit. NULL is harmless. */
void shared_thread_stop(SharedThread *shared);

/* Any thread may ask whether a worker that takes so much of a core fits in. */
bool shared_thread_has_room(const SharedThread *shared, unsigned percent, uint64_t now_ns);
/* The worker's own thread calls this between two turns, and waits until the worker is back.
 * The result is the CPU time of the move, which grows with the worker's connections. */
uint64_t shared_thread_lend(SharedThread *shared, WorkerLoop *loop);
/* The worker calls this in a turn on the shared thread. All others leave, and it follows them. */
void shared_thread_clear(SharedThread *shared, const WorkerLoop *loop);
