/* Logs a consumer's deliveries and acks: collects them in deltas, proposes these to the journal,
 * and applies the entries. */
#include "base/log.h"
#include "stream/call/change_log.h"
#include "stream/config/audit.h"
#include "stream/consumer/consumer.h"
#include "stream/consumer/counted_reply.h"
#include "stream/consumer/hosting_private.h"
#include "stream/consumer/unsent.h"

/* These take as long as so many more usual entries (journal_count_work). */
enum { PUT_WORK = 15, DELETE_WORK = 3 };

static void on_end_of_turn(Task *task) {
    Consumer *consumer = CONTAINER_OF(task, Delta, soon)->consumer;
    if (!consumer_is_over(consumer))
        consumer_log_flush(consumer);
}

static void on_no_ack(Timer *timer) {
    Delta *delta = CONTAINER_OF(timer, Delta, late);
    delta->has_fast_acks = false;
    on_end_of_turn(&delta->soon);
}

Delta *consumer_need_delta(Consumer *consumer) {
    if (consumer->delta == NULL) {
        consumer->delta = mem_zalloc(sizeof *consumer->delta);
        consumer->delta->consumer = consumer;
        consumer->delta->consumed_sseq = consumer->delivered.sseq;
        task_init(&consumer->delta->soon, on_end_of_turn);
        timer_init(&consumer->delta->late, on_no_ack);
    }
    return consumer->delta;
}

void consumer_delta_free(Consumer *consumer) {
    Delta *delta = consumer->delta;
    if (delta == NULL)
        return;
    task_cancel(&delta->soon);
    timer_cancel(consumer->home, &delta->late);
    buf_done(&delta->writer.ops);
    buf_done(&delta->replies);
    mem_free(delta);
    consumer->delta = NULL;
}

/* Messages that an ack-none consumer got count as consumed when the entry that says so is applied.
 */
static void consume_up_to(Consumer *consumer, uint64_t sseq) {
    Stream *stream = consumer_stream(consumer);
    Delta *delta = consumer->delta;
    if (delta == NULL || sseq <= delta->consumed_sseq)
        return;
    Filters filters = consumer_filters(consumer);
    uint64_t from = delta->consumed_sseq + 1;
    delta->consumed_sseq = sseq;
    if (stream->config->retention == RETENTION_LIMITS || !consumer_set_decides(consumer->set))
        return;
    for (uint64_t seq; (seq = stream_next(stream, &filters, from)) != 0 && seq <= sseq;
         from = seq + 1)
        stream_on_consumed(stream, consumer, seq);
}

static void retell_one(DeltaWriter *writer, const Consumer *consumer, uint64_t sseq, uint64_t dseq,
                       uint64_t deliveries) {
    delta_add(writer, &(DeltaOp){DELTA_DELIVERED, dseq, sseq, 0});
    if (deliveries > 1)
        delta_add(writer,
                  &(DeltaOp){DELTA_REDELIVERED, consumer->delivered.dseq, sseq, deliveries});
}

static void tell_all(DeltaWriter *writer, const Consumer *consumer) {
    Acks *acks = consumer->acks;
    int64_t wall_ns = stream_delay_clock(consumer_stream(consumer));
    const MaxDelivered *given_up = acks ? max_delivered_above(&acks->max_delivered, 0) : NULL;
    for (PendingEntry *entry = acks ? pending_above(&acks->pending, 0) : NULL; entry || given_up;) {
        if (entry && (!given_up || entry->sseq < given_up->sseq)) {
            retell_one(writer, consumer, entry->sseq, entry->dseq, entry->deliveries);
            if (entry->flags & PENDING_DELAYED)
                delta_add(writer, &(DeltaOp){DELTA_DELAY, entry->dseq, entry->sseq,
                                             consumer_delayed_until(consumer, entry, wall_ns)});
            entry = pending_above(&acks->pending, entry->sseq);
            continue;
        }
        retell_one(writer, consumer, given_up->sseq, given_up->dseq, 1);
        delta_add(writer, &(DeltaOp){DELTA_MAX_DELIVERED, 0, given_up->sseq, 0});
        given_up = max_delivered_next(&acks->max_delivered, given_up);
    }
}

/* Deliveries cannot be taken back when their entry is refused: what is awaited is told once more,
 * in order, before anything that builds on it, also before what was collected since. What the log
 * has already counts once. */
