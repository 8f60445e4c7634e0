#include "stream/write/batch/stream_fast.h"

#include <string.h>

#include "base/arith.h"
#include "base/mem.h"
#include "bus/trace.h"
#include "io/clock.h"
#include "stream/write/batch/batch_counts.h"
#include "stream/write/batch/fast_control.h"
#include "stream/write/held_message.h"
#include "stream/write/puback.h"
#include "stream/write/purge/delete_marker.h"

enum {
    FAST_PER_STREAM = 1000,
    FAST_TOTAL = 50000,
    FAST_TIMEOUT_S = 10,
    /* Replies that wait behind undecided messages; beyond this the stream ignores pings, and
     * messages of unknown batches. */
    EVENTS_MAX = 200000,
    FLOW_MAX = 500,
};

typedef struct FastBatch {
    Link link; /* in by_age, the longest idle first */
    uint64_t refreshed_ns;
    uint64_t refs;     /* events that name it, and 1 while it is open */
    uint64_t seq;      /* of the newest message that was accepted */
    uint64_t flow;     /* the client asks for an ack every so many messages */
    uint64_t ack_each; /* the stream sends one every so many */
    uint64_t acked, stored_seq;
    bool allows_gaps;
    bool is_open;   /* it accepts messages */
    bool is_closed; /* its last answer was sent */
    bool is_unsure; /* a refusal in it is unconfirmed (ERR_UNSURE), and so are the later replies */
    /* Without allows_gaps, the first refusal ends the batch. So later messages are held while the
     * stream may still refuse one, or has not answered its refusal. */
    uint64_t undecided;
    List held;
    size_t id_len;
    char id[];
} FastBatch;

typedef enum FastKind { EVENT_MESSAGE, EVENT_GAP, EVENT_PING, EVENT_END, EVENT_UNKNOWN } FastKind;

struct FastEvent {
    Link link; /* in the order of arrival */
    FastBatch *batch;
    FastKind kind;
    bool is_ready, is_start, is_commit;
    bool ends;              /* a gap that ends the batch */
    bool may_be_refused;    /* counts in the batch's undecided */
    bool is_behind_gap;     /* a ping that names lost messages: the ack skips them */
    uint64_t seq, expected; /* expected: of a gap */
    bool is_stored;
    uint64_t stored_seq;
    ApiError error; /* its text lies in error_text */
    Buf error_text;
    Trace *trace; /* a reference; NULL: none, or reported */
    size_t reply_len;
    char reply[];
};

struct FastBatches {
    Stream *stream;
    Map by_id;
    List by_age, events;
    size_t event_count;
    HeldTotals held;
    Timer timer;
};

static Slice id_of(const FastBatch *batch) {
    return slice_from(batch->id, batch->id_len);
}
static Slice reply_of(const FastEvent *event) {
    return slice_from(event->reply, event->reply_len);
}

/* --- open batches --- */

static FastBatch *batch_new(Slice id) {
    FastBatch *batch = mem_zalloc(sizeof *batch + id.len);
    link_init(&batch->link);
    list_init(&batch->held);
    batch->id_len = id.len;
    memcpy(batch->id, id.ptr, id.len);
    return batch;
}

static void batch_unref(FastBatch *batch) {
    if (--batch->refs == 0)
        mem_free(batch);
}

static void stop_intake(Stream *stream, FastBatch *batch) {
    if (!batch->is_open)
        return;
    batch->is_open = false;
    map_remove(&stream->parts->fast->by_id, id_of(batch));
    list_remove(&batch->link);
    batch_counts_sub(stream->js->batch_counts, BATCHES_FAST, 1);
    batch_unref(batch);
}

static FastBatch *oldest(const struct FastBatches *fast) {
    return list_is_empty(&fast->by_age) ? NULL : CONTAINER_OF(fast->by_age.next, FastBatch, link);
}

static uint64_t timeout_ns(const Stream *stream) {
    return positive_or(stream->js->options->batch.timeout_ns, FAST_TIMEOUT_S * (uint64_t)NS_PER_S);
}

static void on_timer(Timer *timer) {
    struct FastBatches *fast = CONTAINER_OF(timer, struct FastBatches, timer);
    Stream *stream = fast->stream;
    uint64_t now = clock_mono_ns(), wait_ns = timeout_ns(stream);
    FastBatch *batch;
    while ((batch = oldest(fast)) && batch->refreshed_ns + wait_ns <= now)
        stop_intake(stream, batch);
    if (batch)
        timer_set(stream->group.home, timer, batch->refreshed_ns + wait_ns);
}

