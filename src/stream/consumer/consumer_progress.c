#include "stream/consumer/consumer_progress.h"

#include "base/arith.h"
#include "io/clock.h"
#include "stream/config/stuck_after.h"
#include "stream/consumer/consumer.h"
#include "stream/consumer/pull.h"
#include "stream/consumer/push.h"

/* This outlasts the default ack wait, and the restart of a worker. */
#define STUCK_AFTER_DEFAULT_NS ((uint64_t)45 * NS_PER_S)
/* Delays no longer excuse a message that has had so many deliveries and holds others back. */
enum { DELAYED_DELIVERIES_MAX = 10 };

void consumer_restart_progress(Consumer *consumer) {
    const uint64_t now_ns = clock_mono_ns(); /* home may have that of before the recovery */

    consumer->progress_ns = consumer->ready_ns = now_ns;
    if (consumer->acks)
        consumer->acks->given_up_ns = now_ns;
}

/* One reason for which a consumer may wait. */
typedef struct Reason {
    ProgressState state; /* PROGRESS_IDLE: it does not apply */
    uint64_t since_ns;
    uint64_t patience_ns; /* UINT64_MAX: it never makes the consumer stuck */
} Reason;

typedef struct Judge {
    Consumer *consumer;
    uint64_t now_ns, patience_ns;
    bool has_limit;
    const PendingEntry *oldest; /* NULL: nothing awaits an ack */
    const MaxDelivered *given_up;
} Judge;

static bool is_judged(const Consumer *consumer) {
    if (!consumer->is_durable || !consumer->is_started || consumer->stub ||
        consumer_is_over(consumer))
        return false;
    const ConsumerConfig *config = consumer_config(consumer);
    const Stream *stream = consumer_stream(consumer);
    return !config->direct && !config->sourcing && !stream->is_unserved &&
           !slice_starts_with(stream_name(stream), LIT("$MQTT_"));
}

/* A value that an earlier release has stored may be invalid, and then counts as absent. */
static int64_t limit_of(const Consumer *consumer) {
    const ConsumerConfig *own = consumer_config(consumer);
    const StreamConfig *stream = consumer_stream(consumer)->config;
    const int64_t own_ns = stuck_after_ns(own->metadata, own->metadata_count);

    return own_ns > 0 ? own_ns : stuck_after_ns(stream->metadata, stream->metadata_count);
}

static uint64_t count_held_back(const Consumer *consumer) {
    return consumer_is_at_ack_limit(consumer) ? consumer->num_pending : 0;
}

static bool is_with_worker(const PendingEntry *entry) {
    return entry->due_ns && !(entry->flags & (PENDING_QUEUED | PENDING_DELAYED | PENDING_UNSENT));
}

/* The entry is with a worker. */
static uint64_t delivery_time(const Consumer *consumer, const PendingEntry *entry) {
    return minus_or_zero(entry->due_ns, (uint64_t)consumer_ack_wait(consumer, entry->deliveries));
}

static bool is_asked(const Consumer *consumer) {
    return consumer->push ? push_is_active(consumer) : consumer->pull->count > 0;
}

/* A worker that is busy with what it has fetched asks for nothing, so it gets its ack wait too. */
static Reason judge_ready(const Judge *judge) {
    const Consumer *consumer = judge->consumer;
    const uint64_t paced_ns = consumer->pacing ? consumer->pacing->due_ns : 0;
    const uint64_t since_ns = most(consumer->ready_ns, consumer->progress_ns);

    if (!consumer_has_ready(consumer))
        return (Reason){PROGRESS_IDLE};
    if (paced_ns > judge->now_ns)
        return (Reason){PROGRESS_DELAYED, since_ns, UINT64_MAX};
    const bool may_be_busy = !judge->has_limit && consumer->acks &&
                             consumer->acks->pending.count > consumer->acks->queued;
    return (Reason){
        is_asked(consumer) ? PROGRESS_DELIVERING : PROGRESS_NO_WORKER, most(since_ns, paced_ns),
        judge->patience_ns + (may_be_busy ? (uint64_t)consumer_ack_wait(consumer, 1) : 0)};
}

static Reason judge_oldest(const Judge *judge) {
    const Consumer *consumer = judge->consumer;
    const PendingEntry *entry = judge->oldest;
    const Reason failing = {PROGRESS_FAILING, consumer->progress_ns, judge->patience_ns};

    if (!entry)
        return (Reason){PROGRESS_IDLE};
    if (entry->flags & PENDING_ACKING)
        return (Reason){PROGRESS_UNACKNOWLEDGED, judge->now_ns, UINT64_MAX};
    if (entry->deliveries >= DELAYED_DELIVERIES_MAX && count_held_back(consumer))
        return failing;
    const bool has_delay =
        entry->flags & PENDING_DELAYED || consumer_config(consumer)->backoff_count;
    if (!has_delay && entry->deliveries > 1 && !(entry->flags & PENDING_AFTER_DELAY))
        return failing;
    if (entry->flags & PENDING_QUEUED) /* judge_ready tells what it waits for */
        return (Reason){PROGRESS_IDLE};
    if (has_delay)
        return (Reason){PROGRESS_DELAYED, consumer->progress_ns, UINT64_MAX};
    const uint64_t sent_ns = is_with_worker(entry) ? delivery_time(consumer, entry) : judge->now_ns;
    return (Reason){PROGRESS_UNACKNOWLEDGED, most(consumer->progress_ns, sent_ns),
                    judge->has_limit ? judge->patience_ns : UINT64_MAX};
}

