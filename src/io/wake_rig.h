/* For tests that step their workers: whether mail would have woken one. */
#pragma once

#include <poll.h>
#include <sys/eventfd.h>

#include "io/loop.h"
#include "io/wake.h"

/* Takes its mail, and then counts as asleep until it is woken. */
static inline void wake_rig_sleep(Worker *worker) {
    while (!mailbox_sleep(worker->loop->box))
        worker_turn(worker, false);
}

/* Since the last ask. */
static inline bool wake_rig_was_woken(const Worker *worker) {
    struct pollfd signal = {.fd = mailbox_fd(worker->loop->box), .events = POLLIN};
    eventfd_t count;
    return poll(&signal, 1, 0) == 1 && eventfd_read(signal.fd, &count) == 0;
}