static void refresh(Stream *stream, FastBatch *batch) {
    struct FastBatches *fast = stream->parts->fast;
    batch->refreshed_ns = clock_mono_ns();
    list_remove(&batch->link);
    list_push_back(&fast->by_age, &batch->link);
    if (!timer_is_set(&fast->timer))
        timer_set(stream->group.home, &fast->timer, batch->refreshed_ns + timeout_ns(stream));
}

static struct FastBatches *fast_of(Stream *stream) {
    StreamParts *parts = stream->parts;
    if (parts->fast)
        return parts->fast;
    parts->fast = mem_zalloc(sizeof *parts->fast);
    parts->fast->stream = stream;
    list_init(&parts->fast->by_age);
    list_init(&parts->fast->events);
    timer_init(&parts->fast->timer, on_timer);
    return parts->fast;
}

void stream_fast_close_all(Stream *stream) {
    FastBatch *batch;
    while (stream->parts->fast && (batch = oldest(stream->parts->fast)))
        stop_intake(stream, batch);
}

static void event_free(struct FastBatches *fast, FastEvent *event) {
    fast->event_count--;
    list_remove(&event->link);
    batch_unref(event->batch);
    buf_done(&event->error_text);
    if (event->trace)
        trace_release(event->trace);
    mem_free(event);
}

void stream_fast_abandon(Stream *stream) {
    struct FastBatches *fast = stream->parts->fast;
    if (!fast)
        return;
    stream_fast_close_all(stream);
    LIST_FOR_EACH(link, &fast->events) {
        FastBatch *batch = CONTAINER_OF(link, FastEvent, link)->batch;
        batch->is_closed = true;
        while (!list_is_empty(&batch->held))
            held_message_free(&fast->held, held_message_first(&batch->held));
    }
    timer_cancel(stream->group.home, &fast->timer);
}

void stream_fast_free(Stream *stream) {
    struct FastBatches *fast = stream->parts->fast;
    if (!fast)
        return;
    stream_fast_abandon(stream);
    LIST_FOR_EACH(link, &fast->events)
    event_free(fast, CONTAINER_OF(link, FastEvent, link));
    map_done(&fast->by_id);
    mem_free(fast);
    stream->parts->fast = NULL;
}

/* At most this many messages from one ack to the next. */
static uint64_t flow_limit(const Stream *stream, const FastBatch *batch) {
    size_t open = stream->parts->fast->by_id.len;
    uint64_t share = FLOW_MAX / (open ? open : 1);
    uint64_t limit = batch->flow < share ? batch->flow : share;
    return limit ? limit : 1;
}

static ApiError open_batch(Stream *stream, const FastControl *control, FastBatch **out_batch) {
    struct FastBatches *fast = fast_of(stream);
    BatchCounts *counts = stream->js->batch_counts;
    const BatchLimits *limits = &stream->js->options->batch;
    if (fast->by_id.len >= positive_or(limits->max_inflight_per_stream, FAST_PER_STREAM))
        return api_error(JSBatchPublishTooManyInflight);
    if (batch_counts_add(counts, BATCHES_FAST, 1) >
        positive_or(limits->max_inflight_total, FAST_TOTAL)) {
        batch_counts_sub(counts, BATCHES_FAST, 1);
        return api_error(JSBatchPublishTooManyInflight);
    }
    FastBatch *batch = batch_new(control->id);
    batch->refs = 1;
    batch->is_open = true;
    batch->flow = control->flow;
    batch->allows_gaps = control->allows_gaps;
    map_put(&fast->by_id, id_of(batch), batch);
    batch->ack_each = fast->by_id.len == 1 ? flow_limit(stream, batch) : 1;
    *out_batch = batch;
    return API_OK;
}

/* --- answers --- */

static void send_ack(Stream *stream, const FastBatch *batch, Slice reply) {
    Buf text = {0};
    buf_append_lit(&text, "{\"type\":\"ack\",\"seq\":");
    buf_append_u64(&text, batch->acked);
    buf_append_lit(&text, ",\"msgs\":");
    buf_append_u64(&text, batch->ack_each);
    buf_append_char(&text, '}');
    puback_text(stream, reply, buf_slice(&text), batch->is_unsure);
    buf_done(&text);
}

