/* Deferred tasks: work that may come in any amount, such as the deliveries of all consumers. The
 * tasks of a worker run in their order, and get one budget (WORKER_BUDGET) in each turn. */
#pragma once

#include "io/worker.h"

/* task runs after the input and timers of this turn, or of a later one. It counts its work with
 * worker_spend. Harmless when it is listed already; task_cancel takes it back. */
void task_defer(Worker *home, Task *task);
