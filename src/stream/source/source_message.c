/* Handles what an origin's consumer sends: messages, heartbeats and flow control requests. */
#include "base/hash.h"
#include "base/log.h"
#include "journal/store_space.h"
#include "proto/headers.h"
#include "proto/subject.h"
#include "store/format/private_subject.h"
#include "stream/call/restriction.h"
#include "stream/consumer/touch_feed.h"
#include "stream/source/mirror_direct.h"
#include "stream/source/source_origin.h"
#include "stream/write/lease_ops.h"
#include "stream/write/purge/delete_marker.h"
#include "stream/write/stream_author.h"
#include "stream/write/stream_group.h"
#include "stream/write/subject_mapping.h"
#include "stream/write/usage.h"

/* Where a delivery stands, from its ack subject. */
typedef struct Delivered {
    uint64_t sseq, dseq, pending;
    int64_t time_ns;
} Delivered;

/* So many heartbeats that repeat an answered question show that the answers get lost. */
enum { STALLS_MAX = 3 };
enum { ACK_TOKENS = 9, ACK_TOKENS_LONG = 11, ACK_TOKENS_MAX = 12 };

/* $JS.ACK.<stream>.<consumer>.<deliveries>.<sseq>.<dseq>.<time>.<pending>, or with domain and
 * account before the stream. */
static bool parse_ack(Slice reply, Delivered *out_delivered) {
    Slice tokens[ACK_TOKENS_MAX], token;
    size_t count = 0;
    while (count < ACK_TOKENS_MAX && slice_cut(&reply, '.', &token))
        tokens[count++] = token;
    if (count != ACK_TOKENS && count < ACK_TOKENS_LONG)
        return false;
    const Slice *numbers = tokens + (count == ACK_TOKENS ? 5 : 7);
    uint64_t time_ns;
    if (slice_parse_u64(numbers[0], &out_delivered->sseq) ||
        slice_parse_u64(numbers[1], &out_delivered->dseq) ||
        slice_parse_u64(numbers[2], &time_ns) ||
        slice_parse_u64(numbers[3], &out_delivered->pending) || time_ns > INT64_MAX ||
        out_delivered->sseq == 0 || out_delivered->sseq == UINT64_MAX)
        return false;
    out_delivered->time_ns = (int64_t)time_ns;
    return true;
}

typedef struct CopiedHeaders {
    Slice block;
    bool is_for_mirror, is_confined; /* RESTRICT_TO_HERE */
} CopiedHeaders;

static bool is_dropped(Slice name, void *cookie) {
    const CopiedHeaders *copied = cookie;

    if (slice_starts_with(name, LIT("Nats-Batch-")))
        return true;
    if (slice_starts_with(name, LIT("Nats-Expected-")))
        return !(copied->is_for_mirror && copied->is_confined &&
                 slice_equal(name, LIT("Nats-Expected-Stream")));
    if (copied->is_for_mirror)
        return false;
    return slice_equal(name, LIT("Nats-Stream-Source")) ||
           (copied->is_confined && (slice_equal(name, RESTRICT_TO_HERE) ||
                                    restriction_is_removing_header(copied->block, name)));
}

static bool has_dropped(Slice headers) {
    return slice_find_slice(headers, LIT("\nNats-Expected-")) < headers.len ||
           slice_find_slice(headers, LIT("\nNats-Batch-")) < headers.len;
}

/* <stream> <seq> <filters> <destinations> <subject> <identity> */
static void write_source_header(const SourceOrigin *source, const Message *message, uint64_t sseq,
                                Buf *out) {
    buf_append_lit(out, "Nats-Stream-Source: ");
    buf_append(out, source_origin_text(source));
    buf_append_char(out, ' ');
    buf_append_u64(out, sseq);
    buf_append(out, slice_from_at(source->label, source->origin_len));
    buf_append_char(out, ' ');
    buf_append(out, message->subject);
    if (source->identity[0]) {
        buf_append_char(out, ' ');
        buf_append_bytes(out, source->identity, SOURCE_IDENTITY_LEN);
    }
    buf_append_lit(out, "\r\n");
}

static Slice make_headers(SourceOrigin *source, const Message *message, uint64_t sseq) {
    Buf *out = &source->sources->headers;
    if (source->is_mirror && !has_dropped(message->headers))
        return message->headers;
    CopiedHeaders copied = {message->headers, source->is_mirror,
                            restriction_is_confined(message->headers)};
    buf_clear(out);
    header_copy_open(out, message->headers, is_dropped, &copied);
    if (!source->is_mirror)
        write_source_header(source, message, sseq, out);
    else if (slice_equal(buf_slice(out), LIT("NATS/1.0\r\n")))
        return (Slice){0};
    header_end(out);
    return buf_slice(out);
}

