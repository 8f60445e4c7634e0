/* Gather: visits every worker in turn, on its own thread, then ends on the main worker. For stats
 * that only the owners may read. Embedded in what collects them. */
#pragma once

#include "io/worker.h"

typedef struct Gather Gather;
struct Gather {
    Mail mail;
    Worker *main;
    unsigned next;
    bool is_repeated;
    void (*visit)(Gather *gather, Worker *here); /* on each working worker, in order of index */
    void (*finish)(Gather *gather);              /* on the main worker; takes gather */
};

/* On the main worker. */
void gather_start(Gather *gather, Worker *main);
/* In finish: it is called again in a later turn, and has not taken gather yet. */
void gather_finish_again(Gather *gather);
/* In visit: the same worker gets another visit in a later turn, so long work can go in steps.
 * Whatever the worker owns may go between two visits, so the visitor keeps keys, not pointers. */
void gather_visit_again(Gather *gather);
