/* Redelivery deadlines of pending messages. They survive a restart. */
#include "base/hash.h"
#include "io/clock.h"
#include "stream/consumer/consumer.h"

/* So long clients have to come back and acknowledge what was due while the server was down, as with
 * nats-server; spread, so that not all consumers begin at once. */
enum { WAKE_MS_MIN = 500, WAKE_SPREAD_MS = 1000 };

/* Wall time of a delivery whose wait is over. */
enum { LONG_AGO_NS = 1 };

int64_t consumer_wait_of(const ConsumerConfig *config, uint32_t deliveries) {
    if (config->ack_policy == ACK_FLOW_CONTROL)
        return 0;
    if (config->backoff_count == 0)
        return config->ack_wait_ns;
    size_t nth = deliveries > 0 ? deliveries - 1 : 0;
    return config->backoff_ns[nth < config->backoff_count ? nth : config->backoff_count - 1];
}

int64_t consumer_ack_wait(const Consumer *consumer, uint32_t deliveries) {
    return consumer_wait_of(consumer_config(consumer), deliveries);
}

void consumer_begin_ack_wait(Consumer *consumer, PendingEntry *entry) {
    int64_t wait_ns = consumer_ack_wait(consumer, entry->deliveries);
    pending_set_due(&consumer->acks->pending, entry,
                    wait_ns > 0 ? consumer->home->now_ns + (uint64_t)wait_ns : 0);
    consumer_arm(consumer, entry->due_ns);
}

/* A deadline that a client chose by its NAK stays. */
void consumer_redate(Consumer *consumer, const ConsumerConfig *old, bool is_due) {
    Acks *acks = consumer->acks;
    uint64_t now_ns = consumer->is_started ? consumer->home->now_ns : LONG_AGO_NS;
    if (!consumer->is_started && !is_due) /* it has times of deliveries, whatever the waits are */
        return;
    for (PendingEntry *entry = acks ? pending_above(&acks->pending, 0) : NULL; entry;
         entry = pending_above(&acks->pending, entry->sseq)) {
        uint64_t before_ns = (uint64_t)consumer_wait_of(old, entry->deliveries);
        uint64_t after_ns = (uint64_t)consumer_ack_wait(consumer, entry->deliveries);
        if (entry->due_ns == 0)
            continue;
        if (is_due)
            pending_set_due(&acks->pending, entry, now_ns);
        else if (before_ns != after_ns && !(entry->flags & PENDING_DELAYED))
            pending_set_due(&acks->pending, entry, entry->due_ns - before_ns + after_ns);
    }
    if (acks)
        consumer_arm(consumer, pending_due(&acks->pending));
}

int64_t consumer_delivered_at(const Consumer *consumer, const PendingEntry *entry,
                              int64_t wall_ns) {
    uint64_t left_ns = entry->due_ns ? entry->due_ns - consumer->home->now_ns : 0; /* 0: queued */
    uint64_t wait_ns = (uint64_t)consumer_ack_wait(consumer, entry->deliveries);
    if (!consumer->is_started)
        return (int64_t)entry->due_ns;
    int64_t time_ns = (int64_t)((uint64_t)wall_ns + left_ns - wait_ns);
    return time_ns > 0 ? time_ns : 1;
}

uint64_t consumer_delayed_until(const Consumer *consumer, const PendingEntry *entry,
                                int64_t wall_ns) {
    ASSERT(entry->flags & PENDING_DELAYED);
    if (entry->due_ns == 0)
        return 1; /* the delay is over; a checkpoint with 0 would not load */
    return consumer->is_started ? entry->due_ns + ((uint64_t)wall_ns - consumer->home->now_ns)
                                : entry->due_ns;
}

/* The stream's newest entry counts as now if its clock was ahead. */
static uint64_t left_of_delay(const Consumer *consumer, uint64_t due_ns, uint64_t wall_ns) {
    uint64_t applied_ns = (uint64_t)consumer_stream(consumer)->applied_ns;
    uint64_t now_ns = applied_ns > wall_ns ? applied_ns : wall_ns;
    return due_ns > now_ns ? due_ns - now_ns : 0;
}

void consumer_set_on_clock_back(ConsumerSet *set, int64_t from_ns, int64_t to_ns) {
    for (size_t i = 0; (!set->is_started || set->unstarted) && i < set->all.len; i++) {
        Consumer *consumer = set->all.at[i];
        Pending *pending =
            consumer->acks && !consumer->is_started ? &consumer->acks->pending : NULL;
        for (PendingEntry *entry = pending ? pending_above(pending, 0) : NULL; entry;
             entry = pending_above(pending, entry->sseq)) {
            if (!(entry->flags & PENDING_DELAYED) || entry->due_ns <= (uint64_t)to_ns)
                continue;
            uint64_t left_ns =
                entry->due_ns > (uint64_t)from_ns ? entry->due_ns - (uint64_t)from_ns : 0;
            consumer_will_change(consumer);
            pending_set_due(pending, entry, (uint64_t)to_ns + left_ns);
            entry->flags |= PENDING_DELAYED;
        }
    }
}

/* What is left of its wait; of one whose delivery has no known time, or lies ahead since the clock
 * was set back, all of it. */
static uint64_t left_of(const Consumer *consumer, const PendingEntry *entry, uint64_t wall_ns) {
    uint64_t wait_ns = (uint64_t)consumer_ack_wait(consumer, entry->deliveries);
    if (entry->flags & PENDING_DELAYED)
        return left_of_delay(consumer, entry->due_ns, wall_ns);
    if (entry->due_ns == 0 || entry->due_ns >= wall_ns)
        return wait_ns;
    return wall_ns - entry->due_ns < wait_ns ? wait_ns - (wall_ns - entry->due_ns) : 0;
}

uint64_t consumer_wake_ns(const Consumer *consumer) {
    uint64_t spread_ns = hash_u64((uint64_t)consumer->created_ns) % WAKE_SPREAD_MS * NS_PER_MS;
    uint64_t wake_ns = (uint64_t)WAKE_MS_MIN * NS_PER_MS + spread_ns;
    uint64_t wait_ns = (uint64_t)consumer_ack_wait(consumer, 1);
    return wait_ns < wake_ns ? wait_ns : wake_ns;
}

void consumer_wake_entry(Consumer *consumer, PendingEntry *entry, uint64_t now_ns,
                         int64_t wall_ns) {
    uint32_t delayed = entry->flags & PENDING_DELAYED;
    uint64_t left_ns = left_of(consumer, entry, (uint64_t)wall_ns);
    uint64_t wake_ns = consumer_wake_ns(consumer);
    bool has_deadline = delayed || consumer_ack_wait(consumer, entry->deliveries) > 0;
    left_ns = left_ns > wake_ns ? left_ns : wake_ns;
    pending_set_due(&consumer->acks->pending, entry, has_deadline ? now_ns + left_ns : 0);
    entry->flags |= delayed;
}
