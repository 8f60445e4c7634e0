/* The only sender of a consumer's messages. */
#include "base/limits.h"
#include "base/log.h"
#include "io/clock.h"
#include "io/deferred.h"
#include "stream/consumer/consumer.h"
#include "stream/consumer/consumer_memory.h"
#include "stream/consumer/hosting_private.h"
#include "stream/consumer/listing.h"
#include "stream/consumer/pacing.h"
#include "stream/consumer/priority.h"
#include "stream/consumer/pull.h"
#include "stream/consumer/push.h"
#include "stream/consumer/unsent.h"

typedef enum Sent {
    SENT_ONE,
    SENT_NOTHING, /* no request qualifies */
    SENT_NOT_YET, /* paced, or very many requests end first: the consumer pumps again */
} Sent;

/* The units are those of the turn's budget. */
enum {
    PUMP_UNITS = WORKER_BUDGET / 4096, /* also when there is nothing to send */
    MESSAGE_UNITS = WORKER_BUDGET / 4096,
    BYTES_PER_UNIT = 128,
};

static void pump(Consumer *consumer, bool may_defer);

static void run_pump(Task *task) {
    Consumer *consumer = CONTAINER_OF(task, Consumer, pump_task);
    if (consumer_is_over(consumer)) {
        worker_spend(consumer->home, PUMP_UNITS);
        return;
    }
    pump(consumer, true);
    /* Else the next removal would visit all that have only waited for their turn. */
    if (consumer_is_caught_up(consumer))
        consumer_leave_lagging(consumer);
}

static void need_task(Consumer *consumer) {
    if (consumer->pump_task.run == NULL)
        task_init(&consumer->pump_task, run_pump);
}

void consumer_pump_soon(Consumer *consumer) {
    if (consumer->is_gone)
        return;
    need_task(consumer);
    task_defer(consumer->home, &consumer->pump_task);
}

void consumer_pump_after_input(Consumer *consumer) {
    if (consumer->is_gone)
        return;
    need_task(consumer);
    worker_run_this_turn(consumer->home, &consumer->pump_task);
}

static void defer(Consumer *consumer) {
    consumer->is_deferred = true;
    consumer_pump_soon(consumer);
}

static bool is_searching(const Consumer *consumer) {
    return consumer->search && !search_is_done(consumer->search);
}

/* Whether anything may go out, leaving aside what there is to send. */
static bool may_send(Consumer *consumer) {
    if (!consumer->is_started || consumer->is_paused || consumer_is_resetting(consumer) ||
        consumer->is_fetching || consumer->is_gone || consumer->owes_reply ||
        is_searching(consumer))
        return false;
    if (consumer->pacing && consumer->pacing->due_ns > consumer->home->now_ns)
        return false;
    return (consumer->push ? push_may_send(consumer) : consumer->pull->count > 0) &&
           (!unsent_delays(consumer) || unsent_has_room(consumer));
}

/* A message awaits its ack, or was given up after the last one. */
static bool has_open_work(const Consumer *consumer) {
    const Acks *acks = consumer->acks;
    return acks && (acks->pending.count > 0 ||
                    (acks->max_delivered.len > 0 &&
                     max_delivered_above(&acks->max_delivered, consumer->floor.sseq)));
}

/* How often the message has left, or is about to. */
static uint32_t deliveries_of(const PendingEntry *entry) {
    return entry->deliveries - ((entry->flags & PENDING_TAKEN_BACK) != 0);
}

