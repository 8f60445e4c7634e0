#include "io/chore.h"

#include "io/loop.h"

static void step_first(Task *task) {
    WorkerLoop *loop = CONTAINER_OF(task, WorkerLoop, chore_task);
    Link *first = list_pop_front(&loop->chores);
    if (!first)
        return;
    Chore *chore = CONTAINER_OF(first, Chore, link);
    if (chore->step(chore))
        chore->end(chore);
    else
        list_push_back(&loop->chores, first);
    if (!list_is_empty(&loop->chores))
        worker_run_next_turn(loop->worker, task);
}

void chores_init(WorkerLoop *loop) {
    list_init(&loop->chores);
    task_init(&loop->chore_task, step_first);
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
