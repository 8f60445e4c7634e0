/* Crowd: the connections of a worker that get one message, when they are too many to write to in
 * one turn. Each write is a system call, so a turn writes to a share of them, oldest first, after
 * its other connections. Their output gathers meanwhile, so short turns do not make more writes. */
#pragma once

#include <stddef.h>

#include "io/worker.h"

/* A turn writes to so many. More are a crowd. */
enum { CROWD_SHARE = 64 };

/* Connections that get their first output between these two calls join the crowd. deliveries: what
 * they will spend of the turn's budget. The calls may nest. */
void crowd_begin(Worker *home, size_t deliveries);
void crowd_end(Worker *home);