/* The state after the delivery, before the message is handed over. */
static void note_delivered(Consumer *consumer, const StoredMsg *msg, PendingEntry *entry) {
    consumer_will_change(consumer);
    const uint32_t unsent = unsent_delays(consumer) ? PENDING_UNSENT : 0;
    uint64_t dseq = ++consumer->delivered.dseq;
    consumer->delivered_at_ns = consumer->set->wall_ns;
    consumer->ready_ns = consumer->home->now_ns;
    if (entry) {
        Acks *acks = consumer->acks;
        if (entry->flags & PENDING_QUEUED)
            acks->queued--;
        if (!(entry->flags & PENDING_TAKEN_BACK) && ++entry->deliveries == 2)
            acks->redelivered++;
        if (entry->flags & PENDING_DELAYED)
            entry->flags |= PENDING_AFTER_DELAY;
        else if (!(entry->flags & PENDING_TAKEN_BACK))
            entry->flags &= ~(uint32_t)PENDING_AFTER_DELAY;
        entry->flags = (entry->flags & ~(uint32_t)(PENDING_QUEUED | PENDING_TAKEN_BACK)) | unsent;
        consumer_begin_ack_wait(consumer, entry);
        consumer_log_op(consumer, DELTA_REDELIVERED, dseq, msg->seq, entry->deliveries);
        return;
    }
    consumer->num_pending--;
    if (consumer->listing)
        listing_on_delivered(consumer, msg->seq);
    if (msg->seq > consumer->delivered.sseq)
        consumer->delivered.sseq = msg->seq;
    if (!consumer_tracks_acks(consumer)) {
        if (!unsent || consumer_limits_deliveries(consumer)) /* else when the message leaves */
            consumer_log_op(consumer, DELTA_POSITION, dseq, msg->seq, 0);
        return;
    }
    if (!has_open_work(consumer))
        consumer->progress_ns = consumer->home->now_ns;
    int64_t wait_ns = consumer_ack_wait(consumer, 1);
    uint64_t due_ns = wait_ns > 0 ? consumer->home->now_ns + (uint64_t)wait_ns : 0;
    pending_add(&consumer_need_acks(consumer)->pending, msg->seq, dseq, 1, due_ns)->flags |= unsent;
    consumer_arm(consumer, due_ns);
    consumer_log_op(consumer, DELTA_DELIVERED, dseq, msg->seq, 0);
}

/* entry: NULL for a new message. */
static Sent send_one(Consumer *consumer, const StoredMsg *msg, PendingEntry *entry,
                     size_t *out_bytes) {
    Delivery delivery;
    bool is_new = entry == NULL;
    delivery_prepare(&delivery, consumer, msg, is_new ? 1 : deliveries_of(entry) + 1,
                     consumer->listing ? listing_pending_behind(consumer, msg->seq)
                                       : consumer->num_pending - is_new);
    if (consumer->pacing && !pacing_allows(consumer, msg, delivery.bytes, is_new))
        return SENT_NOT_YET;

    PullRequest *request = NULL;
    Slice pin;
    bool has_pin = false;
    if (consumer->pull) {
        bool is_unfinished = false;
        request = pull_take(consumer, delivery.bytes, &is_unfinished);
        if (is_unfinished)
            defer(consumer);
        if (request == NULL)
            return is_unfinished ? SENT_NOT_YET : SENT_NOTHING;
        delivery.has_byte_limit = request->bytes_left != 0;
        has_pin = priority_on_serve(consumer, request, &pin);
    }
    pacing_sent(consumer, msg, delivery.bytes, is_new);
    const bool ends_listing = consumer->listing && delivery.num_pending == 0;
    note_delivered(consumer, msg, entry);
    *out_bytes += delivery.bytes;
    if (request) {
        delivery_send(&delivery, consumer, pull_request_inbox(request), has_pin ? &pin : NULL);
        pull_served(consumer, request, delivery.bytes);
    } else {
        Slice to = push_subject(consumer);
        if (consumer->push->touches)
            touch_feed_send(consumer->push->touches, msg->seq);
        delivery_send(&delivery, consumer, to, NULL);
        /* The former host may have died before it reported its first deliveries. */
        if (delivery.dseq == 1 && consumer->is_adopted)
            (void)hosting_skip_numbers(consumer);
        /* flow control counts the subject that it goes to, not the stored one */
        push_sent(consumer, delivery.bytes - msg->subject.len + to.len);
        if (ends_listing && listing_may_take_updates(consumer))
            push_await_answer(consumer);
    }
    return SENT_ONE;
}

enum {
    READ_AGAIN_MS = 1000,
    /* With so many left, the next one is read before its predecessor goes. */
    LOOK_AHEAD_LAST = 8,
};

/* ERR_AGAIN: the consumer pumps again when the disk or another replica has given the message. */
static Status read_or_fetch(Consumer *consumer, uint64_t seq, StoredMsg *out_msg) {
    Stream *stream = consumer_stream(consumer);
    Status status = stream_read(stream, seq, out_msg);
    if (status != ERR_AGAIN && (status != ERR_CORRUPT || !stream->may_be_repaired))
        return status;
    consumer->is_fetching = true;
    stream_fetch(stream, seq, &consumer->fetch);
    return ERR_AGAIN;
}

