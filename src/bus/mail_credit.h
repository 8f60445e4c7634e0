/* Credit for mail that is not the bus's own, such as a request on its way to its stream. Mail
 * cannot yield, so the connections that make it wait while a turn's budget of it is on its way. */
#pragma once

#include <stdint.h>

#include "io/worker.h"

/* With worker_post. units: what the mail will cost `to`, of WORKER_BUDGET. */
void mail_credit_take(Worker *from, const Worker *to, uint32_t units);
/* When that mail arrives, with the same units. */
void mail_credit_return(Worker *here, const Worker *from, uint32_t units);

/* Whether another worker has yet to learn of many changes of this one's subscriptions. Unlike
 * bus_has_worker_behind, a flood of messages cannot keep it true. */
bool mail_credit_awaits_changes(const Worker *from);