static void send_gap(Stream *stream, const FastEvent *event) {
    Buf text = {0};
    buf_append_lit(&text, "{\"type\":\"gap\",\"last_seq\":");
    buf_append_u64(&text, event->expected);
    buf_append_lit(&text, ",\"seq\":");
    buf_append_u64(&text, event->seq);
    buf_append_char(&text, '}');
    puback_text(stream, reply_of(event), buf_slice(&text), event->batch->is_unsure);
    buf_done(&text);
}

static void send_error(Stream *stream, const FastEvent *event) {
    Buf text = {0};
    buf_append_lit(&text, "{\"type\":\"err\",\"seq\":");
    buf_append_u64(&text, event->seq);
    buf_append_lit(&text, ",\"error\":");
    puback_write_api_error(&text, event->error);
    buf_append_char(&text, '}');
    puback_text(stream, reply_of(event), buf_slice(&text), event->batch->is_unsure);
    buf_done(&text);
}

static void finish(Stream *stream, FastBatch *batch, Slice reply, uint64_t count) {
    batch->is_closed = true;
    stop_intake(stream, batch);
    puback_batch(stream, reply, batch->stored_seq, id_of(batch), count, batch->is_unsure);
}

static void pace(Stream *stream, FastBatch *batch) {
    uint64_t limit = flow_limit(stream, batch);
    if (batch->ack_each < limit)
        batch->ack_each = batch->ack_each * 2 < limit ? batch->ack_each * 2 : limit;
    else if (batch->ack_each > limit)
        batch->ack_each = batch->ack_each / 2 > limit ? batch->ack_each / 2 : limit;
}

/* True when an ack is due. */
static bool advance(Stream *stream, FastBatch *batch, uint64_t seq) {
    if (seq < batch->acked + batch->ack_each)
        return false;
    batch->acked += (seq - batch->acked) / batch->ack_each * batch->ack_each;
    pace(stream, batch);
    return true;
}

static void answer_message(Stream *stream, FastEvent *event) {
    FastBatch *batch = event->batch;
    bool is_first = event->is_start || (event->is_commit && event->seq == 1);
    batch->is_unsure |= event->error.is_unsure;
    if (event->is_stored)
        batch->stored_seq = event->stored_seq;
    if (event->is_start)
        send_ack(stream, batch, reply_of(event));
    if (api_failed(event->error) && is_first && !batch->allows_gaps) {
        batch->is_closed = true;
        stop_intake(stream, batch);
        puback_refuse(stream, reply_of(event), event->error);
        return;
    }
    if (api_failed(event->error)) {
        send_error(stream, event);
        if (!batch->allows_gaps || event->is_commit)
            finish(stream, batch, reply_of(event), event->seq ? event->seq - 1 : 0);
        return; /* an ack comes with the next one that is not refused */
    }
    if (event->is_commit) {
        finish(stream, batch, reply_of(event), event->seq);
        return;
    }
    if (advance(stream, batch, event->seq))
        send_ack(stream, batch, reply_of(event));
}

static void answer(Stream *stream, FastEvent *event) {
    FastBatch *batch = event->batch;
    if (batch->is_closed)
        return;
    switch (event->kind) {
    case EVENT_MESSAGE:
        answer_message(stream, event);
        break;
    case EVENT_GAP:
        send_gap(stream, event);
        if (event->ends)
            finish(stream, batch, reply_of(event), event->expected - 1);
        break;
    case EVENT_PING:
        if (event->is_behind_gap)
            (void)advance(stream, batch, event->seq);
        send_ack(stream, batch, reply_of(event));
        break;
    case EVENT_END:
        finish(stream, batch, reply_of(event), event->seq - 1);
        break;
    case EVENT_UNKNOWN:
        puback_refuse(stream, reply_of(event), api_error(JSBatchPublishUnknownBatchIDErr));
        break;
    }
}

/* --- messages held behind an undecided one --- */

/* After one that the limits refuse, the next message is a gap. */
static void hold(Stream *stream, FastBatch *batch, const Message *message) {
    held_message_add(stream, &stream->parts->fast->held, &batch->held, message);
}

/* One message is decided. After the last, the held ones are published anew: each may be refused, as
 * the batch has ended, or held again. */
