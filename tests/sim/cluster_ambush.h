/* Faults at random times seldom meet a short, rare state. An ambush stops the simulated world right
 * after a server has done something rare: it has logged a line or, in a build with
 * -fsanitize-coverage=trace-pc, run a block of code. Each kind of line and each block has the same
 * chance, however often it occurs. */
#pragma once

#include "cluster_world.h"

/* Runs the world for ms, or until a server is ambushed. Returns that server, or NOBODY. */
unsigned ambush_run(uint64_t ms);
/* The world must stop after this turn. */
bool ambush_is_due(void);
void ambush_on_log_line(const char *event);
