/* Poller: an epoll descriptor that a thread sleeps in. */
#pragma once

#include <stdint.h>
#include <sys/epoll.h>

#include "base/status.h"

typedef struct Poller {
    int fd;
    bool has_pwait2;
} Poller;

/* The result is ERR_IO when the OS refuses. poller_close follows in any case. */
MUST_CHECK Status poller_open(Poller *poller);
void poller_close(Poller *poller);

/* This turns a monotonic time into a wait. UINT64_MAX means never in both. */
uint64_t poller_time_until(uint64_t due_ns);
/* The result is the number of events. */
int poller_wait(Poller *poller, struct epoll_event *events, int count_max, uint64_t wait_ns);