static void release_held(Stream *stream, FastBatch *batch) {
    if (--batch->undecided)
        return;
    List held;
    list_init(&held);
    while (!list_is_empty(&batch->held)) {
        Link *link = batch->held.next;
        list_remove(link);
        list_push_back(&held, link);
    }
    while (!list_is_empty(&held)) {
        HeldMessage *next = held_message_first(&held);
        stream_take_publish(stream, &next->message);
        held_message_free(&stream->parts->fast->held, next);
    }
}

/* An estimate that counts the entries in flight. */
static bool is_nearly_full(const Stream *stream) {
    const StreamConfig *config = stream->config;
    uint64_t messages = stream->state.messages + stream->group.in_flight;
    uint64_t bytes = stream->state.bytes + 2 * stream->parts->intake.bytes;
    return config->discard == DISCARD_NEW &&
           (config->discard_new_per_subject ||
            (config->max_msgs > 0 && messages >= (uint64_t)config->max_msgs) ||
            (config->max_bytes > 0 && bytes >= (uint64_t)config->max_bytes));
}

/* Whether the stream may still refuse the message when it applies the entry. */
static bool may_be_refused(const Stream *stream, const PubHeaders *ask) {
    const StreamConfig *config = stream->config;
    if (config->allow_msg_counter || config->object_value_size_max || is_nearly_full(stream))
        return true;
    return ask &&
           (ask->expected_stream.len || ask->expected_last_msg_id.len ||
            ask->expected_last_seq.len || ask->expected_subject_seq.len ||
            ask->expected_subject.len || ask->rollup.len || ask->increment.len ||
            ask->schedule.len || ask->scheduler.len || ask->schedule_next.len ||
            ask->stream_source.len || ask->lease.len || ask->lease_bind.len ||
            ask->ttl_kind == TTL_INVALID || (ask->ttl_kind != TTL_NONE && !config->allow_msg_ttl));
}

void stream_fast_drain(Stream *stream) {
    struct FastBatches *fast = stream->parts->fast;
    while (fast && !list_is_empty(&fast->events)) {
        FastEvent *event = CONTAINER_OF(fast->events.next, FastEvent, link);
        if (!event->is_ready)
            return;
        list_remove(&event->link); /* an answer may come back to this stream */
        answer(stream, event);
        if (event->may_be_refused)
            release_held(stream, event->batch);
        event_free(fast, event);
    }
}

Trace *stream_fast_take_trace(FastEvent *event) {
    Trace *trace = event->trace;
    event->trace = NULL;
    return trace;
}

void stream_fast_applied(Stream *stream, FastEvent *event, const PubVerdict *verdict) {
    event->is_ready = true;
    event->error = verdict->error;
    if (api_failed(verdict->error)) {
        buf_append(&event->error_text, verdict->error.text);
        event->error.text = buf_slice(&event->error_text);
        if (!event->batch->allows_gaps && !event->may_be_refused) {
            event->may_be_refused = true;
            event->batch->undecided++;
        }
        return;
    }
    event->is_stored = !verdict->is_duplicate;
    event->stored_seq = event->is_stored ? stream_next_seq(stream) : 0;
}

/* --- publishes --- */

static FastEvent *add_event(Stream *stream, FastBatch *batch, FastKind kind, uint64_t seq,
                            Slice reply) {
    FastEvent *event = mem_zalloc(sizeof *event + reply.len);
    event->batch = batch;
    batch->refs++;
    event->kind = kind;
    event->seq = seq;
    event->is_ready = kind != EVENT_MESSAGE;
    event->reply_len = reply.len;
    memcpy(event->reply, reply.ptr, reply.len);
    list_push_back(&stream->parts->fast->events, &event->link);
    stream->parts->fast->event_count++;
    return event;
}

static void submit(Stream *stream, FastBatch *batch, const FastControl *control,
                   const Message *message, const PubHeaders *ask, bool is_start) {
    FastEvent *event = add_event(stream, batch, EVENT_MESSAGE, control->seq, message->reply);
    PubVerdict verdict = {.error = api_error(JSStreamTooManyRequests)};
    event->is_start = is_start;
    event->is_commit = control->op == FAST_OP_COMMIT;
    if (event->is_commit)
        stop_intake(stream, batch);
    if (!stream_is_crowded(stream)) {
        Record draft = stream_draft(stream, message, ask);
        ProposalContext context = {.kind = PROPOSED_FAST, .pointer = event};
        draft.flags |= RECORD_FAST | delete_marker_flag_of(stream, &draft, ask);
        if (message->trace) {
            trace_hold(message->trace);
            event->trace = message->trace;
        }
        bool is_admitted = stream_admit(stream, &draft, ask, &verdict);
        if (is_admitted && !(message->trace && message->trace->is_only)) {
            event->may_be_refused = !batch->allows_gaps && may_be_refused(stream, ask);
            batch->undecided += event->may_be_refused;
            stream_propose(stream, &draft, ask, &context);
            return;
        }
        stream_tell_trace(stream, &context, &draft, ask, &verdict);
        verdict.is_duplicate |= is_admitted; /* not stored */
    }
    stream_fast_applied(stream, event, &verdict);
}