Slice source_make_subject(SourceOrigin *source, Slice subject) {
    Buf *out = &source->sources->subject;
    for (size_t i = 0; i < source->transform_count; i++) {
        buf_clear(out);
        if (subject_mapping_apply(source->transforms[i], subject, &source_home(source)->rand,
                                  out)) {
            subject = buf_slice(out);
            break;
        }
    }
    return stream_transformed(source_stream(source), subject);
}

static void on_counter_read(Wait *wait, WaitEnd end) {
    (void)wait; /* the next try finds it */
}

/* The source asks for that message until the stream takes it, or the origin has removed it. */
static void stall(SourceOrigin *source, uint64_t sseq, const char *why) {
    if (source->stalled_seq != sseq)
        LOG_WARNING("mirror or source cannot store a message, and waits",
                    "account=%.*s stream=%.*s origin=%.*s seq=%llu why=%s "
                    "next=\"remove the cause before the origin drops that message\"",
                    SLICE_ARG(account_name(source_stream(source)->account)),
                    SLICE_ARG(stream_name(source_stream(source))), SLICE_ARG(source->config->name),
                    (unsigned long long)sseq, why);
    source->stalled_seq = sseq;
    source_origin_restart(source);
}

/* Copies in flight count against the account, although they may replace older messages. So the
 * source asks again as soon as they are applied. */
static void wait_for_room(SourceOrigin *source, uint64_t sseq) {
    if (source->in_flight == 0) {
        stall(source, sseq, "its account is full");
        return;
    }
    source_origin_restart(source);
    source_origin_start(source, 0);
}

/* Makes draft the copy of a counter's message; false: later. A marker is passed over. */
static bool count(SourceOrigin *source, Record *draft, uint64_t sseq) {
    Stream *stream = source_stream(source);
    CounterValue origin;
    Status status = counter_read(draft->headers, draft->payload, &origin)
                        ? ERR_SYNTAX
                        : counters_propose(stream, draft, origin.total);
    if (status == OK)
        return true;
    if (status == ERR_AGAIN) {
        wait_cancel(&source->counter_wait);
        source->counter_wait.done = on_counter_read;
        counters_fetch(stream, draft->subject, &source->counter_wait);
        source_origin_restart(source);
        return false;
    }
    if (draft->payload.len) {
        stall(source, sseq, "not a counter's message");
        return false;
    }
    draft->flags |= SOURCE_NOTHING;
    return true;
}

/* Nothing is in flight: what the applied state refuses now, it would refuse then. Keeps entries
 * that do nothing out of the log while a stream stays full. */
static bool is_full(Stream *stream, const Record *draft) {
    const StreamConfig *config = stream->config;
    if (stream->group.in_flight || (!config->sealed && config->discard != DISCARD_NEW))
        return false;
    stream_expire_quietly(stream, draft->time_ns);
    return config->sealed || stream_check_discard_new(stream, draft, NULL);
}

static bool rolls_up(const Stream *stream, Slice headers) {
    Slice value;
    return stream->config->allow_rollup_hdrs && header_get(headers, LIT("Nats-Rollup"), &value) &&
           value.len > 0 && stream_may_flag_rules(stream);
}

static bool is_leased(const Stream *stream, Slice headers) {
    PubHeaders ask;
    if (!headers.len)
        return false;
    pub_headers_parse(headers, &ask);
    return stream_copy_is_leased(stream, &ask);
}

/* Deletes take a bucket beyond its max_bytes, and a copy with the same limit has to follow. */
static bool passes_as_delete(Stream *stream, const Record *draft) {
    const StreamConfig *config = stream->config;
    PubHeaders ask;
    if (config->discard != DISCARD_NEW || config->discard_new_per_subject || config->sealed ||
        !draft->headers.len)
        return false;
    pub_headers_parse(draft->headers, &ask);
    return delete_marker_flag_of(stream, draft, &ask);
}

/* The origin may store whatever its clients send, so a source does not take over its authors. */
static void name_origin_as_author(const SourceOrigin *source, Record *draft) {
    AuthorText author;
    author_text_write(&author, author_of(AUTHOR_STREAM, source->config->name));
    draft->headers = stream_add_author(source->sources->stream, draft->headers, &author);
}

