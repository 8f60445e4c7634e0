#include "io/deferred.h"

#include "io/crowd.h"
#include "io/loop.h"

void task_defer(Worker *home, Task *task) {
    ASSERT(worker_is_current(home));
    if (!task_is_listed(task))
        list_push_back(&home->loop->deferred, &task->link);
}

/* Each task may write to another connection, so the later ones write to a crowd. */
void deferred_run(WorkerLoop *loop) {
    Link *end = &loop->deferred_end; /* what these tasks defer waits for the next turn */
    size_t count = 0;
    const size_t spent = loop->spent;
    loop->spent = 0;
    link_init(end);
    list_push_back(&loop->deferred, end);
    while (loop->deferred.next != end && loop->spent < WORKER_BUDGET) {
        Task *task = CONTAINER_OF(list_pop_front(&loop->deferred), Task, link);
        if (count++ == CROWD_SHARE)
            crowd_begin(loop->worker, 0);
        task->run(task);
    }
    if (count > CROWD_SHARE)
        crowd_end(loop->worker);
    list_remove(end);
    loop->spent = spent;
}