/* The next sequence is expected, unless a ping repeats the last. False: the batch is at its end. */
static bool check_gap(Stream *stream, FastBatch *batch, const FastControl *control, Slice reply) {
    bool is_ping = control->op == FAST_OP_PING;
    uint64_t expected = batch->seq + 1, got = is_ping ? control->seq + 1 : control->seq;
    if (got == expected || (is_ping && got < expected))
        return true;
    FastEvent *event = add_event(stream, batch, EVENT_GAP, got, reply);
    event->expected = expected;
    event->ends = !batch->allows_gaps || got < expected;
    if (event->ends)
        stop_intake(stream, batch);
    else
        batch->seq = got - 1;
    return !event->ends;
}

static void take(Stream *stream, FastBatch *batch, const FastControl *control,
                 const Message *message, const PubHeaders *ask, bool is_start) {
    if (message->trace)
        message->trace->is_silent = true;
    bool has_gap = control->seq > batch->seq;
    if (!check_gap(stream, batch, control, message->reply))
        return;
    refresh(stream, batch);
    if (control->op == FAST_OP_PING) {
        if (stream->parts->fast->event_count < EVENTS_MAX)
            add_event(stream, batch, EVENT_PING, control->seq, message->reply)->is_behind_gap =
                has_gap;
        return;
    }
    batch->seq = control->seq;
    if (control->op == FAST_OP_COMMIT_BEFORE) {
        add_event(stream, batch, EVENT_END, control->seq, message->reply);
        stop_intake(stream, batch);
    } else {
        if (message->trace)
            message->trace->is_silent = false;
        submit(stream, batch, control, message, ask, is_start);
    }
}

/* The batch may have just ended, and its last ack may wait for the disk. The refusal must not
 * overtake that ack: the client would take it for the outcome of the batch. */
static void refuse_unknown(Stream *stream, const FastControl *control, Slice reply) {
    if (stream->parts->fast->event_count < EVENTS_MAX)
        add_event(stream, batch_new(control->id), EVENT_UNKNOWN, control->seq, reply);
    stream_fast_drain(stream);
}

void stream_fast_on_publish(Stream *stream, const Message *message, const PubHeaders *ask) {
    FastControl control;
    FastBatch *batch = NULL;
    bool is_start = false;

    ApiError error = stream_check_alone(stream, message);
    if (!api_failed(error) && !stream->config->allow_batched)
        error = api_error(JSBatchPublishDisabledErr);
    unsigned code = api_failed(error) ? 0 : fast_control_parse(message->reply, &control);
    if (code)
        error = api_error(code);
    if (!api_failed(error)) {
        batch = map_get(&fast_of(stream)->by_id, control.id);
        if (batch && batch->undecided) {
            hold(stream, batch, message);
            return;
        }
        bool may_open =
            control.op == FAST_OP_START || (control.op == FAST_OP_COMMIT && control.seq == 1);
        if (!batch && !may_open)
            error = api_error(control.op == FAST_OP_COMMIT_BEFORE && control.seq == 1
                                  ? JSBatchPublishInvalidPatternErr
                                  : JSBatchPublishUnknownBatchIDErr);
        else if (!batch) {
            error = open_batch(stream, &control, &batch);
            is_start = control.op == FAST_OP_START;
        }
    }
    if (api_failed(error)) {
        if (error.code == JSBatchPublishUnknownBatchIDErr)
            refuse_unknown(stream, &control, message->reply);
        else
            puback_refuse(stream, message->reply, error);
        if (message->trace)
            stream_trace_refused(stream, message->trace, (Slice){0}, NULL,
                                 &(PubVerdict){.error = error});
        return;
    }
    batch->refs++;
    take(stream, batch, &control, message, ask, is_start);
    stream_fast_drain(stream);
    batch_unref(batch);
}