/* ERR_AGAIN: the consumer pumps again when it can read the message. */
static Status read_message(Consumer *consumer, uint64_t seq, StoredMsg *out_msg) {
    Status status = read_or_fetch(consumer, seq, out_msg);
    if (status == ERR_IO) { /* not damaged, as far as is known: a little later */
        consumer_arm(consumer, consumer->home->now_ns + (uint64_t)READ_AGAIN_MS * NS_PER_MS);
        return ERR_AGAIN;
    }
    if (status != OK && status != ERR_AGAIN && status != ERR_NOT_FOUND) {
        if (!consumer->was_corrupt)
            LOG_ERR("damaged message skipped",
                    "account=%.*s stream=%.*s consumer=%.*s seq=%llu status=%s "
                    "next=\"this consumer does not get the message; recover it from a backup\"",
                    SLICE_ARG(account_name(consumer_stream(consumer)->account)),
                    SLICE_ARG(stream_name(consumer_stream(consumer))),
                    SLICE_ARG(consumer_name(consumer)), (unsigned long long)seq,
                    status_text(status));
        consumer->was_corrupt = true;
        consumer_advise_damaged(consumer, seq);
    }
    return status;
}

void consumer_on_fetched(Wait *wait, WaitEnd end) {
    Consumer *consumer = CONTAINER_OF(wait, Consumer, fetch);
    if (end != WAIT_READY || consumer_is_over(consumer))
        return;
    consumer->is_fetching = false;
    consumer_pump(consumer);
}

/* The next message due for redelivery; gives up those delivered often enough. ERR_NOT_FOUND: none.
 */
static Status next_again(Consumer *consumer, StoredMsg *out_msg, PendingEntry **out_entry) {
    Acks *acks = consumer->acks;
    int64_t max_deliver = consumer_config(consumer)->max_deliver;
    while (acks && acks->queued > 0 && acks->queue.len > 0) {
        uint64_t sseq = seq_queue_first(&acks->queue);
        PendingEntry *entry = pending_find(&acks->pending, sseq);
        if (entry == NULL || !(entry->flags & PENDING_QUEUED)) {
            seq_queue_pop(&acks->queue);
            continue;
        }
        if (max_deliver > 0 && deliveries_of(entry) >= max_deliver) {
            seq_queue_pop(&acks->queue);
            consumer_give_up(consumer, entry);
            continue;
        }
        Status status = read_message(consumer, sseq, out_msg);
        if (status == OK)
            *out_entry = entry;
        if (status == OK || status == ERR_AGAIN)
            return status;
        seq_queue_pop(&acks->queue);
        consumer_drop_removed(consumer, sseq);
    }
    return ERR_NOT_FOUND;
}

static void end_initial(Consumer *consumer) {
    mem_free(consumer->initial->seqs);
    mem_free(consumer->initial);
    consumer->initial = NULL;
    consumer->is_initial = false;
}

static void on_searched(void *consumer) {
    consumer_pump(consumer);
}

/* stream_next. 0 also when it takes a search, after which the consumer pumps again. */
static uint64_t find_next(Consumer *consumer, const Filters *filters, uint64_t from) {
    Stream *stream = consumer_stream(consumer);
    uint64_t seq;
    if (stream_next_nearby(stream, filters, from, &seq))
        return seq;
    consumer_stop_search(consumer);
    consumer_keep_search(
        consumer,
        search_begin(stream, &(SearchWanted){SEARCH_NEXT, *filters, from}, on_searched, consumer));
    return is_searching(consumer) ? 0 : stream_next(stream, filters, from);
}

/* What the filters cover is asked once in a pump: nothing is stored meanwhile. */
static uint64_t next_by_filters(Consumer *consumer) {
    Stream *stream = consumer_stream(consumer);
    Filters filters = consumer_filters(consumer);
    if (!consumer->knows_all) {
        consumer->knows_all = true;
        consumer->sees_all = stream_covers_all(stream, &filters);
    }
    return consumer->sees_all ? stream_next_of_all(stream, consumer->next_seq)
                              : find_next(consumer, &filters, consumer->next_seq);
}

