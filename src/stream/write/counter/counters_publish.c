/* Increments of clients on their way to the journal, one by one or in a batch. */
#include <string.h>

#include "base/mem.h"
#include "bus/trace.h"
#include "proto/headers.h"
#include "stream/write/batch/batch_counts.h"
#include "stream/write/batch/stream_batch.h"
#include "stream/write/batch/stream_fast.h"
#include "stream/write/counter/counters_private.h"
#include "stream/write/puback.h"

/* A publish or a batch that waits until a total was read. */
typedef struct Waiting {
    Wait wait;
    Link link;
    Stream *stream;
    /* Its data is in text. The body is the members for PROPOSED_BATCH, else the headers. */
    ProposalContext context;
    uint8_t flags; /* of the draft */
    size_t subject_len, body_len;
    char text[]; /* subject whose total it is, body, reply */
} Waiting;

enum { WAITING_MAX = 1000 }; /* over it: 10167 with status 429 */

static Slice subject_of(const Waiting *waiting) {
    return slice_from(waiting->text, waiting->subject_len);
}

static Slice body_of(const Waiting *waiting) {
    return slice_from(waiting->text + waiting->subject_len, waiting->body_len);
}

static void refuse(Stream *stream, const ProposalContext *context, ApiError error) {
    const Record unknown = {0};
    PubVerdict verdict = {.error = error};
    if (context->kind == PROPOSED_FAST)
        stream_fast_applied(stream, context->pointer, &verdict);
    else if (error.code == JSStreamTooManyRequests)
        puback_too_many(stream, context->data);
    else
        puback_refuse(stream, context->data, error);
    if (context->kind == PROPOSED_BATCH)
        stream_tell_batch_trace(stream, context->pointer, &(BatchVerdict){.verdict = verdict});
    else
        stream_tell_trace(stream, context, &unknown, NULL, &verdict);
    if (context->kind == PROPOSED_FAST)
        stream_fast_drain(stream);
}

/* --- what waits --- */

/* Batches count as open ones do. */
static void count_bytes(Stream *stream, const Waiting *waiting, int sign) {
    BatchCounts *counts = stream->js->batch_counts;
    if (waiting->context.kind != PROPOSED_BATCH)
        return;
    if (sign > 0)
        (void)batch_counts_add(counts, BATCHES_OPEN_BYTES, waiting->body_len);
    else
        batch_counts_sub(counts, BATCHES_OPEN_BYTES, waiting->body_len);
}

static void unlist(Counters *counters, Waiting *waiting) {
    list_remove(&waiting->link);
    counters->waiting_count--;
    count_bytes(waiting->stream, waiting, -1);
}

static void publish_now(Stream *stream, const Record *draft, const ProposalContext *context);
static void publish_batch_now(Stream *stream, Slice members, const ProposalContext *context);

static void on_ready(Wait *wait, WaitEnd end) {
    if (end != WAIT_READY)
        return;
    Waiting *waiting = CONTAINER_OF(wait, Waiting, wait);
    Stream *stream = waiting->stream;
    unlist(stream->parts->counters, waiting);
    if (waiting->context.kind == PROPOSED_BATCH) {
        publish_batch_now(stream, body_of(waiting), &waiting->context);
    } else {
        Record draft = {.type = RECORD_PUBLISH,
                        .flags = waiting->flags,
                        .time_ns = stream_clock(stream),
                        .subject = subject_of(waiting),
                        .headers = body_of(waiting)};
        publish_now(stream, &draft, &waiting->context);
    }
    mem_free(waiting);
}

static void wait_for_total(Stream *stream, Slice subject, Slice body, uint8_t flags,
                           const ProposalContext *context) {
    Counters *counters = counters_of(stream);
    if (counters->waiting_count >= WAITING_MAX) {
        refuse(stream, context, api_error(JSStreamTooManyRequests));
        return;
    }
    if (context->kind == PROPOSED_BATCH &&
        batch_counts_add(stream->js->batch_counts, BATCHES_OPEN_BYTES, 0) + body.len >
            batch_open_bytes_max()) {
        refuse(stream, context, api_error(JSAtomicPublishTooManyInflight));
        return;
    }
    const Slice parts[] = {subject, body, context->data};
    Waiting *waiting = mem_alloc(sizeof *waiting + subject.len + body.len + context->data.len);
    *waiting = (Waiting){.wait.done = on_ready,
                         .stream = stream,
                         .context = *context,
                         .flags = flags,
                         .subject_len = subject.len,
                         .body_len = body.len};
    char *to = waiting->text;
    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; to += parts[i++].len)
        if (parts[i].len)
            memcpy(to, parts[i].ptr, parts[i].len);
    waiting->context.data = slice_from(to - context->data.len, context->data.len);
    list_push_back(&counters->waitings, &waiting->link);
    counters->waiting_count++;
    count_bytes(stream, waiting, 1);
    counters_fetch(stream, subject_of(waiting), &waiting->wait);
}