static void retell(Consumer *consumer) {
    DeltaWriter whole = {0}, *since = &consumer->delta->writer;
    DeltaOp op;
    consumer->is_untold = false;
    tell_all(&whole, consumer);
    if (!delta_is_empty(since)) {
        DeltaReader reader = delta_read(delta_finish(since));
        while (delta_next(&reader, &op))
            delta_add(&whole, &op);
    }
    delta_clear(since);
    buf_done(&since->ops);
    *since = whole;
}

/* With max_deliver, the message waits for the entry. */
static bool may_delivery_wait(const Consumer *consumer) {
    return consumer->delta->has_fast_acks && consumer_config(consumer)->max_deliver <= 0 &&
           !consumer->is_deleting && stream_may_delay_deliveries(consumer_stream(consumer));
}

void consumer_log_op(Consumer *consumer, DeltaKind kind, uint64_t dseq, uint64_t sseq,
                     uint64_t count) {
    if (consumer->is_gone || !consumer->is_started)
        return;
    if (!consumer->is_logged && (kind != DELTA_POSITION || consumer->delta == NULL))
        return;
    Delta *delta = consumer_need_delta(consumer);
    delta_add(&delta->writer, &(DeltaOp){kind, dseq, sseq, count});
    if (kind == DELTA_DELIVERED && (task_is_listed(&delta->soon) || may_delivery_wait(consumer)))
        return;
    worker_run_this_turn(consumer->home, &delta->soon);
}

void consumer_log_sent(Consumer *consumer) {
    Delta *delta = consumer->delta;
    if (delta == NULL || delta_is_empty(&delta->writer) || task_is_listed(&delta->soon) ||
        timer_is_set(&delta->late))
        return;
    if (may_delivery_wait(consumer))
        timer_set(consumer->home, &delta->late, consumer->home->now_ns + DELIVERY_WAIT_NS);
    else
        worker_run_this_turn(consumer->home, &delta->soon);
}

void consumer_log_reply(Consumer *consumer, Slice reply) {
    if (reply.len == 0 || consumer->delta == NULL)
        return;
    buf_append(&consumer->delta->replies, reply);
    buf_append_char(&consumer->delta->replies, 0);
}

static void end_reset(Consumer *consumer) {
    if (consumer_is_resetting(consumer))
        consumer->delta->resets--;
}

static void refuse_ops(Consumer *consumer, Slice payload) {
    DeltaReader reader = delta_read(payload);
    DeltaOp op;
    while (delta_next(&reader, &op)) {
        if (op.kind == DELTA_RESET)
            end_reset(consumer);
        else
            consumer_ack_refused(consumer, op.kind, op.sseq);
        consumer->is_untold |= op.kind == DELTA_DELIVERED || op.kind == DELTA_REDELIVERED ||
                               op.kind == DELTA_MAX_DELIVERED || op.kind == DELTA_POSITION;
    }
    /* No redelivery will tell a position, or a delivery that has yet to leave. */
    if (consumer->is_untold && (!consumer_tracks_acks(consumer) || !unsent_is_empty(consumer)))
        consumer_arm(consumer, consumer->home->now_ns + PROPOSE_AGAIN_NS);
}

void consumer_log_flush(Consumer *consumer) {
    Delta *delta = consumer->delta;
    if (delta == NULL || delta_is_empty(&delta->writer))
        return;
    task_cancel(&delta->soon);
    timer_cancel(consumer->home, &delta->late);
    if (!consumer->is_logged) {
        delta_clear(&delta->writer);
        consume_up_to(consumer, consumer->delivered.sseq);
        consumer_raise_marks(consumer);
        return;
    }
    if (__builtin_expect(consumer->is_untold, 0)) {
        if (!stream_log_works(consumer_stream(consumer))) { /* the same will happen again */
            refuse_ops(consumer, delta_finish(&delta->writer));
            delta_clear(&delta->writer);
            buf_clear(&delta->replies);
            return;
        }
        retell(consumer);
    }
    ConsumerProposal proposal = {
        .type = RECORD_CONSUMER_STATE,
        .name = consumer_name(consumer),
        .payload = delta_finish(&delta->writer),
        .ack_replies = buf_slice(&delta->replies),
    };
    stream_propose_consumer(consumer_stream(consumer), &proposal);
    delta_clear(&delta->writer);
    buf_clear(&delta->replies);
}

/* Watchers come and go, so only durable consumers are logged. */
static void log_deletion(const Consumer *consumer, const ApiCall *call, int64_t time_ns) {
    const Stream *stream = consumer_stream(consumer);

    if (call && consumer->is_durable && audit_is_on(stream->config))
        change_log_consumer_deletion(
            &(LoggedChange){account_name(stream->account), stream_name(stream), time_ns, call},
            consumer_name(consumer));
}

