/* When the replicas of a worker get ticks. The timer slows down when they are idle, as each wake-up
 * of an idle process costs more than its work.
 *
 * A start, or a server that comes back, gives work to all groups at once. So many elections would
 * outlast their time-outs and begin again. Hence replicas wait in a queue, without ticks, and each
 * tick wakes as many as there is room for. A message or an entry wakes a queued replica at once. */
#include "io/clock.h"
#include "journal/raft/replica_private.h"

#define TICK_NS ((uint64_t)REPLICA_TICK_MS * NS_PER_MS)
/* Only the catalog is awake, and it is at rest. */
#define RESTING_TICK_NS (2 * TICK_NS)
/* Nothing is awake. The tick finds new epochs that nobody announces, as of a member that joins. */
#define IDLE_TICK_NS ((uint64_t)NS_PER_S)

/* Each tick wakes at least this share of the window: groups that are stuck do not stop the queue.
 */
enum { WINDOW_SHARE_MIN = 20 };

/* --- the queue --- */

void replica_queue(Replica *replica) {
    if (replica->quiescence.is_queued)
        return;
    replica->quiescence.is_queued = true;
    list_remove(&replica->quiescence.awake);
    list_push_back(&replica->journal->ticks.queued, &replica->quiescence.awake);
}

/* Those that led before come first, so each server begins with other groups. The rest is shuffled:
 * two servers that stand for the same group at the same moment split the vote. */
static void queue_all(Journal *journal) {
    VEC(Replica *) others = {0};
    LIST_FOR_EACH(link, &journal->replicas) {
        Replica *replica = CONTAINER_OF(link, Replica, link);
        replica_schedule(replica);
        if (replica->group->id == 0 || replica_is_damaged(replica) || replica->snapshots.receiver)
            continue;
        if (replica->durable.vote == replica->id)
            replica_queue(replica);
        else
            vec_push(&others, replica);
    }
    while (others.len) {
        size_t i = rand_below(&journal->home->rand, others.len);
        replica_queue(others.at[i]);
        vec_remove_unordered(&others, i);
    }
    vec_done(&others);
}

static void give_tick(Replica *replica) {
    replica->is_tick_due = true;
    replica_schedule(replica);
}

static bool waits_for_others(const Replica *replica) {
    return replica->is_leading ? replica->quiescence.awaited != 0 : !replica->leader;
}

static void wake_queued(JournalTicks *ticks, size_t waiting) {
    size_t least = 1 + ticks->window / WINDOW_SHARE_MIN;
    size_t room = waiting + least < ticks->window ? ticks->window - waiting : least;
    for (; room > 0 && !list_is_empty(&ticks->queued); room--) {
        Replica *replica = CONTAINER_OF(ticks->queued.next, Replica, quiescence.awake);
        if (!replica->quiescence.is_quiescent) /* it has waited since the start */
            replica->missed_ticks = ticks->count;
        replica_wake(replica);
        give_tick(replica);
    }
}

/* --- the timer --- */

static void on_timer(Timer *timer) {
    Journal *journal = CONTAINER_OF(timer, Journal, ticks.timer);
    JournalTicks *ticks = &journal->ticks;
    size_t awake = 0, waiting = 0;
    ticks->prevotes = 0;
    ticks->last_ns = clock_mono_ns();
    replicas_send_calls(journal);
    replicas_look_at_servers(journal);
    replicas_look_at_room(journal);
    LIST_FOR_EACH(link, &ticks->awake) {
        Replica *replica = CONTAINER_OF(link, Replica, quiescence.awake);
        give_tick(replica);
        awake++;
        waiting += waits_for_others(replica);
    }
    ticks->is_crowded = awake > ticks->window / 4;
    wake_queued(ticks, waiting);
    ticks->count++;
}

static uint64_t wanted_interval_ns(const JournalTicks *ticks) {
    if (!list_is_empty(&ticks->queued) || ticks->awake.next != ticks->awake.prev)
        return TICK_NS;
    if (list_is_empty(&ticks->awake))
        return IDLE_TICK_NS;
    const Replica *only = CONTAINER_OF(ticks->awake.next, Replica, quiescence.awake);
    return only->group->id == 0 && replica_is_at_rest(only) ? RESTING_TICK_NS : TICK_NS;
}

/* Slow ticks share their wake-ups with other timers. Fast ones begin at a random moment: servers
 * that tick in step would often stand for election together. */
static void set_timer(Journal *journal, uint64_t interval_ns) {
    JournalTicks *ticks = &journal->ticks;
    uint64_t due_ns = ticks->last_ns + TICK_NS, now_ns = journal->home->now_ns;
    if (interval_ns != TICK_NS)
        due_ns = clock_next_multiple_ns(now_ns > due_ns ? now_ns : due_ns, interval_ns);
    else if (ticks->interval_ns != TICK_NS)
        due_ns = (now_ns > due_ns ? now_ns : due_ns) + rand_below(&journal->home->rand, TICK_NS);
    ticks->interval_ns = interval_ns;
    timer_set(journal->home, &ticks->timer, due_ns);
}

static bool ticks_fast(const JournalTicks *ticks) {
    return timer_is_set(&ticks->timer) && ticks->interval_ns == TICK_NS;
}

void replicas_plan_tick(Journal *journal) {
    JournalTicks *ticks = &journal->ticks;
    if (ticks_fast(ticks))
        return;
    if (ticks->interval_ns == 0) {
        timer_init(&ticks->timer, on_timer);
        queue_all(journal);
    }
    uint64_t interval_ns = wanted_interval_ns(ticks);
    if (!timer_is_set(&ticks->timer) || interval_ns < ticks->interval_ns)
        set_timer(journal, interval_ns);
}

void journal_tick_soon(Journal *journal) {
    if (journal->ticks.interval_ns != 0 && !ticks_fast(&journal->ticks))
        set_timer(journal, TICK_NS);
}

void replicas_stop_ticks(Journal *journal) {
    timer_cancel(journal->home, &journal->ticks.timer);
    vec_done(&journal->ticks.servers);
    vec_done(&journal->ticks.calls);
}