static void append(SourceOrigin *source, const Message *message, const Delivered *delivered) {
    Sources *sources = source->sources;
    Stream *stream = sources->stream;
    SourceEntry entry = {.seq = delivered->sseq,
                         .before = source->taken_seq,
                         .key = source->key,
                         .time_ns = delivered->time_ns,
                         .is_mirror = source->is_mirror};
    memcpy(entry.identity, source->identity, SOURCE_IDENTITY_LEN);
    Record draft = {.type = RECORD_COPY,
                    .flags = source_entry_flags(source, entry.before),
                    .time_ns = stream_clock(stream),
                    .subject = source_make_subject(source, message->subject),
                    .headers = make_headers(source, message, delivered->sseq),
                    .payload = message->payload};
    if (!source->is_mirror && stream_is_bucket(stream) && subject_is_private(draft.subject)) {
        draft.flags |= SOURCE_NOTHING; /* a page of the origin would replace one of the bucket's */
        draft.headers = draft.payload = (Slice){0};
    }
    if (!source->is_mirror && stream_wants_author(stream, draft.subject))
        name_origin_as_author(source, &draft);
    if (source->next_touch.seq == delivered->sseq)
        mirror_touch_rewrite_ttl(source, delivered->time_ns, &draft);
    if (rolls_up(stream, draft.headers))
        draft.flags |= SOURCE_ROLLS_UP;
    if (source->is_mirror && is_leased(stream, draft.headers)) {
        draft.flags |= SOURCE_LEASED;
        stream->js->leases->propose_keeping(stream, draft.time_ns);
    }
    const bool is_delete = passes_as_delete(stream, &draft);
    if (is_delete)
        draft.flags |= SOURCE_DELETES;
    /* A lower limit that is on its way could pass over a message which the origin then removes. */
    if ((!is_delete && is_full(stream, &draft)) ||
        (source->acks_by_flow && stream_awaits_config(stream))) {
        source_origin_restart(source);
        return;
    }
    if (!stream->config->sealed && !stream_fits(stream, &draft)) {
        stall(source, delivered->sseq, "too large");
        return;
    }
    if (stream_is_subject_full(stream, draft.subject)) {
        stall(source, delivered->sseq, "its subject is full");
        return;
    }
    if (!usage_displaces(stream, &draft) && api_failed(usage_check(stream, &draft))) {
        wait_for_room(source, delivered->sseq);
        return;
    }
    if (stream->config->allow_msg_counter && !count(source, &draft, delivered->sseq))
        return;
    buf_clear(&sources->payload);
    source_entry_write(&sources->payload, &entry);
    buf_append(&sources->payload, draft.payload);
    draft.payload = buf_slice(&sources->payload);
    ProposalContext context = {.kind = PROPOSED_COPY};
    source->taken_seq = delivered->sseq;
    source->in_flight++;
    source->appended++;
    stream_submit(stream, &draft, &context);
}

static void end_stall(SourceOrigin *source) {
    if (source->flow.stalls >= STALLS_MAX)
        source_note_error(source, 0, 0, (Slice){0});
    source->flow.stalls = 0;
}

/* The usual cause is an origin in another account whose $JS.FC subjects are not imported. */
static void count_stall(SourceOrigin *source, Slice question) {
    SourceFlow *flow = &source->flow;
    uint64_t hash = hash_slice(question);
    if (hash != flow->stalled_on)
        end_stall(source);
    flow->stalled_on = hash;
    if (++flow->stalls != STALLS_MAX)
        return;
    ApiError error = api_error(JSSourceConsumerFlowControlStalledErr);
    source_note_error(source, error.http, error.code, error.text);
    LOG_WARNING("mirror or source stalls, as its flow control replies do not reach the origin",
                "account=%.*s stream=%.*s origin=%.*s "
                "next=\"check the permissions and imports for $JS.FC.>\"",
                SLICE_ARG(account_name(source_stream(source)->account)),
                SLICE_ARG(stream_name(source_stream(source))), SLICE_ARG(source->config->name));
}

