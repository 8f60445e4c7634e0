#include "io/chore.h"

#include "io/loop.h"

/* What a step spends by itself: one that only waits does no other work. */
enum { STEP_UNITS = WORKER_BUDGET / 256 };

/* True: another step may follow in this turn. */
static bool step_first(WorkerLoop *loop) {
    Link *first = list_pop_front(&loop->chores);
    Chore *chore = CONTAINER_OF(first, Chore, link);
    const bool spends_budget = chore->spends_budget;
    if (chore->step(chore))
        chore->end(chore);
    else
        list_push_back(&loop->chores, first);
    worker_spend(loop->worker, STEP_UNITS);
    return spends_budget && !worker_is_spent(loop->worker);
}

static void run_chores(Task *task) {
    WorkerLoop *loop = CONTAINER_OF(task, WorkerLoop, chore_task);
    while (!list_is_empty(&loop->chores) && step_first(loop))
        ;
    if (!list_is_empty(&loop->chores))
        worker_run_next_turn(loop->worker, task);
}

void chores_init(WorkerLoop *loop) {
    list_init(&loop->chores);
    task_init(&loop->chore_task, run_chores);
}

void chore_begin(Worker *home, Chore *chore) {
    list_push_back(&home->loop->chores, &chore->link);
    worker_run_next_turn(home, &home->loop->chore_task);
}

void chores_abandon(Worker *home, const void *owner) {
    LIST_FOR_EACH(link, &home->loop->chores) {
        Chore *chore = CONTAINER_OF(link, Chore, link);
        if (chore->owner != owner)
            continue;
        list_remove(link);
        chore->end(chore);
    }
}
