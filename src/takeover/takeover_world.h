/* TakeoverWorld: a JetStream on workers of its own that serves nobody. Its streams stay at rest.
 * For the files of this folder. */
#pragma once

#include "stream/archive/restore.h"
#include "takeover/takeover.h"

typedef struct TakeoverWorld {
    Worker **all;
    Worker *main;
    JetStreamOptions options;
    Offload *offload;
    JournalStore *store;
} TakeoverWorld;

/* Opens the store that takeover->options name, with the accounts of its streams. The workers do not
 * run yet. world is zeroed; takeover_world_close is due after a failure too. */
MUST_CHECK Status takeover_world_open(TakeoverWorld *world, const Takeover *takeover,
                                      const LocalArchives *archives);
/* After the workers were joined. */
void takeover_world_close(TakeoverWorld *world);
/* One turn of each worker of a world that has no threads. */
void takeover_turn_workers(Worker **all);
