#include "io/worker.h"

#include <errno.h>
#include <stdatomic.h>
#include <string.h>

#include "base/limits.h"
#include "base/mem.h"
#include "io/clock.h"
#include "io/conn_private.h"
#include "io/loop.h"
#include "io/process.h"
#include "io/wake.h"

static void on_wake(Watch *watch, uint32_t events) {
    (void)watch;
    (void)events;
}

/* Life. */

static void worker_free(Worker *worker) {
    if (worker == NULL)
        return;
    WorkerLoop *loop = worker->loop;
    lingering_done(worker);
    poller_close(&loop->poller);
    mailbox_close(loop->box);
    timer_heap_done(&loop->timers);
    out_pool_done(&loop->out);
    send_ring_free(loop->ring);
    loop_free_lent(loop);
    mem_free(loop->batches);
    mem_free(loop->dirty);
    mem_free(loop);
    arena_free(worker->turn);
    mem_free(worker);
}

static Worker *worker_new(Worker **all, unsigned index, unsigned count) {
    Worker *worker = mem_zalloc(sizeof *worker);
    worker->index = index;
    worker->count = count;
    worker->all = all;
    worker->turn = arena_new();
    worker->now_ns = clock_mono_ns();
    uint64_t seed;
    process_random(&seed, sizeof seed);
    rand_init(&worker->rand, seed);

    WorkerLoop *loop = worker->loop = mem_zalloc(sizeof *loop);
    loop->worker = worker;
    loop->read_bytes = LIMIT_READ_BYTES_PER_TURN;
    loop->batches = mem_zalloc((count + 1) * sizeof *loop->batches);
    loop->dirty = mem_zalloc((count + 1) * sizeof *loop->dirty);
    List *lists[] = {&loop->ready,   &loop->soon,          &loop->hooks,    &loop->readable,
                     &loop->yielded, &loop->opening,       &loop->flush,    &loop->blocked,
                     &loop->closing, &loop->lingering.all, &loop->deferred, &loop->fibers};
    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++)
        list_init(lists[i]);
    chores_init(loop);
    conn_shares_init(loop);
    crowd_init(&loop->crowd);

    if (poller_open(&loop->poller) != OK || mailbox_open(&loop->box) != OK)
        goto fail;
    loop->wake = (Watch){.fd = mailbox_fd(loop->box), .fire = on_wake};
    /* Edge-triggered: the eventfd never has to be read. */
    if (watch_add(worker, &loop->wake, EPOLLIN | EPOLLET) != OK)
        goto fail;
    return worker;

fail:
    worker_free(worker);
    return NULL;
}

Status workers_new(unsigned count, Worker ***out_all) {
    ASSERT(count >= 1 && count <= LIMIT_WORKERS);
    ASSERT(!workers_are_running());
    out_set_default_limit((size_t)(process_heap_bytes_max() / 4));
    Worker **all = mem_zalloc((count + 1) * sizeof(Worker *));
    for (unsigned i = 0; i <= count; i++) {
        all[i] = worker_new(all, i, count);
        if (all[i] != NULL)
            continue;
        int why = errno;
        while (i > 0)
            worker_free(all[--i]);
        mem_free(all);
        errno = why;
        return ERR_IO;
    }
    *out_all = all;
    return OK;
}

void workers_drain(Worker **all) {
    ASSERT(!workers_are_running());
    unsigned count = all[0]->count;
    for (bool has_any = true; has_any;) {
        has_any = false;
        for (unsigned i = 0; i <= count; i++)
            loop_post_mail(all[i]->loop);
        for (unsigned i = 0; i <= count; i++)
            if (loop_take_mail(all[i]->loop))
                has_any = true;
    }
}

void workers_free(Worker **all) {
    if (all == NULL)
        return;
    ASSERT(!workers_are_running());
    for (unsigned i = all[0]->count; i > 0; i--)
        worker_free(all[i]);
    worker_free(all[0]);
    mem_free(all);
}

/* Mail. */

void worker_post(Worker *from, Worker *to, Mail *mail) {
    worker_post_for(from, to, mail, WAKE_ALWAYS);
}

