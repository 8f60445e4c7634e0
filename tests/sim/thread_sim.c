#include "thread_sim.h"

#include <string.h>
#include <ucontext.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/vec.h"
#include "io/clock.h"
#include "io/mailbox.h"
#include "io/thread.h"
#include "machine_sim.h"
#include "rig/wrap.h"

enum { STACK_BYTES = 512 * 1024 };

struct Thread {
    const char *name;
    void (*run)(void *cookie);
    void *cookie;
    ucontext_t context;
    char *stack;
    Mailbox *box;      /* that it waits for */
    uint64_t until_ns; /* 0: it has not begun */
    bool has_ended;
};

typedef VEC(Thread *) Threads;

static Threads threads[MACHINES_MAX];
static Thread *running;
static ucontext_t simulation;

static void begin(void) {
    running->run(running->cookie);
    running->has_ended = true;
}

static bool has_mail(Mailbox *box) {
    if (!mailbox_sleep(box))
        return true;
    mailbox_awake(box);
    return false;
}

static bool is_ready(const Thread *thread) {
    return !thread->has_ended && (thread->until_ns <= clock_mono_ns() || has_mail(thread->box));
}

static void resume(Thread *thread) {
    ASSERT(running == NULL);
    running = thread;
    const int failed = swapcontext(&simulation, &thread->context);
    ASSERT(!failed);
    running = NULL;
}

static Thread *find_ready(const char *name) {
    const Threads *all = &threads[machine_entered()];
    for (size_t i = 0; i < all->len; i++)
        if ((!name || strcmp(all->at[i]->name, name) == 0) && is_ready(all->at[i]))
            return all->at[i];
    return NULL;
}

bool thread_sim_is_ready(const char *name) {
    return find_ready(name) != NULL;
}

void thread_sim_run(const char *name) {
    Thread *thread = find_ready(name);
    if (thread)
        resume(thread);
}

uint64_t thread_sim_next_ns(void) {
    const Threads *all = &threads[machine_entered()];
    uint64_t next_ns = UINT64_MAX;
    for (size_t i = 0; i < all->len; i++)
        if (!all->at[i]->has_ended && all->at[i]->until_ns < next_ns)
            next_ns = all->at[i]->until_ns;
    return next_ns;
}

static void give_way(Mailbox *box, uint64_t until_ns) {
    ASSERT(running != NULL);
    running->box = box;
    running->until_ns = until_ns;
    const int failed = swapcontext(&running->context, &simulation);
    ASSERT(!failed);
}

WRAP(void, mailbox_wait, Mailbox *box, uint64_t until_mono_ns) {
    give_way(box, until_mono_ns ? until_mono_ns : UINT64_MAX);
}

WRAP(Status, thread_start, const char *name, void (*run)(void *cookie), void *cookie,
     Thread **out_thread) {
    Thread *thread = mem_zalloc(sizeof *thread);
    thread->name = name;
    thread->run = run;
    thread->cookie = cookie;
    thread->stack = mem_alloc(STACK_BYTES);
    const int failed = getcontext(&thread->context);
    ASSERT(!failed);
    thread->context.uc_stack = (stack_t){.ss_sp = thread->stack, .ss_size = STACK_BYTES};
    thread->context.uc_link = &simulation;
    makecontext(&thread->context, begin, 0);
    vec_push(&threads[machine_entered()], thread);
    *out_thread = thread;
    return OK;
}

/* A thread that joins another one stays ready, and comes after it in the list. */
/* The load of the real machine would set the pace of cleaning, and change what a seed does. */
WRAP(uint64_t, thread_cpu_wait_ns, void) {
    return 0;
}

WRAP(void, thread_join, Thread *thread) {
    Threads *all = &threads[machine_entered()];

    if (thread == NULL)
        return;
    while (!thread->has_ended && running)
        give_way(NULL, 0);
    while (!thread->has_ended) {
        Thread *ready = find_ready(NULL);
        ASSERT(ready != NULL);
        resume(ready);
    }
    for (size_t i = all->len; i-- > 0;)
        if (all->at[i] == thread)
            vec_remove_ordered(all, i);
    mem_free(thread->stack);
    mem_free(thread);
}
