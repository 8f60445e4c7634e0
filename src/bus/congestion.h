/* Congestion: back pressure between workers. The worker that delivers to a congested receiver
 * reports that to the sending worker, once for each subject. It reports again when all those
 * receivers have drained or gone. */
#pragma once

#include <stddef.h>

#include "bus/bus.h"

struct WorkerSet;

enum {
    /* Subjects reported at one time, by each worker. Above it, it is reported to the sender as a
       whole. So it is while the publishes that streams hold are short of memory. */
    CONGESTION_REPORTS_MAX = 1024,
};

typedef struct Congestion {
    List waits; /* of DrainWait */
    Task wake_task;
    Map reports; /* made here, each a Report under its key */
    Map known;   /* told by others, each a Known under its key */
} Congestion;

void congestion_init(Bus *bus);
void congestion_done(Bus *bus);

/* After delivery of a message that worker `from` sent, to a receiver that is congested. */
void congestion_report(Account *account, unsigned from, Slice to, Sub *sub, bool of_stream);
/* The subscription is removed: the senders that waited for it go on. */
void congestion_forget_sub(Sub *sub);

/* Another worker's report, or its end. */
void congestion_on_report(Account *account, unsigned from, Slice to, bool of_stream,
                          bool is_congested);
/* Whether the subject, or one of the workers as a whole, was reported. */
bool congestion_is_known(Account *account, Slice to, bool of_stream,
                         const struct WorkerSet *workers);

/* Runs all DrainWaits in the next turn. */
void congestion_wake(Bus *bus);