void worker_post_for(Worker *from, Worker *to, Mail *mail, WakeReason reason) {
    ASSERT(worker_is_current(from));
    WorkerLoop *loop = from->loop;
    worker_fence_now(from);
    MailBatch *batch = &loop->batches[to->index];
    if (batch->reasons == 0)
        loop->dirty[loop->dirty_count++] = to->index;
    batch->reasons |= reason;
    if (batch->newest == NULL)
        batch->oldest = mail;
    mail->next = batch->newest;
    batch->newest = mail;
    loop->has_kept_mail = true;
}

void worker_add_wake_reason(Worker *from, const Worker *to, WakeReason reason) {
    MailBatch *batch = &from->loop->batches[to->index];
    ASSERT(batch->newest != NULL);
    batch->reasons |= reason;
}

/* Sequentially consistent, as is the mailbox: a sender reads the reasons after its push, and this
 * worker looks for mail after the change, in mailbox_sleep at the latest. */
void worker_sleep_through(Worker *worker, WakeReason reason, bool sleeps) {
    ASSERT(worker_is_current(worker) && reason != WAKE_ALWAYS);
    if (sleeps)
        (void)atomic_fetch_or(&worker->loop->ignored_reasons, reason);
    else
        (void)atomic_fetch_and(&worker->loop->ignored_reasons, ~(unsigned)reason);
}

static void push_mail(WorkerLoop *loop) {
    Worker **all = loop->worker->all;
    for (unsigned i = 0; i < loop->dirty_count; i++) {
        MailBatch *batch = &loop->batches[loop->dirty[i]];
        if (batch->newest != NULL)
            mailbox_push(all[loop->dirty[i]]->loop->box, batch->newest, batch->oldest);
        batch->newest = batch->oldest = NULL;
    }
    loop->mailings += loop->has_kept_mail;
    loop->has_kept_mail = loop->is_fence_due = false;
}

void worker_post_early(Worker *from) {
    ASSERT(worker_is_current(from));
    loop_post_mail(from->loop);
}

void worker_fence(Worker *from) {
    from->loop->is_fence_due = from->loop->has_kept_mail;
}

void worker_fence_now(Worker *from) {
    if (__builtin_expect(from->loop->is_fence_due, 0))
        push_mail(from->loop);
}

uint64_t worker_mailings(const Worker *worker) {
    return worker->loop->mailings;
}

uint64_t worker_take_longest_turn_ns(Worker *worker) {
    ASSERT(worker_is_current(worker));
    uint64_t longest_ns = worker->loop->longest_ns;
    worker->loop->longest_ns = 0;
    return longest_ns;
}

void worker_post_now(Worker *to, Mail *mail) {
    mailbox_post(to->loop->box, mail);
}

void worker_push(Worker *to, Mail *mail) {
    mailbox_push(to->loop->box, mail, mail);
}

void worker_wake(Worker *worker) {
    mailbox_wake(worker->loop->box);
}

/* The wakes come last, since the kernel may give this processor to the first worker that wakes. Its
 * client could then answer a message while earlier ones for other workers still lay here. */
void loop_post_mail(WorkerLoop *loop) {
    push_mail(loop);
    for (unsigned i = 0; i < loop->dirty_count; i++) {
        MailBatch *batch = &loop->batches[loop->dirty[i]];
        WorkerLoop *to = loop->worker->all[loop->dirty[i]]->loop;
        if (batch->reasons & ~atomic_load(&to->ignored_reasons))
            mailbox_wake(to->box);
        batch->reasons = 0;
    }
    loop->dirty_count = 0;
}

bool loop_take_mail(WorkerLoop *loop) {
    Mail *mail = mailbox_take(loop->box);
    bool has_any = mail != NULL;
    for (Mail *next; mail; mail = next) {
        next = mail->next;
        __builtin_prefetch(next);
        mail->arrive(loop->worker, mail);
    }
    return has_any;
}

void loop_nudge(WorkerLoop *loop) {
    mailbox_nudge(loop->box);
}

/* The budget. */

void worker_spend(Worker *worker, size_t units) {
    worker->loop->spent += units;
    worker->must_yield |= worker_is_spent(worker);
}

