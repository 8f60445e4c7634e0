/* WorkerLoop: what io/ keeps per worker. Private to io/. */
#pragma once

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/epoll.h>

#include "base/list.h"
#include "io/atomic_count.h"
#include "io/linger.h"
#include "io/mailbox.h"
#include "io/outbox.h"
#include "io/send_ring.h"
#include "io/thread.h"
#include "io/timer_heap.h"
#include "io/worker.h"
#include "io/worker/poller.h"
#include "io/worker/thread_load.h"

enum {
    LOOP_EVENTS_PER_TURN = 128,

    /* Input acted on in one turn, over all sockets, and output it may make; the rest waits for the
     * next turn, so that sockets are flushed every few milliseconds whatever comes in. */
    LOOP_INPUT_BYTES_PER_TURN = 1024 * 1024,
    LOOP_OUTPUT_BYTES_PER_TURN = 16 * 1024 * 1024,

    /* One that ends a consumer takes 4 µs. */
    LOOP_TIMERS_PER_TURN = 512,

    /* A longer turn may have freed much. */
    LOOP_BUSY_TURN_NS = 100 * 1000,

    /* Soon-tasks that soon-tasks make are run in the same turn up to this count. */
    LOOP_SOON_TASKS_PER_TURN = 64 * 1024,
};

typedef struct MailBatch {
    Mail *newest, *oldest; /* next leads from the newest to the oldest */
    unsigned reasons;      /* WakeReason, of all mail of this turn; not 0 while it is in dirty */
} MailBatch;

/* See crowd.h. */
typedef struct Crowd {
    List conns;     /* by flush_link */
    unsigned depth; /* of crowd_begin */
    uint64_t mark;  /* out.appended at the first of them */
    uint64_t bytes; /* what conns have pending, or more: it counts what other receivers got too */
    size_t deliveries, units; /* of this turn */
    Timer pause;
} Crowd;

typedef struct SharedThread SharedThread;

typedef struct TurnCost {
    uint64_t took_ns;
    bool is_heavy; /* Other workers should not wait behind such a turn. */
} TurnCost;

struct WorkerLoop {
    Worker *worker;
    Thread *thread;       /* NULL for the main worker */
    SharedThread *shared; /* It is NULL for the main worker, and for a lone one. */
    bool is_sharing;      /* That thread runs it now. */
    bool has_blocked;     /* This turn has called worker_will_block. */
    List fibers;          /* These are under way. */
    Poller poller;
    int event_at, event_count; /* events not yet handled are left for the next turn */
    bool is_quitting;
    bool is_restless; /* something ran after the hooks: the next turn must not wait */

    Mailbox *box;
    Watch wake;
    Mail quit_mail;
    _Atomic(unsigned) ignored_reasons; /* WakeReason; other workers read it */
    bool has_kept_mail, is_fence_due;
    uint64_t mailings;
    uint64_t longest_ns; /* of the turns since somebody asked */
    MailBatch *batches;  /* [count + 1], by destination */
    unsigned *dirty;     /* destinations that get mail in this turn, and are yet to be woken */
    unsigned dirty_count;

    TimerHeap timers;
    List ready, soon, hooks;
    List deferred; /* deferred.h */
    Link deferred_end;
    List chores; /* chore.h */
    Task chore_task;

    List readable; /* connections that may have more input */
    List yielded;  /* connections that wait for a new budget */
    List opening;  /* connections whose handshake can go on */
    List flush;    /* connections with output to write this turn */
    List blocked;  /* connections whose socket takes no more */
    List closing;  /* connections whose on_closed is due */

    List large_admitted, large_waiting; /* of LargeInput */
    Timer large_timer;
    /* While none is admitted, this is when the first one began to wait. Otherwise it is 0. */
    AtomicCount large_wait_began_ns;

    char *lent;           /* read buffer: head room, then LIMIT_READ_BYTES_PER_TURN */
    size_t read_bytes;    /* how much of it is read at once: less when fan-out is high */
    size_t input_bytes;   /* read in this phase of the turn */
    uint64_t output_mark; /* out.appended at the start of this phase */
    size_t spent;         /* of WORKER_BUDGET, in this phase of the turn */
    bool is_hold_due;     /* with must_yield: see worker_hold_input */
    bool is_holding;      /* the connections that have yielded wait for worker_release_input */
    struct Conn *acting;  /* whose on_data runs, or NULL */
    Shared *shared_input; /* has adopted its kept input (conn_share_input), or NULL */
    Crowd crowd;
    OutPool out;
    SendRing *ring;   /* NULL until many sockets are written to at once */
    bool is_ringless; /* there is none to be had */
    Lingering lingering;

    struct epoll_event events[LOOP_EVENTS_PER_TURN];
};

bool workers_are_running(void);
/* This is when it needs a turn without mail or input: 0 for now, UINT64_MAX for never. */
uint64_t loop_due_ns(const WorkerLoop *loop);
/* These are the two halves of a turn. The second returns how long it has taken. */
void loop_fetch_events(WorkerLoop *loop, bool may_wait);
uint64_t loop_act(WorkerLoop *loop);
/* This is loop_act, with the load of the calling thread. */
TurnCost loop_act_measured(WorkerLoop *loop, ThreadLoad *load);
/* Runs what is in the mailbox; true when there was any. */
bool loop_take_mail(WorkerLoop *loop);
/* Posts what worker_post has gathered. */
void loop_post_mail(WorkerLoop *loop);
/* Forgets events already fetched for a watch that is about to go. */
void loop_forget_events(WorkerLoop *loop, const Watch *watch);
void loop_free_lent(WorkerLoop *loop);
void chores_init(WorkerLoop *loop);
void conn_shares_init(WorkerLoop *loop);
/* Once in each turn. */
void deferred_run(WorkerLoop *loop);
void crowd_init(Crowd *crowd);
/* True: the next turn writes to some of it. */
bool crowd_is_due(const Crowd *crowd);
/* Once in each turn: moves the connections that it writes to behind those of due. */
void crowd_take_share(WorkerLoop *loop, List *due);
/* Any thread: makes it run a turn. */
void loop_nudge(WorkerLoop *loop);

/* It may change its thread, if it is between two turns. */
static inline bool loop_may_move(const WorkerLoop *loop) {
    return list_is_empty(&loop->fibers);
}

/* It is NULL unless the caller runs on a started worker. */
WorkerLoop *loop_current(void);
/* The worker has had its last turn, and is still on the thread of that turn. */
void loop_interrupt_fibers(WorkerLoop *loop);

static inline void loop_move_list(List *to, List *from) {
    list_init(to);
    if (list_is_empty(from))
        return;
    *to = *from;
    to->next->prev = to->prev->next = to;
    list_init(from);
}

/* True when the rest of the input waits for the next turn. */
static inline bool loop_is_input_spent(const WorkerLoop *loop) {
    return loop->input_bytes >= LOOP_INPUT_BYTES_PER_TURN || loop->spent >= WORKER_BUDGET ||
           loop->out.appended - loop->output_mark >= LOOP_OUTPUT_BYTES_PER_TURN;
}