/* The next sequence never delivered; 0 when there is none. */
static uint64_t next_new_seq(Consumer *consumer) {
    Initial *initial = consumer->initial;
    if (initial && initial->at < initial->len)
        return initial->seqs[initial->at];
    if (initial)
        end_initial(consumer);
    if (consumer->num_pending == 0)
        return 0;
    uint64_t seq = next_by_filters(consumer);
    if (seq)
        consumer->next_seq = seq;
    else if (is_searching(consumer))
        return 0;
    if (consumer->listing)
        seq = listing_first(consumer, seq);
    if (seq == 0)
        consumer->num_pending = 0;
    return seq;
}

static void pass_new(Consumer *consumer, uint64_t seq) {
    if (consumer->initial)
        consumer->initial->at++;
    else if (consumer->next_seq <= seq) /* it is beyond a message that a listing has kept */
        consumer->next_seq = seq + 1;
}

static Status next_new(Consumer *consumer, StoredMsg *out_msg) {
    for (uint64_t seq; (seq = next_new_seq(consumer)) != 0;) {
        Status status = consumer->listing ? listing_read(consumer, seq, out_msg) : ERR_NOT_FOUND;
        if (status == ERR_NOT_FOUND)
            status = read_message(consumer, seq, out_msg);
        if (status == OK || status == ERR_AGAIN)
            return status;
        pass_new(consumer, seq); /* removed and damaged ones are no longer counted */
    }
    return is_searching(consumer) ? ERR_AGAIN : ERR_NOT_FOUND;
}

/* The next one, or one to be sent again (entry): stays where it was unless it is sent. */
static Sent send_next(Consumer *consumer, const StoredMsg *msg, PendingEntry *entry,
                      size_t *bytes) {
    uint64_t seq = msg->seq;
    if (entry)
        seq_queue_pop(&consumer->acks->queue);
    else
        pass_new(consumer, seq);
    Sent sent = send_one(consumer, msg, entry, bytes);
    if (sent == SENT_ONE)
        return sent;
    if (entry)
        seq_queue_push_front(&consumer->acks->queue, seq);
    else if (consumer->initial)
        consumer->initial->at--;
    else
        consumer->next_seq = seq;
    return sent;
}

static uint64_t seq_behind(Consumer *consumer, uint64_t seq) {
    const Initial *initial = consumer->initial;
    for (size_t i = initial ? initial->at : 0; initial && i < initial->len; i++)
        if (initial->seqs[i] > seq)
            return initial->seqs[i];
    Filters filters = consumer_filters(consumer);
    uint64_t from = seq + 1 > consumer->next_seq ? seq + 1 : consumer->next_seq;
    return find_next(consumer, &filters, from);
}

/* Clients take a message with nothing pending behind it for the end of what there was. So what lies
 * behind seq must not turn out to be damaged after all when that was sent. ERR_AGAIN: the next one
 * is being sought or fetched. */
static Status look_ahead(Consumer *consumer, uint64_t seq) {
    bool has_damage = consumer_stream(consumer)->state.damaged != 0;
    bool may_have_more = consumer_stream(consumer)->may_be_repaired;
    while ((consumer->num_pending > 1 || may_have_more) &&
           (has_damage || consumer->num_pending <= LOOK_AHEAD_LAST) &&
           (seq = seq_behind(consumer, seq)) != 0) {
        StoredMsg msg;
        Status status = read_or_fetch(consumer, seq, &msg);
        if (status == OK)
            stored_msg_done(&msg);
        if (status != ERR_CORRUPT && status != ERR_NOT_FOUND)
            return status;
    }
    return is_searching(consumer) ? ERR_AGAIN : OK;
}

/* One message, if it may be. Returns false when the pump must stop; *is_empty when that is for want
 * of messages or requests. */
static bool pump_one(Consumer *consumer, size_t *bytes, bool *is_empty) {
    StoredMsg msg;
    PendingEntry *entry = NULL;
    Status status = next_again(consumer, &msg, &entry);
    if (status == ERR_NOT_FOUND) {
        if (consumer->num_pending > 0 &&
            (consumer_is_at_ack_limit(consumer) || consumer_memory_stalls(consumer)))
            return false;
        status = next_new(consumer, &msg);
        if (status == OK && look_ahead(consumer, msg.seq) == ERR_AGAIN) {
            stored_msg_done(&msg);
            return false;
        }
    }
    if (status != OK) {
        *is_empty = status == ERR_NOT_FOUND;
        return false;
    }
    Sent sent = send_next(consumer, &msg, entry, bytes);
    stored_msg_done(&msg);
    if (sent != SENT_ONE)
        *is_empty = sent == SENT_NOTHING && !consumer->pull->is_draining;
    return sent == SENT_ONE;
}

