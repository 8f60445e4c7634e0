/* TakeoverDriver: asks JetStream to restore one stream after the other, a few at a time, and notes
 * how it went. Lives on the first worker. Private to takeover*.c. */
#pragma once

#include "bus/bus.h"
#include "stream/archive/restore.h"
#include "takeover/takeover.h"

typedef struct TakeoverDriver {
    LocalArchives archives; /* first; for the options of its JetStream */
    Takeover *takeover;
    Worker *home;
    Task task;
    Mail start, end;
    void (*ended)(struct TakeoverDriver *driver); /* on the main worker */
    size_t next, running;                         /* streams */
    Map by_name;                                  /* "<account> <stream>" -> TakeoverStream */
} TakeoverDriver;

/* Set-up, before the workers run. */
void takeover_driver_init(TakeoverDriver *driver, Takeover *takeover, Worker **all,
                          void (*ended)(TakeoverDriver *driver));
void takeover_driver_done(TakeoverDriver *driver);
/* On the main worker, when the others run. */
void takeover_driver_start(TakeoverDriver *driver);
