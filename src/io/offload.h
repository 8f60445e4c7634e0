/* Offload: a small pool of threads for what blocks (cold reads, bcrypt, DNS). */
#pragma once

#include "base/status.h"
#include "io/worker.h"

typedef struct Offload Offload;
typedef struct OffloadJob OffloadJob;
struct OffloadJob {
    Mail mail;                                   /* private: how it comes and goes */
    void (*run)(OffloadJob *job);                /* on a pool thread */
    void (*done)(Worker *here, OffloadJob *job); /* on home; takes job. NULL: run takes it */
    Worker *home;
};

/* threads_max >= 1. The pool starts a thread when a job finds none idle: a stop has to wake each
 * thread, which takes long on a busy machine. */
Offload *offload_new(unsigned threads_max);
/* Waits for running jobs; queued ones are run too. NULL-safe. After workers_join their results are
 * left in the mailboxes: workers_drain hands them out. */
void offload_stop(Offload *offload);
/* Any thread. Takes job, whose run, done and home are set. Not once offload_stop was called.
 * While the OS refuses the pool its first thread, the caller runs the job; done still comes by
 * mail. */
void offload_submit(Offload *offload, OffloadJob *job);