static void pump(Consumer *consumer, bool may_defer) {
    ASSERT_HOME(consumer);
    if (consumer->is_pumping) { /* its own message came back to it */
        consumer_pump_soon(consumer);
        return;
    }
    size_t messages = 0, bytes = 0;
    bool is_empty = consumer->is_paused;
    consumer->is_pumping = true;
    consumer->is_deferred = false;
    consumer->knows_all = false;
    while (may_send(consumer)) {
        if (may_defer && worker_is_spent(consumer->home)) {
            defer(consumer);
            break;
        }
        if (messages == 0)
            consumer_set_note_time(consumer->set);
        if (messages >= LIMIT_PUMP_MESSAGES_PER_TURN || bytes >= LIMIT_PUMP_BYTES_PER_TURN) {
            consumer_pump_soon(consumer);
            break;
        }
        const size_t before = bytes;
        if (!pump_one(consumer, &bytes, &is_empty))
            break;
        worker_spend(consumer->home, MESSAGE_UNITS + (bytes - before) / BYTES_PER_UNIT);
        messages++;
    }
    worker_spend(consumer->home, PUMP_UNITS);
    if (is_empty && consumer->pull && consumer->is_started)
        pull_on_nothing(consumer);
    if (consumer->search && search_is_done(consumer->search))
        consumer_stop_search(consumer);
    consumer->is_pumping = false;
    consumer_note_lagging(consumer);
}

void consumer_pump(Consumer *consumer) {
    if (!worker_is_spent(consumer->home)) {
        pump(consumer, true);
        return;
    }
    defer(consumer); /* without asking whether it may send, as very many may be woken at once */
    consumer_note_lagging(consumer);
}

void consumer_pump_deferred(Consumer *consumer) {
    if (__builtin_expect(consumer->is_deferred, 0))
        pump(consumer, false);
}

/* Returns as consumer_offer. */
static bool try_to_send(Consumer *consumer, const StoredMsg *msg) {
    const Push *push = consumer->push;
    if (push && push->is_draining)
        return false;
    if (!may_send(consumer))
        return push && push->is_draining;
    size_t bytes = 0;
    consumer->is_pumping = true;
    const Sent sent = send_next(consumer, msg, NULL, &bytes);
    if (consumer->pull && sent != SENT_NOT_YET && !consumer->pull->is_draining)
        pull_on_nothing(consumer);
    consumer->is_pumping = false;
    return true;
}

bool consumer_offer(Consumer *consumer, const StoredMsg *msg, bool may_send_now) {
    /* num_pending leaves out damaged messages, and a repair may bring one before this one. */
    bool may_be_behind = consumer_stream(consumer)->may_be_repaired;
    bool is_only =
        consumer->num_pending == 1 && (consumer->acks == NULL || consumer->acks->queued == 0);
    bool is_next = is_only && consumer->initial == NULL && !may_be_behind;
    if (is_only)
        consumer->ready_ns = consumer->home->now_ns;
    if (msg->is_unread || may_be_behind) {
        if (is_next)
            consumer->next_seq = msg->seq;
        consumer_pump_soon(consumer);
        consumer_note_lagging(consumer);
        return false;
    }
    if (!is_next) {
        consumer_note_lagging(consumer);
        if (consumer->pull && consumer->pull->count > 0) /* it may reach a request's threshold */
            consumer_pump(consumer);
        return false;
    }
    bool has_tried = false;
    consumer->next_seq = msg->seq;
    if (consumer->is_pumping) {
        consumer_pump_soon(consumer);
    } else if (!may_send_now) {
        defer(consumer);
    } else if (!consumer_is_at_ack_limit(consumer) && !consumer_memory_stalls(consumer)) {
        has_tried = try_to_send(consumer, msg);
    }
    consumer_note_lagging(consumer);
    return has_tried;
}
