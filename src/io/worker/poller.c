#include "io/worker/poller.h"

#include <errno.h>
#include <unistd.h>

#include "base/arith.h"
#include "base/assert.h"
#include "io/clock.h"

Status poller_open(Poller *poller) {
    *poller = (Poller){.fd = epoll_create1(EPOLL_CLOEXEC), .has_pwait2 = true};
    return poller->fd >= 0 ? OK : ERR_IO;
}

void poller_close(Poller *poller) {
    if (poller->fd >= 0)
        (void)close(poller->fd);
}

uint64_t poller_time_until(uint64_t due_ns) {
    return due_ns == 0 || due_ns == UINT64_MAX ? due_ns : minus_or_zero(due_ns, clock_mono_ns());
}

static int wait_for_events(Poller *poller, struct epoll_event *events, int count_max,
                           uint64_t wait_ns) {
    const bool is_endless = wait_ns == UINT64_MAX;
    if (poller->has_pwait2 && wait_ns != 0) {
        const struct timespec wait = {(time_t)(wait_ns / NS_PER_S), (long)(wait_ns % NS_PER_S)};
        const int n = epoll_pwait2(poller->fd, events, count_max, is_endless ? NULL : &wait, NULL);
        if (n >= 0 || (errno != ENOSYS && errno != EPERM))
            return n;
        poller->has_pwait2 = false; /* The kernel is old, or filters system calls. */
    }
    /* This rounds up: a thread that woke before the timer is due would turn in vain. */
    const uint64_t ms = wait_ns / NS_PER_MS + (wait_ns % NS_PER_MS != 0);
    const int timeout = is_endless ? -1 : ms < 1000 * 1000 ? (int)ms : 1000 * 1000;
    return epoll_wait(poller->fd, events, count_max, timeout);
}

int poller_wait(Poller *poller, struct epoll_event *events, int count_max, uint64_t wait_ns) {
    const int count = wait_for_events(poller, events, count_max, wait_ns);
    ASSERT(count >= 0 || errno == EINTR);
    return count > 0 ? count : 0;
}