static void on_data(SourceOrigin *source, const Message *message) {
    Delivered delivered;
    /* A subscriber makes a named consumer deliver at once, so what comes early is mostly from
     * before the reset. The reset numbers deliveries from 1 again, and a gap shows if it was not.
     */
    if (source->state == SOURCE_ASKING && !source->config->has_consumer)
        source->has_missed = true;
    if (source->state != SOURCE_RUNNING || !parse_ack(message->reply, &delivered))
        return;
    source->heard_ns = source_home(source)->now_ns;
    end_stall(source);
    /* An origin that has lost its last deliveries in a crash repeats them. If it has removed a
     * message meanwhile, a known number comes with a new message. So it does after a restore. */
    if (delivered.dseq <= source->dseq && delivered.sseq <= source->taken_seq &&
        !source_contradicts_copies(source, delivered.sseq, delivered.time_ns))
        return;
    if (delivered.dseq != source->dseq + 1) {
        source_origin_restart(source);
        return;
    }
    source->dseq = delivered.dseq;
    source->lag = delivered.pending;
    if (source->history != SOURCE_HISTORY_CONTINUED &&
        !source_check_delivery(source, delivered.sseq, delivered.time_ns))
        return;
    if (delivered.sseq <= source->taken_seq) /* delivered once more */
        return;
    Stream *stream = source_stream(source);
    if (journal_delays_messages(stream->js->journal, &stream->group, 0) ||
        api_failed(stream_check_server(stream, NULL))) {
        source_origin_restart(source);
        return;
    }
    if (source_refuses_collection(source, message))
        return;
    if (source->lag == 0)
        buf_done(&source->refusal);
    if (source->is_mirror)
        mirror_direct_note_lag(source_stream(source), source->lag);
    append(source, message, &delivered);
}

void source_answer_flow(SourceOrigin *source) {
    SourceFlow *flow = &source->flow;
    if (source->state != SOURCE_RUNNING) /* its entries may have been refused */
        buf_clear(&flow->reply);
    if (!flow->reply.len || source->applied < flow->appended_at)
        return;
    Buf headers = {0};
    Message message = {.subject = buf_slice(&flow->reply)};
    if (source->acks_by_flow && flow->dseq) {
        header_begin(&headers, (Slice){0});
        header_append_u64(&headers, LIT("Nats-Last-Consumer"), flow->dseq);
        header_append_u64(&headers, LIT("Nats-Last-Stream"), flow->sseq);
        header_end(&headers);
        message.headers = buf_slice(&headers);
    }
    (void)bus_publish(source_stream(source)->account, message.subject, &message, NULL);
    buf_clear(&flow->reply);
    buf_done(&headers);
}

/* The origin may be in another account, and must not have this one publish where it likes. A reply
 * subject changes where it passes a service import or a gateway. */
static bool is_flow_reply(Slice reply) {
    return slice_starts_with(reply, LIT("$JS.FC.")) || slice_starts_with(reply, LIT("_R_.")) ||
           slice_starts_with(reply, LIT("_GR_."));
}

static void on_question(SourceOrigin *source, Slice reply) {
    SourceFlow *flow = &source->flow;
    if (!is_flow_reply(reply))
        return;
    buf_clear(&flow->reply);
    buf_append(&flow->reply, reply);
    flow->appended_at = source->appended;
    flow->dseq = source->dseq;
    flow->sseq = source->taken_seq;
    source_answer_flow(source);
}

static void on_heartbeat(SourceOrigin *source, const Message *message) {
    Slice text;
    uint64_t dseq;
    /* Fewer deliveries than have come: a durable consumer went back with its stream. The source
     * must not acknowledge sequences that the origin may have used again. */
    if (header_get(message->headers, LIT("Nats-Last-Consumer"), &text) &&
        slice_parse_u64(text, &dseq) == OK &&
        (source->acks_by_flow ? dseq != source->dseq : dseq > source->dseq)) {
        source_origin_restart(source);
        return;
    }
    if (!header_get(message->headers, LIT("Nats-Consumer-Stalled"), &text)) {
        end_stall(source);
        buf_done(&source->refusal);
    } else if (subject_is_literal(text) && !source->flow.reply.len) {
        count_stall(source, text);
        on_question(source, text);
    }
}

void source_on_message(SourceOrigin *source, const Message *message) {
    static const Slice control = LIT("NATS/1.0 100 ");
    if (slice_starts_with(message->headers, control) && message->payload.len == 0) {
        Slice touch;
        if (source->state == SOURCE_ASKING &&
            header_get(message->headers, LIT(HEADER_TOUCH), &touch))
            source->has_missed = true;
        if (source->state != SOURCE_RUNNING)
            return;
        source->heard_ns = source_home(source)->now_ns;
        if (message->reply.len)
            on_question(source, message->reply);
        else if (!mirror_touch_on_status(source, message->headers))
            on_heartbeat(source, message);
        return;
    }
    on_data(source, message);
}
