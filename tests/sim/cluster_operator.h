/* An operator who replaces, restarts, restores, adds and removes servers while clients write, and
 * who goes on the moment that /healthz would answer 200 (catalog/health/health.h). */
#pragma once

#include "cluster_ledger.h"

/* In a settled cluster. use sends some requests of clients through that server. */
void operator_run(void (*use)(unsigned via));

/* Run the world until it is healthy; until all are at the same moment. */
void operator_await_health(unsigned n);
void operator_await_health_of_all(void);