/* A stream that removes what is acknowledged keeps such messages as work that is not done. */
static bool keeps_only_work(const Consumer *consumer) {
    return consumer_stream(consumer)->config->retention != RETENTION_LIMITS;
}

/* In any other stream they count only until the ack floor has passed them. */
static const MaxDelivered *first_given_up(const Consumer *consumer) {
    return consumer->acks
               ? max_delivered_above(&consumer->acks->max_delivered,
                                     keeps_only_work(consumer) ? 0 : consumer->floor.sseq)
               : NULL;
}

static Reason judge_given_up(const Judge *judge) {
    const Consumer *consumer = judge->consumer;

    if (!judge->given_up)
        return (Reason){PROGRESS_IDLE};
    const uint64_t acked_ns = keeps_only_work(consumer) ? 0 : consumer->progress_ns;
    return (Reason){PROGRESS_GAVE_UP, most(consumer->acks->given_up_ns, acked_ns),
                    judge->patience_ns};
}

static bool is_overdue(const Judge *judge, const Reason *reason) {
    return reason->state != PROGRESS_IDLE &&
           minus_or_zero(judge->now_ns, reason->since_ns) >= reason->patience_ns;
}

/* The reasons that stop more messages come first. But while all is within its time, the oldest
 * message says more than a worker's absence between two pulls. */
static Reason choose_reason(const Judge *judge) {
    const Reason ready = judge_ready(judge), oldest = judge_oldest(judge),
                 given_up = judge_given_up(judge);

    if (is_overdue(judge, &ready))
        return ready;
    if (is_overdue(judge, &oldest))
        return oldest;
    if (is_overdue(judge, &given_up))
        return given_up;
    if (oldest.state != PROGRESS_IDLE)
        return oldest;
    return ready.state != PROGRESS_IDLE ? ready : given_up;
}

/* With ack policy all, an ack counts only if its consumer sequence is above the floor. */
static AwaitedMessage describe_oldest(const Judge *judge) {
    const PendingEntry *entry = judge->oldest;

    return (AwaitedMessage){
        .seq = entry->sseq,
        .ack_dseq = most(entry->dseq, judge->consumer->floor.dseq + 1),
        .deliveries = entry->deliveries,
        .is_with_worker = is_with_worker(entry),
        .age_ns = minus_or_zero(judge->now_ns, delivery_time(judge->consumer, entry))};
}

static void describe_wait(const Judge *judge, ConsumerProgress *progress) {
    Consumer *consumer = judge->consumer;
    const Reason reason = choose_reason(judge);

    if (reason.state == PROGRESS_IDLE)
        return;
    progress->state = reason.state;
    progress->waited_ns = minus_or_zero(judge->now_ns, reason.since_ns);
    progress->is_stuck = is_overdue(judge, &reason);
    progress->ready = consumer->num_pending + (consumer->acks ? consumer->acks->queued : 0);
    progress->held_back = count_held_back(consumer);
    if (reason.state == PROGRESS_GAVE_UP) {
        progress->message.seq = judge->given_up->sseq;
        progress->retry_seq =
            least_nonzero(judge->given_up->sseq, judge->oldest ? judge->oldest->sseq : 0);
    } else if (judge->oldest) {
        progress->message = describe_oldest(judge);
    }
    if (progress->is_stuck && consumer->pull)
        (void)pull_count(consumer); /* it drops the pulls of clients that have gone */
    if (is_asked(consumer))
        return;
    if (reason.state == PROGRESS_DELIVERING)
        progress->state = PROGRESS_NO_WORKER;
    progress->is_unasked = reason.state == PROGRESS_FAILING ||
                           (reason.state == PROGRESS_UNACKNOWLEDGED && progress->is_stuck);
}

bool consumer_progress(Consumer *consumer, ConsumerProgress *out_progress) {
    ASSERT_HOME(consumer);
    if (!is_judged(consumer) || consumer->is_counting)
        return false;
    const int64_t limit_ns = limit_of(consumer);
    const Acks *acks = consumer->acks;
    const Judge judge = {.consumer = consumer,
                         .now_ns = consumer->home->now_ns,
                         .patience_ns = positive_or(limit_ns, STUCK_AFTER_DEFAULT_NS),
                         .has_limit = limit_ns > 0,
                         .oldest = acks ? pending_above(&acks->pending, 0) : NULL,
                         .given_up = first_given_up(consumer)};

    *out_progress = (ConsumerProgress){
        .stream = consumer_stream(consumer),
        .name = consumer_name(consumer),
        .ack_prefix = consumer_ack_prefix(consumer),
        .state = consumer->is_paused ? PROGRESS_PAUSED : PROGRESS_IDLE,
        .has_limit = judge.has_limit,
        .given_up = acks ? acks->max_delivered.len : 0,
        .delivers_all = consumer_config(consumer)->deliver_policy == DELIVER_ALL};
    if (!consumer->is_paused)
        describe_wait(&judge, out_progress);
    return true;
}

size_t consumers_each_stuck(const Stream *stream,
                            void (*each)(void *cookie, const ConsumerProgress *progress),
                            void *cookie) {
    ConsumerSet *set = stream->serving;
    ConsumerProgress progress;

    set = set && set->local ? set->local : set;
    if (!set || !set->is_started)
        return 0;
    LIST_FOR_EACH(link, &set->behind) {
        if (consumer_progress(CONTAINER_OF(link, Consumer, behind), &progress) && progress.is_stuck)
            each(cookie, &progress);
    }
    return set->lagging_count;
}
