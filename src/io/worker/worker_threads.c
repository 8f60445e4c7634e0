/* Each worker has a thread of its own, which lends it to the shared thread while it has little to
 * do. */
#include <stdatomic.h>
#include <stdio.h>

#include "base/mem_count.h"
#include "io/conn_private.h"
#include "io/loop.h"
#include "io/worker/shared_thread.h"
#include "io/worker/thread_load.h"

/* A worker shares a thread after so long without a heavy turn. It waits longer by a multiple of
 * what its last move has cost. */
enum { CALM_NS = 100 * NS_PER_MS, CALM_PER_MOVE = 500 };

/* This says whether workers run. Each thread may then touch its own worker only. */
static atomic_bool is_running;
static thread_local Worker *current;

bool workers_are_running(void) {
    return atomic_load(&is_running);
}

bool worker_is_this_thread(void) {
    return current != NULL;
}

bool worker_is_current(const Worker *worker) {
    return current == worker || !atomic_load_explicit(&is_running, memory_order_relaxed);
}

void worker_enter(Worker *worker) {
    current = worker;
}

void worker_will_block(void) {
    if (current == NULL)
        return;
    current->loop->has_blocked = true;
    if (current->loop->is_sharing)
        shared_thread_clear(current->loop->shared, current->loop);
}

WorkerLoop *loop_current(void) {
    return current != NULL ? current->loop : NULL;
}

TurnCost loop_act_measured(WorkerLoop *loop, ThreadLoad *load) {
    const uint64_t began_ns = loop->worker->now_ns, blocks_before = mem_large_blocks();

    thread_load_update(load, began_ns);
    loop->has_blocked = false;
    const uint64_t took_ns = loop_act(loop);
    /* Each thread has its own heap. Large payloads should fill only one for each worker. */
    return (TurnCost){took_ns, loop->has_blocked || mem_large_blocks() != blocks_before ||
                                   thread_load_was_heavy(load, began_ns, took_ns)};
}

/* This returns when the worker quits, or fits into the shared thread. */
static void run_alone(WorkerLoop *loop, uint64_t calm_ns) {
    ThreadLoad load;

    thread_load_begin(&load, clock_mono_ns());
    while (!loop->is_quitting) {
        loop_fetch_events(loop, true);
        if (loop_act_measured(loop, &load).is_heavy) {
            thread_load_begin(&load, clock_mono_ns());
        } else if (thread_load_period_ns(&load) >= calm_ns && loop_may_move(loop)) {
            if (shared_thread_has_room(loop->shared, thread_load_percent(&load), load.last.mono_ns))
                return;
            load.first = load.last;
        }
    }
}

void worker_run(Worker *worker) {
    WorkerLoop *loop = worker->loop;

    worker_enter(worker);
    if (loop->shared == NULL) {
        do
            worker_turn(worker, true);
        while (!loop->is_quitting);
    } else {
        run_alone(loop, CALM_NS);
        while (!loop->is_quitting)
            run_alone(loop, CALM_NS + (CALM_PER_MOVE * shared_thread_lend(loop->shared, loop)));
    }
    loop_interrupt_fibers(loop);
    /* The last flush may have closed connections, and that makes mail. */
    while (conns_finish_closing(loop) || loop->dirty_count != 0)
        loop_post_mail(loop);
    loop->is_quitting = false;
}

static void thread_run(void *cookie) {
    worker_run(cookie);
}

Status workers_start(Worker **all) {
    const unsigned count = all[0]->count;
    SharedThread *shared = NULL;

    ASSERT(!workers_are_running());
    if (count > 1 && shared_thread_start(all, &shared) != OK)
        return ERR_IO;
    current = all[count];
    for (unsigned i = 0; i < count; i++) {
        all[i]->loop->shared = shared;
        loop_post_mail(all[i]->loop);
    }
    atomic_store(&is_running, true);
    for (unsigned i = 0; i < count; i++) {
        char name[16];
        (void)snprintf(name, sizeof name, "worker-%u", i % 1000);
        if (thread_start(name, thread_run, all[i], &all[i]->loop->thread) != OK) {
            workers_join(all);
            return ERR_IO;
        }
    }
    return OK;
}

static void on_quit_mail(Worker *here, Mail *mail) {
    (void)mail;
    worker_quit(here);
}

void workers_join(Worker **all) {
    const unsigned count = all[0]->count;

    for (unsigned i = 0; i < count; i++) {
        WorkerLoop *loop = all[i]->loop;
        if (loop->thread == NULL)
            continue;
        loop->quit_mail.arrive = on_quit_mail;
        mailbox_post(loop->box, &loop->quit_mail);
    }
    for (unsigned i = 0; i < count; i++)
        thread_join(all[i]->loop->thread);
    shared_thread_stop(all[0]->loop->shared);
    for (unsigned i = 0; i < count; i++) {
        all[i]->loop->thread = NULL;
        all[i]->loop->shared = NULL;
    }
    current = NULL;
    atomic_store(&is_running, false);
}
