#include "io/worker/shared_thread.h"

#include <errno.h>
#include <semaphore.h>

#include "base/limits.h"
#include "base/mem.h"
#include "base/mem_count.h"
#include "io/worker/thread_load.h"

enum {
    PERIOD_NS = 25 * NS_PER_MS,
    /* A worker leaves above the first part of a core, and may come while the sum stays below the
     * second. Workers take more CPU apart than together, which widens the gap. */
    FULL_PERCENT = 85,
    ROOM_PERCENT = 70,
    /* A request and its reply pass so many workers at most before the sockets are polled again. */
    PASSES_MAX = 4,
};

typedef uint64_t WorkerSet; /* It has a bit for each index. */
static_assert(LIMIT_WORKERS <= 64);

/* The body finds each worker of the set in `index`. */
#define EACH_WORKER(set)                                                                           \
    for (WorkerSet rest = (set), index; rest && (index = (WorkerSet)__builtin_ctzll(rest), true);  \
         rest &= rest - 1)

struct SharedThread {
    Worker **all;
    Thread *thread;
    Poller poller; /* It watches the epoll descriptors of the members, and the mailbox. */
    Mailbox *box;
    Mail quit_mail;
    bool is_quitting;

    WorkerSet members;
    WorkerSet ready;   /* These have events. */
    WorkerSet leaving; /* These go as soon as they can. */
    ThreadLoad load;
    uint64_t spent_ns[LIMIT_WORKERS]; /* in this period */
    sem_t returned[LIMIT_WORKERS];    /* Their own threads wait here. */

    /* Other threads read these. */
    AtomicCount percent, measured_ns, is_closed;
};

typedef struct LendMail {
    Mail mail;
    SharedThread *shared;
    unsigned index;
} LendMail;

static WorkerSet set_of(uint64_t index) {
    return (WorkerSet)1 << index;
}

static WorkerLoop *loop_at(const SharedThread *shared, uint64_t index) {
    return shared->all[index]->loop;
}

/* ---- coming and going ---- */

static bool watch_loop(const SharedThread *shared, const WorkerLoop *loop, int operation,
                       uint32_t events) {
    struct epoll_event event = {.events = events, .data.u64 = set_of(loop->worker->index)};
    return epoll_ctl(shared->poller.fd, operation, loop->poller.fd, &event) == 0;
}

static void set_leaving(SharedThread *shared, WorkerSet leaving) {
    shared->leaving = leaving;
    atomic_count_set(&shared->is_closed, leaving != 0);
}

static void give_back(SharedThread *shared, uint64_t index) {
    WorkerLoop *loop = loop_at(shared, index);

    (void)watch_loop(shared, loop, EPOLL_CTL_DEL, 0);
    shared->members &= ~set_of(index);
    set_leaving(shared, shared->leaving & shared->members);
    loop->is_sharing = false;
    (void)sem_post(&shared->returned[index]);
}

static void on_lend_mail(Worker *none, Mail *mail) {
    (void)none;
    SharedThread *shared = CONTAINER_OF(mail, LendMail, mail)->shared;
    const unsigned index = CONTAINER_OF(mail, LendMail, mail)->index;
    WorkerLoop *loop = loop_at(shared, index);

    shared->members |= set_of(index);
    shared->spent_ns[index] = 0;
    loop->is_sharing = true;
    if (shared->leaving || !watch_loop(shared, loop, EPOLL_CTL_MOD, EPOLLIN))
        give_back(shared, index);
}

/* The kernel walks all of the worker's descriptors to add it, so its own thread does that. */
uint64_t shared_thread_lend(SharedThread *shared, WorkerLoop *loop) {
    const unsigned index = loop->worker->index;
    LendMail lend = {{.arrive = on_lend_mail}, shared, index};
    const uint64_t before_ns = thread_cpu_ns();
    const bool is_added = watch_loop(shared, loop, EPOLL_CTL_ADD, 0);
    const uint64_t took_ns = thread_cpu_ns() - before_ns;

    if (is_added) {
        mailbox_post(shared->box, &lend.mail);
        while (sem_wait(&shared->returned[index]) != 0)
            ASSERT(errno == EINTR);
    }
    return took_ns;
}

void shared_thread_clear(SharedThread *shared, const WorkerLoop *loop) {
    set_leaving(shared, shared->members);
    EACH_WORKER(shared->members & ~set_of(loop->worker->index)) {
        if (loop_may_move(loop_at(shared, index)))
            give_back(shared, index);
    }
}

/* If the worker cannot leave yet, the others do. */
static void set_apart(SharedThread *shared, uint64_t index) {
    if (loop_may_move(loop_at(shared, index)))
        give_back(shared, index);
    else
        shared_thread_clear(shared, loop_at(shared, index));
}

/* A thread that has not measured for a while sleeps. */
bool shared_thread_has_room(const SharedThread *shared, unsigned percent, uint64_t now_ns) {
    const bool is_idle =
        now_ns > atomic_count_get(&shared->measured_ns) + (4 * (uint64_t)PERIOD_NS);
    return !atomic_count_get(&shared->is_closed) &&
           percent + (is_idle ? 0 : atomic_count_get(&shared->percent)) < ROOM_PERCENT;
}