bool worker_is_spent(const Worker *worker) {
    return worker->loop->spent >= WORKER_BUDGET;
}

bool worker_has_spent(const Worker *worker, unsigned budgets) {
    return worker->loop->spent >= (size_t)budgets * WORKER_BUDGET;
}

void worker_hold_input(Worker *worker) {
    worker->must_yield = worker->loop->is_hold_due = true;
}

void worker_release_input(Worker *worker) {
    worker->loop->is_hold_due = worker->loop->is_holding = false;
}

/* Tasks and hooks. */

void task_init(Task *task, void (*run)(Task *task)) {
    link_init(&task->link);
    task->run = run;
}

void worker_run_next_turn(Worker *worker, Task *task) {
    ASSERT(worker_is_current(worker));
    if (!link_is_listed(&task->link))
        list_push_back(&worker->loop->ready, &task->link);
}

void worker_run_this_turn(Worker *worker, Task *task) {
    ASSERT(worker_is_current(worker));
    list_remove(&task->link); /* from the ready list: soon is earlier */
    list_push_back(&worker->loop->soon, &task->link);
}

void task_cancel(Task *task) {
    list_remove(&task->link);
}

void worker_add_hook(Worker *worker, TurnHook *hook) {
    ASSERT(worker_is_current(worker));
    list_push_back(&worker->loop->hooks, &hook->link);
}

/* Watches. */

static Status control(Worker *worker, int operation, Watch *watch, uint32_t events) {
    ASSERT(worker_is_current(worker));
    struct epoll_event event = {.events = events, .data.ptr = watch};
    return epoll_ctl(worker->loop->poller.fd, operation, watch->fd, &event) == 0 ? OK : ERR_IO;
}

Status watch_add(Worker *worker, Watch *watch, uint32_t epoll_events) {
    return control(worker, EPOLL_CTL_ADD, watch, epoll_events);
}

Status watch_change(Worker *worker, Watch *watch, uint32_t epoll_events) {
    return control(worker, EPOLL_CTL_MOD, watch, epoll_events);
}

void watch_remove(Worker *worker, Watch *watch) {
    loop_forget_events(worker->loop, watch);
    (void)control(worker, EPOLL_CTL_DEL, watch, 0);
}

void loop_forget_events(WorkerLoop *loop, const Watch *watch) {
    for (int i = loop->event_at; i < loop->event_count; i++)
        if (loop->events[i].data.ptr == watch)
            loop->events[i].data.ptr = NULL;
}

/* The turn. */

void worker_quit(Worker *worker) {
    ASSERT(worker_is_current(worker));
    worker->loop->is_quitting = true;
}

/* Whether the next turn has something to do already. */
static bool has_work(const WorkerLoop *loop) {
    return loop->event_at < loop->event_count || loop->is_restless || loop->is_quitting ||
           loop->dirty_count != 0 || !list_is_empty(&loop->ready) || !list_is_empty(&loop->soon) ||
           !list_is_empty(&loop->deferred) || !list_is_empty(&loop->readable) ||
           !list_is_empty(&loop->opening) ||
           (!list_is_empty(&loop->yielded) && !loop->is_holding) || !list_is_empty(&loop->flush) ||
           crowd_is_due(&loop->crowd) || !list_is_empty(&loop->closing);
}

uint64_t loop_due_ns(const WorkerLoop *loop) {
    return has_work(loop) ? 0 : timer_heap_next_ns(&loop->timers);
}

void loop_fetch_events(WorkerLoop *loop, bool may_wait) {
    if (loop->event_at == loop->event_count) {
        const uint64_t wait_ns = may_wait ? poller_time_until(loop_due_ns(loop)) : 0;
        const bool is_asleep = wait_ns != 0 && mailbox_sleep(loop->box);
        loop->event_at = 0;
        loop->event_count =
            poller_wait(&loop->poller, loop->events, LOOP_EVENTS_PER_TURN, is_asleep ? wait_ns : 0);
        if (is_asleep)
            mailbox_awake(loop->box);
    }
    loop->worker->now_ns = clock_mono_ns();
}

static void begin_phase(WorkerLoop *loop) {
    loop->input_bytes = 0;
    loop->output_mark = loop->out.appended;
    loop->spent = 0;
}

