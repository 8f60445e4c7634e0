/* A consumer's timer: pauses, heartbeats, redeliveries, and the deletion of an inactive
 * consumer. */
#include "base/hash.h"
#include "io/clock.h"
#include "stream/consumer/consumer.h"
#include "stream/consumer/priority.h"
#include "stream/consumer/pull.h"
#include "stream/consumer/push.h"
#include "stream/consumer/unsent.h"

void consumer_arm(Consumer *consumer, uint64_t due_ns) {
    if (due_ns == 0 || consumer->is_gone || !consumer->is_started)
        return;
    if (!timer_is_set(&consumer->timer) || due_ns < consumer->timer.due_ns)
        timer_set(consumer->home, &consumer->timer, due_ns);
}

void consumer_refresh_pause(Consumer *consumer) {
    const ConsumerConfig *config = consumer_config(consumer);
    int64_t now_ns = jetstream_now_ns(consumer_stream(consumer)->js);
    if (consumer->is_paused)
        consumer_restart_progress(consumer);
    consumer->is_paused = config->has_pause_until && config->pause_until_ns > now_ns;
    if (consumer->is_paused)
        consumer_arm(consumer,
                     consumer->home->now_ns + (uint64_t)(config->pause_until_ns - now_ns));
}

/* Pull consumers and push consumers that never had a subscriber get up to a second more. */
static uint64_t inactive_due(const Consumer *consumer) {
    int64_t threshold_ns = consumer_config(consumer)->inactive_threshold_ns;
    if (consumer->inactive_ns == 0 || threshold_ns <= 0 ||
        consumer->inactive_ns > INT64_MAX / 2) /* behind an ack wait that means "for ever" */
        return 0;
    uint64_t jitter_ns = consumer->pull ? hash_u64((uint64_t)consumer->created_ns) % NS_PER_S : 0;
    return consumer->inactive_ns + (uint64_t)threshold_ns + jitter_ns;
}

void consumer_set_active(Consumer *consumer, bool is_active) {
    consumer->inactive_ns = is_active ? 0 : consumer->home->now_ns;
    consumer_arm(consumer, inactive_due(consumer));
}

static void sooner(uint64_t *next_ns, uint64_t due_ns) {
    if (due_ns != 0 && (*next_ns == 0 || due_ns < *next_ns))
        *next_ns = due_ns;
}

static void tick_pause(Consumer *consumer) {
    if (!consumer->is_paused)
        return;
    consumer_refresh_pause(consumer);
    if (!consumer->is_paused)
        consumer_advise_pause(consumer);
}

static uint64_t tick_acks(Consumer *consumer, uint64_t now_ns) {
    Acks *acks = consumer->acks;
    int64_t max_deliver = consumer_config(consumer)->max_deliver;
    if (acks == NULL)
        return 0;
    PendingEntry *entry;
    for (uint64_t at = 0; (entry = pending_next_due(&acks->pending, now_ns, &at)) != NULL;) {
        consumer_note_work(consumer, now_ns);
        bool is_over = max_deliver > 0 && entry->deliveries >= max_deliver;
        if (entry->flags & PENDING_UNSENT) /* its wait begins when it leaves */
            pending_set_due(&acks->pending, entry, 0);
        else if (is_over && !(entry->flags & PENDING_ACKING))
            consumer_give_up(consumer, entry);
        else
            consumer_queue(consumer, entry);
    }
    return pending_due(&acks->pending);
}

/* An ack-none consumer lets its messages go only by the entry of its position, and deliveries may
 * wait for theirs. A redelivery with the count 0 tells only the consumer sequence. A position
 * behind a reset would undo that. */
static uint64_t tick_position(Consumer *consumer, uint64_t now_ns) {
    if (!consumer->is_untold || (consumer_tracks_acks(consumer) && unsent_is_empty(consumer)))
        return 0;
    if (consumer_is_resetting(consumer))
        return now_ns + PROPOSE_AGAIN_NS;
    consumer_log_op(consumer, consumer_tracks_acks(consumer) ? DELTA_REDELIVERED : DELTA_POSITION,
                    consumer->delivered.dseq, consumer->delivered.sseq, 0);
    return 0;
}

void consumer_note_work(Consumer *consumer, uint64_t until_ns) {
    if (consumer->pull && consumer->inactive_ns && consumer->inactive_ns < until_ns)
        consumer->inactive_ns = until_ns;
}

/* Somebody waits for messages of a pull consumer, or works on one within its ack wait. */
static bool is_in_use(Consumer *consumer) {
    return consumer->pull &&
           (consumer_pending_count(consumer) > (consumer->acks ? consumer->acks->queued : 0) ||
            pull_count(consumer) > 0);
}

/* True when the consumer ended. It stays while its stream is not served: no client can use it. */
static bool tick_inactive(Consumer *consumer, uint64_t now_ns, uint64_t *next_ns) {
    uint64_t due_ns = inactive_due(consumer);
    if (due_ns != 0 && due_ns <= now_ns &&
        (is_in_use(consumer) || consumer->owes_reply || consumer_stream(consumer)->is_unserved)) {
        consumer->inactive_ns = now_ns;
        due_ns = inactive_due(consumer);
    }
    if (due_ns == 0 || due_ns > now_ns) {
        sooner(next_ns, due_ns);
        return false;
    }
    if (!consumer->is_deleting)
        consumer_propose_delete(consumer, NULL);
    sooner(next_ns, now_ns + PROPOSE_AGAIN_NS);
    return consumer->is_gone;
}

void consumer_on_timer(Timer *timer) {
    Consumer *consumer = CONTAINER_OF(timer, Consumer, timer);
    uint64_t now_ns = consumer->home->now_ns, next_ns = 0;
    if (consumer_is_over(consumer))
        return;
    consumer_set_note_time(consumer->set);
    consumer->is_pumping = true; /* what it sends must not come back to it before the end */
    uint64_t acks_due_ns = tick_acks(consumer, now_ns);
    if (!tick_inactive(consumer, now_ns, &next_ns)) {
        tick_pause(consumer);
        sooner(&next_ns, acks_due_ns);
        sooner(&next_ns, tick_position(consumer, now_ns));
        sooner(&next_ns, consumer->push && !consumer->owes_reply ? push_tick(consumer, now_ns) : 0);
        sooner(&next_ns, priority_tick(consumer, now_ns));
    }
    consumer->is_pumping = false;
    if (consumer->is_gone)
        return;
    consumer_arm(consumer, next_ns);
    consumer_pump(consumer);
    if (consumer->pacing)
        consumer_arm(consumer, consumer->pacing->due_ns);
}