static void end_period(SharedThread *shared) {
    const unsigned percent = thread_load_percent(&shared->load);
    uint64_t busiest = 0, most_ns = 0;

    EACH_WORKER(shared->members) {
        if (shared->spent_ns[index] > most_ns) {
            most_ns = shared->spent_ns[index];
            busiest = index;
        }
        shared->spent_ns[index] = 0;
    }
    atomic_count_set(&shared->percent, percent);
    atomic_count_set(&shared->measured_ns, shared->load.last.mono_ns);
    shared->load.first = shared->load.last;
    if (percent > FULL_PERCENT && most_ns != 0)
        set_apart(shared, busiest);
}

/* ---- turns ---- */

/* The result is 0 if a member has mail. */
static uint64_t fall_asleep(const SharedThread *shared, uint64_t wait_ns) {
    EACH_WORKER(shared->members) {
        if (!mailbox_sleep(loop_at(shared, index)->box))
            return 0;
    }
    return mailbox_sleep(shared->box) ? wait_ns : 0;
}

static void wait_for_members(SharedThread *shared) {
    struct epoll_event events[LIMIT_WORKERS + 1];
    uint64_t due_ns = UINT64_MAX;

    EACH_WORKER(shared->members) {
        const uint64_t own_ns = loop_due_ns(loop_at(shared, index));
        due_ns = own_ns < due_ns ? own_ns : due_ns;
    }
    const uint64_t wait_ns = poller_time_until(due_ns);
    const int count = poller_wait(&shared->poller, events, LIMIT_WORKERS + 1,
                                  wait_ns ? fall_asleep(shared, wait_ns) : 0);
    if (wait_ns != 0) {
        mailbox_awake(shared->box);
        EACH_WORKER(shared->members) {
            mailbox_awake(loop_at(shared, index)->box);
        }
    }
    shared->ready = 0;
    for (int i = 0; i < count; i++)
        shared->ready |= events[i].data.u64;
}

/* A timer fires only after a poll, since the input that it waits for may be there. */
static void run_turn(SharedThread *shared, uint64_t index, bool has_events) {
    WorkerLoop *loop = loop_at(shared, index);

    worker_enter(loop->worker);
    loop->worker->now_ns = clock_mono_ns();
    if (has_events || timer_heap_next_ns(&loop->timers) <= loop->worker->now_ns)
        loop_fetch_events(loop, false);
    const TurnCost cost = loop_act_measured(loop, &shared->load);
    shared->spent_ns[index] += cost.took_ns;
    if (loop->is_quitting) {
        loop_interrupt_fibers(loop);
        give_back(shared, index);
    } else if (cost.is_heavy || (shared->leaving & set_of(index))) {
        set_apart(shared, index);
    }
}

static WorkerSet find_due(const SharedThread *shared) {
    const uint64_t now_ns = clock_mono_ns();
    WorkerSet due = 0;

    EACH_WORKER(shared->members) {
        const WorkerLoop *loop = loop_at(shared, index);
        if (mailbox_has_mail(loop->box) || loop_due_ns(loop) <= now_ns)
            due |= set_of(index);
    }
    return due;
}

/* A turn can make other members leave. */
static void run_turns(SharedThread *shared, WorkerSet set, bool have_events) {
    EACH_WORKER(set) {
        if (shared->members & set_of(index))
            run_turn(shared, index, have_events);
    }
}

/* Those with input go first, so that a stream takes the requests of all of them in one turn. */
static void run(void *cookie) {
    SharedThread *shared = cookie;

    mem_map_large_blocks(); /* A worker leaves only after the turn that has taken them. */
    thread_load_begin(&shared->load, clock_mono_ns());
    while (!shared->is_quitting) {
        wait_for_members(shared);
        for (Mail *mail = mailbox_take(shared->box), *next; mail; mail = next) {
            next = mail->next;
            mail->arrive(NULL, mail);
        }
        run_turns(shared, shared->ready, true);
        WorkerSet due;
        for (unsigned pass = 1; pass < PASSES_MAX && (due = find_due(shared)); pass++)
            run_turns(shared, due, false);
        if (thread_load_period_ns(&shared->load) >= PERIOD_NS)
            end_period(shared);
    }
}

/* ---- life ---- */

static void on_quit_mail(Worker *none, Mail *mail) {
    (void)none;
    CONTAINER_OF(mail, SharedThread, quit_mail)->is_quitting = true;
}

static Status open_and_start(SharedThread *shared) {
    struct epoll_event event = {.events = EPOLLIN | EPOLLET};

    if (poller_open(&shared->poller) != OK || mailbox_open(&shared->box) != OK ||
        epoll_ctl(shared->poller.fd, EPOLL_CTL_ADD, mailbox_fd(shared->box), &event) != 0)
        return ERR_IO;
    return thread_start("workers", run, shared, &shared->thread);
}

Status shared_thread_start(Worker **all, SharedThread **out_shared) {
    SharedThread *shared = mem_zalloc(sizeof *shared);

    shared->all = all;
    shared->quit_mail.arrive = on_quit_mail;
    for (unsigned i = 0; i < all[0]->count; i++)
        (void)sem_init(&shared->returned[i], 0, 0);
    if (open_and_start(shared) != OK) {
        const int why = errno;
        shared_thread_stop(shared);
        errno = why;
        return ERR_IO;
    }
    *out_shared = shared;
    return OK;
}

void shared_thread_stop(SharedThread *shared) {
    if (shared == NULL)
        return;
    if (shared->thread != NULL)
        mailbox_post(shared->box, &shared->quit_mail);
    thread_join(shared->thread);
    for (unsigned i = 0; i < shared->all[0]->count; i++)
        (void)sem_destroy(&shared->returned[i]);
    mailbox_close(shared->box);
    poller_close(&shared->poller);
    mem_free(shared);
}