void counters_drop_waitings(Stream *stream, Counters *counters) {
    while (!list_is_empty(&counters->waitings)) {
        Waiting *waiting = CONTAINER_OF(counters->waitings.next, Waiting, link);
        unlist(counters, waiting);
        wait_cancel(&waiting->wait);
        if (waiting->context.kind == PROPOSED_FAST)
            stream_fast_applied(stream, waiting->context.pointer,
                                &(PubVerdict){.error = api_error(JSStreamNotFoundErr)});
        else if (waiting->context.pointer)
            trace_release(waiting->context.pointer);
        mem_free(waiting);
    }
}

/* Those of a subject stay in order. */
static bool is_waited_for(const Counters *counters, Slice subject) {
    LIST_FOR_EACH(link, &counters->waitings) {
        const Waiting *waiting = CONTAINER_OF(link, Waiting, link);
        if (slice_equal(subject_of(waiting), subject))
            return true;
    }
    return false;
}

/* --- what goes --- */

static void publish_now(Stream *stream, const Record *draft, const ProposalContext *context) {
    Record counted = *draft;
    counted.payload = (Slice){0};
    Status status = counters_propose(stream, &counted, (Slice){0});
    if (status == OK)
        stream_submit(stream, &counted, context);
    else if (status == ERR_AGAIN)
        wait_for_total(stream, draft->subject, draft->headers, draft->flags, context);
    else
        refuse(stream, context, api_error(JSMessageCounterBrokenErr));
}

void counters_publish(Stream *stream, const Record *draft, const ProposalContext *context) {
    Counters *counters = counters_of(stream);
    if (counters->waiting_count && is_waited_for(counters, draft->subject))
        wait_for_total(stream, draft->subject, draft->headers, draft->flags, context);
    else
        publish_now(stream, draft, context);
}

static void publish_batch_now(Stream *stream, Slice members, const ProposalContext *context) {
    Record entry = {.type = RECORD_BATCH, .time_ns = stream_clock(stream)};
    Buf counted = {0};
    Slice subject;
    Status status = counters_propose_batch(stream, members, entry.time_ns, &counted, &subject);
    entry.payload = buf_slice(&counted);
    if (status == OK)
        stream_submit(stream, &entry, context);
    else if (status == ERR_AGAIN)
        wait_for_total(stream, subject, members, 0, context);
    else if (status == ERR_FULL)
        refuse(stream, context, stream_batch_too_large(stream));
    else
        refuse(stream, context, api_error(JSMessageCounterBrokenErr));
    buf_done(&counted);
}

void counters_publish_batch(Stream *stream, Slice members, const ProposalContext *context) {
    publish_batch_now(stream, members, context);
}

/* --- what did not fit --- */

static bool is_sources(Slice name, void *cookie) {
    (void)cookie;
    return slice_equal(name, LIT("Nats-Counter-Sources"));
}

void counters_plain_headers(Slice headers, Buf *out) {
    header_copy_open(out, headers, is_sources, NULL);
    header_end(out);
}

void counters_again(Stream *stream, const Record *record, const ProposalContext *context) {
    Buf headers = {0};
    counters_break(counters_of(stream), record->subject, record->index);
    counters_plain_headers(record->headers, &headers);
    Record draft = {.type = RECORD_PUBLISH,
                    .flags = record->flags & (uint8_t)~RECORD_COUNTED,
                    .time_ns = stream_clock(stream),
                    .subject = record->subject,
                    .headers = buf_slice(&headers)};
    counters_publish(stream, &draft, context);
    buf_done(&headers);
}

void counters_again_batch(Stream *stream, const Record *batch, const ProposalContext *context) {
    Record member;
    LogPosition place;
    for (size_t at = 0; batch_next_member(batch, 0, &at, &member, &place);)
        if (member.flags & RECORD_COUNTED)
            counters_break(counters_of(stream), member.subject, batch->index);
    publish_batch_now(stream, batch->payload, context);
}
