/* Ends a start that does not fit into the memory, with a message, before the kernel does. */
#include <unistd.h>

#include "base/arith.h"
#include "base/log.h"
#include "io/clock.h"
#include "io/memory_use.h"
#include "journal/memory_budget.h"
#include "server/server_private.h"

/* What the kernel needs of the limit for itself, and for the program's code. */
enum { KEPT_BYTES = 6 * 1024 * 1024, KEPT_SHARE = 128 };

/* The store survives a kill at any point of a start, so this need not wait for the recovery. */
static void on_timer(Timer *timer) {
    Server *server = CONTAINER_OF(timer, Server, start_memory_timer);
    const MemoryUse use = memory_use();
    const uint64_t room = minus_or_zero(use.limit, use.size + KEPT_BYTES + use.limit / KEPT_SHARE);

    if (room == 0) {
        FATAL("Can't start JetStream:",
              "the store needs more memory than the limit of %llu MiB. No data is lost: start the "
              "server with more memory",
              (unsigned long long)(use.limit >> 20));
        _exit(1);
    }
    timer_set(server->main, timer, clock_mono_ns() + memory_growth_ns(room));
}

void server_watch_start_memory(Server *server) {
    timer_init(&server->start_memory_timer, on_timer);
    timer_set(server->main, &server->start_memory_timer, clock_mono_ns());
}

static uint64_t ceiling_of(uint64_t limit) {
    return memory_budget(limit).last;
}

/* From now on the store makes way for a backup that needs memory. */
void server_end_start_memory(Server *server) {
    timer_cancel(server->main, &server->start_memory_timer);
    memory_set_ceiling(ceiling_of);
}
