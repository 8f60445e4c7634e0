/* Chore: long work that nobody waits for, such as freeing much. The chores of a worker take turns,
 * and together they get one step in each turn of the worker, or as many as its budget allows. */
#pragma once

#include "io/worker.h"

typedef struct Chore Chore;
struct Chore {
    Link link;         /* private */
    const void *owner; /* whose end ends the chore: chores_abandon */
    /* Works for a millisecond at most. True: nothing is left to do. */
    bool (*step)(Chore *chore);
    /* Takes chore, and frees what is left of it: after the last step, or instead of the rest. */
    void (*end)(Chore *chore);
    /* Its steps count their work (worker_spend): while the budget lasts, another step follows. */
    bool spends_budget;
};

/* owner, step and end are set. The first step comes in a later turn. */
void chore_begin(Worker *home, Chore *chore);
/* Ends the chores of owner without further steps. */
void chores_abandon(Worker *home, const void *owner);
