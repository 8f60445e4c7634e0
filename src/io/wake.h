/* When mail wakes its receiver: at the sender's posting step, also if a fence has delivered it
 * earlier. A worker takes its mail before it does anything else, so it can sleep through mail that
 * would not make it act. */
#pragma once

#include "io/worker.h"

typedef enum WakeReason {
    WAKE_ALWAYS = 1 << 0,
    WAKE_INTEREST = 1 << 1,    /* a subscription has come or gone */
    WAKE_PACED_FRAME = 1 << 2, /* for link_send_paced */
} WakeReason;

/* worker_post for mail that `to` may sleep through. It keeps its order among all other mail. */
void worker_post_for(Worker *from, Worker *to, Mail *mail, WakeReason reason);
/* A further reason for mail to `to` that is still kept (worker_mailings). */
void worker_add_wake_reason(Worker *from, const Worker *to, WakeReason reason);
/* Whether this worker sleeps through such mail; at first it does not. When that ends, it takes what
 * has come meanwhile before it sleeps again. */
void worker_sleep_through(Worker *worker, WakeReason reason, bool sleeps);

/* The posting step, before its time: the receivers work while this turn goes on. */
void worker_post_early(Worker *from);