/* Reads connections of due while the allowance lasts. The rest stay ahead of those that have come
 * into list meanwhile. */
static void read_again(WorkerLoop *loop, List *due, List *list) {
    begin_phase(loop);
    while (!list_is_empty(due) && !loop_is_input_spent(loop) &&
           !(list == &loop->yielded && loop->is_holding))
        conn_read(CONTAINER_OF(due->next, Conn, read_link));
    if (list_is_empty(due))
        return;
    for (Link *link; (link = list_pop_front(list));)
        list_push_back(due, link);
    loop_move_list(list, due);
}

/* Sockets left over from the turn before come first; the others have an allowance of their own. */
static void read_sockets(WorkerLoop *loop) {
    List readable, yielded;
    loop_move_list(&readable, &loop->readable);
    loop_move_list(&yielded, &loop->yielded);
    read_again(loop, &yielded, &loop->yielded);
    read_again(loop, &readable, &loop->readable);

    begin_phase(loop);
    while (loop->event_at < loop->event_count && !loop_is_input_spent(loop)) {
        struct epoll_event event = loop->events[loop->event_at++];
        Watch *watch = event.data.ptr;
        if (watch != NULL)
            watch->fire(watch, event.events);
    }
    conns_shake_hands(loop);
    begin_phase(loop);
}

static void run_ready(WorkerLoop *loop) {
    List due;
    loop_move_list(&due, &loop->ready);
    for (Link *link; (link = list_pop_front(&due));) {
        Task *task = CONTAINER_OF(link, Task, link);
        task->run(task);
    }
}

/* Soon-tasks and closed connections may make more of either. */
static void run_soon(WorkerLoop *loop) {
    for (unsigned i = 0; i < LOOP_SOON_TASKS_PER_TURN; i++) {
        (void)conns_finish_closing(loop);
        Link *link = list_pop_front(&loop->soon);
        if (link == NULL)
            return;
        Task *task = CONTAINER_OF(link, Task, link);
        task->run(task);
    }
}

/* What hooks make is still done in this turn, as far as it needs no hook itself: that has the next
 * one. */
static void submit(WorkerLoop *loop) {
    loop_post_mail(loop);
    LIST_FOR_EACH(link, &loop->hooks) {
        TurnHook *hook = CONTAINER_OF(link, TurnHook, link);
        hook->run(hook);
    }
    if (!list_is_empty(&loop->soon) || !list_is_empty(&loop->closing)) {
        loop->is_restless = true;
        run_soon(loop);
    }
    loop_post_mail(loop);
}

/* The allocator puts off merging small free blocks until somebody asks for a larger one. That turn
 * would pay for all steps of a long job at once. */
static void merge_free_blocks(void) {
    enum { LARGER_BYTES = 4096 };
    void *volatile block = mem_alloc(LARGER_BYTES);
    mem_free(block);
}

uint64_t loop_act(WorkerLoop *loop) {
    Worker *worker = loop->worker;
    uint64_t began_ns = worker->now_ns;

    loop->is_restless = false;
    (void)loop_take_mail(loop);
    read_sockets(loop);
    timer_heap_fire(&loop->timers, worker->now_ns, LOOP_TIMERS_PER_TURN);
    if (!list_is_empty(&loop->deferred))
        deferred_run(loop);
    run_ready(loop);
    run_soon(loop);
    submit(loop);
    conns_flush_all(loop);
    arena_reset(worker->turn);
    out_publish(&loop->out, OUT_PUBLISH_STEP_BYTES);
    if (__builtin_expect(out_is_over_limit(), 0))
        conns_relieve(loop);
    uint64_t took_ns = clock_mono_ns() - began_ns;
    if (took_ns > LOOP_BUSY_TURN_NS)
        merge_free_blocks();
    if (took_ns > loop->longest_ns)
        loop->longest_ns = took_ns;
    return took_ns;
}

void worker_turn(Worker *worker, bool may_wait) {
    ASSERT(worker_is_current(worker));
    loop_fetch_events(worker->loop, may_wait);
    (void)loop_act(worker->loop);
}
