#include "io/worker/thread_load.h"

#include "io/thread.h"

enum { SAMPLE_EVERY_NS = HEAVY_TURN_NS / 2 };

static thread_local uint64_t waited_ns;

void thread_load_add_wait(uint64_t ns) {
    waited_ns += ns;
}

static uint64_t used_ns(void) {
    return thread_cpu_ns() + waited_ns;
}

void thread_load_begin(ThreadLoad *load, uint64_t now_ns) {
    load->first = load->last = (LoadSample){now_ns, used_ns()};
}

void thread_load_update(ThreadLoad *load, uint64_t now_ns) {
    if (now_ns >= load->last.mono_ns + SAMPLE_EVERY_NS)
        load->last = (LoadSample){now_ns, used_ns()};
}

/* The time between the last sample and the turn may all have been CPU time. */
bool thread_load_was_heavy(const ThreadLoad *load, uint64_t began_ns, uint64_t took_ns) {
    return took_ns > HEAVY_TURN_NS &&
           used_ns() - load->last.cpu_ns > HEAVY_TURN_NS + began_ns - load->last.mono_ns;
}

uint64_t thread_load_period_ns(const ThreadLoad *load) {
    return load->last.mono_ns - load->first.mono_ns;
}

unsigned thread_load_percent(const ThreadLoad *load) {
    return (unsigned)((load->last.cpu_ns - load->first.cpu_ns) * 100 /
                      (thread_load_period_ns(load) + 1));
}
