/* Crowd: the connections of a worker that get one message, when they are too many to write to in
 * one turn. Each write is a system call, so a turn writes to a share of them, oldest first, after
 * its other connections. Their output gathers meanwhile, so short turns do not make more writes. */
#pragma once

#include <stddef.h>

#include "io/worker.h"

/* A turn writes to so many. More are a crowd. */
enum { CROWD_SHARE = 64 };

/* What a message for so many receivers spends of a turn's budget. Very many do not fit the
 * processor's caches, so each takes longer. */
static inline size_t crowd_units(size_t receivers) {
    enum { RECEIVERS_CACHED = 2048, UNITS_UNCACHED = 3 };
    return receivers > RECEIVERS_CACHED ? receivers * UNITS_UNCACHED : receivers;
}

/* Connections that get their first output between these two calls join the crowd. deliveries: how
 * many there will be. The calls may nest. */
void crowd_begin(Worker *home, size_t deliveries);
void crowd_end(Worker *home);