/* What only it needed goes too. Takes call, which may be NULL. */
static void remove_for_good(Consumer *consumer, ApiCall *call, int64_t time_ns) {
    uint64_t from = consumer_first_needed(consumer);
    log_deletion(consumer, call, time_ns);
    consumer_remove(consumer);
    Filters filters = consumer_filters(consumer); /* freed later */
    if (consumer_set_decides(consumer->set))
        stream_on_consumer_gone(consumer_stream(consumer), &filters, from);
    if (call && consumer_pulls_at_most(consumer) > 0)
        consumer_set_answer_later(consumer->set, call);
    else if (call)
        api_reply_success(call);
}

void consumer_propose_delete(Consumer *consumer, ApiCall *call) {
    consumer_log_flush(consumer);
    if (!consumer_changes_by_entry(consumer)) {
        remove_for_good(consumer, call, jetstream_now_ns(consumer_stream(consumer)->js));
        return;
    }
    consumer->is_deleting = true;
    ConsumerProposal proposal = {
        .type = RECORD_CONSUMER_DELETE, .name = consumer_name(consumer), .call = call};
    stream_propose_consumer(consumer_stream(consumer), &proposal);
}

static void take_reset(Consumer *consumer, uint64_t seq, bool consumes) {
    uint64_t from = consumer_first_needed(consumer);
    consumer_reset(consumer, seq);
    Filters filters = consumer_filters(consumer);
    if (consumes && from < seq && consumer_set_decides(consumer->set))
        stream_on_skipped(consumer_stream(consumer), &filters, from, seq);
}

static void answer_reset(Consumer *consumer, ApiCall *call) {
    (void)consumer_hurry_count(consumer);
    consumer_reply_when_counted(consumer, call, consumer_reply_reset);
}

void consumer_propose_reset(Consumer *consumer, uint64_t seq, bool consumes, ApiCall *call) {
    if (!consumer_tracks_acks(consumer) && !unsent_is_empty(consumer) &&
        !consumer_is_resetting(consumer))
        consumer_log_op(consumer, DELTA_POSITION, consumer->delivered.dseq,
                        consumer->delivered.sseq, 0);
    consumer_log_flush(consumer);
    if (!consumer->is_logged) {
        take_reset(consumer, seq, consumes);
        answer_reset(consumer, call);
        return;
    }
    DeltaWriter writer = {0};
    delta_add(&writer, &(DeltaOp){DELTA_RESET, 0, seq, consumes});
    consumer_need_delta(consumer)->resets++;
    ConsumerProposal proposal = {
        .type = RECORD_CONSUMER_STATE,
        .name = consumer_name(consumer),
        .payload = delta_finish(&writer),
        .call = call,
    };
    stream_propose_consumer(consumer_stream(consumer), &proposal);
    buf_done(&writer.ops);
}

static bool is_live(const Consumer *consumer, uint64_t sseq) {
    Slice subject;
    return stream_subject_of(consumer_stream(consumer), sseq, &subject) != ERR_NOT_FOUND;
}

/* The delivery is known already, from a checkpoint or since a purge passed it; the purge knew of
 * more deliveries than the log told. */
static void replay_known(Consumer *consumer, uint64_t sseq) {
    if (consumer_pending_count(consumer) == 0 &&
        (consumer->acks == NULL || consumer->acks->max_delivered.len == 0) &&
        !is_live(consumer, sseq))
        consumer->floor = consumer->delivered;
}

/* Or it is in progress: then the count is the same. */
static void replay_redelivered(Consumer *consumer, const DeltaOp *op, int64_t time_ns) {
    PendingEntry *entry = consumer->acks ? pending_find(&consumer->acks->pending, op->sseq) : NULL;
    if (entry == NULL) {
        replay_known(consumer, op->sseq);
        return;
    }
    if (op->count < entry->deliveries)
        return;
    consumer->acks->redelivered += entry->deliveries == 1 && op->count > 1;
    entry->deliveries = (uint32_t)(op->count < UINT32_MAX ? op->count : UINT32_MAX);
    pending_set_due(&consumer->acks->pending, entry, (uint64_t)time_ns);
}

static void replay_delay(Consumer *consumer, const DeltaOp *op) {
    PendingEntry *entry = consumer->acks ? pending_find(&consumer->acks->pending, op->sseq) : NULL;
    if (entry == NULL || op->count == 0)
        return;
    pending_set_due(&consumer->acks->pending, entry, op->count);
    entry->flags |= PENDING_DELAYED;
}

/* Its message may be gone by now, and an update before it in the log may have changed the filters.
 */
