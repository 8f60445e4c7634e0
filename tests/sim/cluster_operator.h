/* An operator who replaces, restarts, restores, adds and removes servers while clients write, and
 * who continues the moment that a probe passes: /healthz?js-settled=true in half of the runs, and
 * plain /healthz in the others. The copies are counted then (cluster_copies.h). */
#pragma once

#include "cluster_ledger.h"

/* In a settled cluster. use sends some requests of clients through that server. */
void operator_run(void (*use)(unsigned via));

/* Run the world until it is healthy; until all are at the same moment. */
void operator_await_health(unsigned n);
void operator_await_health_of_all(void);
/* One probe of that server; NULL: it passes. Valid until the next one. */
const char *operator_probe_settled(unsigned n);
void operator_await_settled(unsigned n);
