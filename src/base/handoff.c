#include "base/handoff.h"

#include <linux/futex.h>
#include <sched.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

/* A full handoff has FULL plus the length of its message. */
enum : uint32_t { CLOSED, OPEN, AWAITED, FULL };

static uint32_t swap_state(Handoff *handoff, uint32_t state) {
    return __atomic_exchange_n(&handoff->state, state, __ATOMIC_ACQ_REL);
}

void handoff_open(Handoff *handoff) {
    __atomic_store_n(&handoff->state, OPEN, __ATOMIC_RELEASE);
}

bool handoff_put(Handoff *handoff, Slice head, Slice body) {
    const size_t len = head.len + body.len;
    const bool fits = len <= HANDOFF_BYTES_MAX;

    if (fits && head.len)
        memcpy(handoff->bytes, head.ptr, head.len);
    if (fits && body.len)
        memcpy(handoff->bytes + head.len, body.ptr, body.len);
    __atomic_store_n(&handoff->sender_cpu, sched_getcpu(), __ATOMIC_RELAXED);
    const uint32_t before = swap_state(handoff, fits ? FULL + (uint32_t)len : CLOSED);
    if (before == AWAITED)
        (void)syscall(SYS_futex, &handoff->state, FUTEX_WAKE, 1, NULL, NULL, 0);
    return fits && (before == OPEN || before == AWAITED);
}

static int64_t now_ns(void) {
    struct timespec now;

    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000000000 + now.tv_nsec;
}

/* Waking a process on another core costs both about as much as this spins. On the same core,
 * spinning would only keep the sender from running. */
static void spin(const Handoff *handoff) {
    enum { SPIN_NS_MAX = 30000 };

    if (__atomic_load_n(&handoff->sender_cpu, __ATOMIC_RELAXED) == sched_getcpu())
        return;
    const int64_t end_ns = now_ns() + SPIN_NS_MAX;
    while (__atomic_load_n(&handoff->state, __ATOMIC_RELAXED) == OPEN && now_ns() < end_ns)
        continue;
}

/* However the wait ends, the second swap decides which way the message takes. */
size_t handoff_take(Handoff *handoff, uint32_t wait_ns, char *to, size_t room) {
    spin(handoff);
    uint32_t state = swap_state(handoff, AWAITED);

    if (state == OPEN) {
        (void)syscall(SYS_futex, &handoff->state, FUTEX_WAIT, AWAITED,
                      wait_ns ? &(struct timespec){.tv_nsec = wait_ns} : NULL, NULL, 0);
        state = swap_state(handoff, CLOSED);
    }
    if (state < FULL || state - FULL > HANDOFF_BYTES_MAX || state - FULL > room)
        return 0;
    memcpy(to, handoff->bytes, state - FULL);
    return state - FULL;
}