static void settle_replayed(Consumer *consumer, uint64_t sseq) {
    Filters filters = consumer_filters(consumer);
    Slice subject = {0};
    if (stream_subject_of(consumer_stream(consumer), sseq, &subject) == ERR_NOT_FOUND)
        consumer_drop_removed(consumer, sseq);
    else if (!filters_match(&filters, subject))
        consumer_doubt_filters(consumer);
}

void consumer_set_on_lost(ConsumerSet *set) {
    for (size_t i = 0; i < set->all.len; i++)
        set->all.at[i]->may_lack_deliveries = true;
}

/* A last_per_subject consumer passes over the older messages of each subject. */
static bool is_passed_over(const Consumer *consumer, uint64_t sseq) {
    Stream *stream = consumer_stream(consumer);
    Slice subject;
    return stream_subject_of(stream, sseq, &subject) != OK ||
           (sseq <= consumer->initial_upto &&
            stream_last(stream, &(Filters){&subject, 1}, consumer->initial_upto) != sseq);
}

/* The lost entry has told of the messages between the last known delivery and the next one. They
 * become pending, as nobody knows of their acks. */
static void replay_lost_deliveries(Consumer *consumer, const DeltaOp *next, int64_t time_ns) {
    Filters filters = consumer_filters(consumer);
    Pending *pending = &consumer_need_acks(consumer)->pending;
    uint64_t dseq = consumer->delivered.dseq, sseq = consumer->delivered.sseq;
    if (sseq < consumer->floor.sseq)
        sseq = consumer->floor.sseq;
    consumer->may_lack_deliveries = false;
    if (next->dseq == 1) /* none came before it: the lost entry may have been a reset */
        return;
    while ((sseq = stream_next(consumer_stream(consumer), &filters, sseq + 1)) &&
           sseq < next->sseq) {
        if (is_passed_over(consumer, sseq) || sseq <= pending_last_sseq(pending))
            continue;
        dseq += dseq + 1 < next->dseq;
        pending_add(pending, sseq, dseq, 1, (uint64_t)time_ns);
    }
}

/* Recovery: a delivery as the log tells it, which may be later than the removal of its message.
 * time_ns: of the entry. */
static void replay_delivery(Consumer *consumer, const DeltaOp *op, int64_t time_ns) {
    if (consumer->may_lack_deliveries && op->kind == DELTA_DELIVERED)
        replay_lost_deliveries(consumer, op, time_ns);
    consumer->delivered_at_ns = consumer->set->wall_ns;
    if (op->dseq > consumer->delivered.dseq)
        consumer->delivered.dseq = op->dseq;
    if (op->kind == DELTA_REDELIVERED) {
        replay_redelivered(consumer, op, time_ns);
        return;
    }
    if (op->sseq <= consumer->delivered.sseq) {
        replay_known(consumer, op->sseq);
        return;
    }
    consumer->delivered.sseq = op->sseq;
    if (op->kind != DELTA_DELIVERED ||
        op->sseq <= pending_last_sseq(&consumer_need_acks(consumer)->pending))
        return;
    pending_add(&consumer->acks->pending, op->sseq, op->dseq, 1, (uint64_t)time_ns);
    consumer_note_lagging(consumer);
    settle_replayed(consumer, op->sseq);
}

static void apply_op(Consumer *consumer, const DeltaOp *op, int64_t time_ns, bool is_recovery) {
    switch (op->kind) {
    case DELTA_DELIVERED:
    case DELTA_REDELIVERED:
        if (is_recovery)
            replay_delivery(consumer, op, time_ns);
        else
            unsent_on_commit(consumer, op->dseq);
        break;
    case DELTA_POSITION:
        if (is_recovery)
            replay_delivery(consumer, op, time_ns);
        else
            unsent_on_commit(consumer, op->dseq);
        consume_up_to(consumer, op->sseq);
        break;
    case DELTA_ACK:
        consumer_apply_ack(consumer, op->dseq, op->sseq);
        break;
    case DELTA_ACK_ALL:
        consumer_apply_ack_all(consumer, op->dseq, op->sseq);
        break;
    case DELTA_MAX_DELIVERED:
        if (is_recovery)
            consumer_apply_max_delivered(consumer, op->sseq);
        break;
    case DELTA_DELAY:
        if (is_recovery)
            replay_delay(consumer, op);
        break;
    case DELTA_RESET:
        if (!is_recovery) /* it has decided on no delivery since it proposed this */
            unsent_on_commit(consumer, UINT64_MAX);
        end_reset(consumer);
        if (op->sseq > 0)
            take_reset(consumer, op->sseq, op->count == 1);
        break;
    }
}

static void answer_acks(ConsumerSet *set, Slice replies) {
    Slice reply;
    while (replies.len && slice_cut(&replies, 0, &reply)) {
        Message message = {.subject = reply};
        if (reply.len)
            (void)bus_publish(set->stream->account, reply, &message, NULL);
    }
}

static void apply_state(ConsumerSet *set, const Record *record, ApiCall *call, bool is_recovery) {
    Consumer *consumer = consumer_set_find(set, record->subject);
    DeltaReader reader = delta_read(record->payload);
    DeltaOp op;
    if (consumer == NULL || !consumer->is_logged) {
        if (call)
            api_reply_error(call, api_error(JSConsumerNotFoundErr));
        return;
    }
    while (!consumer->is_gone && delta_next(&reader, &op))
        apply_op(consumer, &op, record->time_ns, is_recovery);
    consumer_raise_marks(consumer);
    if (reader.status != OK)
        LOG_ERR("invalid consumer entry is skipped",
                "account=%.*s stream=%.*s consumer=%.*s status=%s "
                "next=\"no message is lost; check the consumer's config and position\"",
                SLICE_ARG(account_name(set->stream->account)), SLICE_ARG(stream_name(set->stream)),
                SLICE_ARG(record->subject), status_text(reader.status));
    if (call)
        answer_reset(consumer, call);
    if (!is_recovery && !consumer->is_gone)
        consumer_pump(consumer);
}

static void apply_delete(ConsumerSet *set, const Record *record, ApiCall *call) {
    Consumer *consumer = consumer_set_find(set, record->subject);
    if (consumer)
        remove_for_good(consumer, call, record->time_ns);
    else if (call)
        api_reply_error(call, api_error(JSConsumerNotFoundErr));
    consumer_set_run_drafts(set);
}

static void save_before(ConsumerSet *set, const Record *record) {
    Consumer *consumer = consumer_set_find(set, record->subject);
    if (consumer)
        consumer_save_early(consumer);
}

void consumer_set_apply(ConsumerSet *set, const Record *record, ApiCall *call, Slice ack_replies,
                        bool is_recovery) {
    ASSERT_HOME(set);
    if (is_recovery) /* last_active outlives a leader, but not the restart of a single server */
        set->wall_ns = set->stream->is_replicated ? record->time_ns : 0;
    else
        consumer_set_note_time(set);
    if (set->saving)
        save_before(set, record);
    switch (record->type) {
    case RECORD_CONSUMER_PUT:
        consumer_set_apply_put(set, record, call, is_recovery);
        journal_count_work(set->stream->js->journal, PUT_WORK);
        break;
    case RECORD_CONSUMER_DELETE:
        apply_delete(set, record, call);
        journal_count_work(set->stream->js->journal, DELETE_WORK);
        break;
    case RECORD_CONSUMER_STATE:
        apply_state(set, record, call, is_recovery);
        if (!is_recovery)
            answer_acks(set, ack_replies);
        break;
    case RECORD_CONSUMER_RESTORE:
        consumer_set_apply_restore(set, record, is_recovery);
        break;
    default:
        ASSERT(record->type == RECORD_CONSUMER_STATE);
    }
    if (set->local)
        hosting_on_entry(set, record->subject);
}

static ApiError refusal(Status why) {
    if (why == ERR_FULL)
        return api_error(JSStorageResourcesExceededErr);
    ApiError error = api_error(JSInsufficientResourcesErr);
    error.is_unsure = why == ERR_UNSURE;
    return error;
}

void consumer_set_refused(ConsumerSet *set, const Record *record, ApiCall *call, Status why) {
    ASSERT_HOME(set);
    if (why == ERR_LEAD_LOST) { /* the set that served goes with the lead */
        if (call)
            api_on_lead_lost(call, record);
        return;
    }
    Consumer *consumer = consumer_set_find(set, record->subject);
    if (record->type == RECORD_CONSUMER_STATE && consumer)
        refuse_ops(consumer, record->payload);
    else if (record->type == RECORD_CONSUMER_DELETE && consumer)
        consumer->is_deleting = false;
    else if (record->type == RECORD_CONSUMER_RESTORE && consumer)
        consumer->is_state_refused = true;
    if (call && why == ERR_CLOSED)
        api_on_stream_gone(call);
    else if (call)
        api_reply_error(call, refusal(why));
    if (record->type == RECORD_CONSUMER_PUT)
        consumer_set_end_put(set, record);
    if (why != ERR_CLOSED)
        consumer_set_run_drafts(set);
}
