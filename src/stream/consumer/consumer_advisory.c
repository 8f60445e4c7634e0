/* Advisories about a consumer; nothing is built when nobody listens. */
#include "base/bytes.h"
#include "proto/json_members.h"
#include "proto/timefmt.h"
#include "stream/call/advisory.h"
#include "stream/consumer/consumer.h"

/* <kind>.<stream>.<consumer>; in the turn arena. */
static Slice tail_of(Worker *home, Slice kind, Slice stream, Slice name) {
    size_t len = kind.len + 1 + stream.len + 1 + name.len;
    char *text = arena_alloc(home->turn, len);
    char *at = bytes_put(bytes_put(text, kind), LIT("."));
    bytes_put(bytes_put(bytes_put(at, stream), LIT(".")), name);
    return slice_from(text, len);
}

/* False when nobody wants it. Else fields holds stream and consumer. */
static bool begin(const Consumer *consumer, Slice kind, Slice *out_tail, Buf *fields,
                  bool has_account) {
    Stream *stream = consumer_stream(consumer);
    if (!consumer->set->is_started)
        return false;
    *out_tail = tail_of(consumer->home, kind, stream_name(stream), consumer_name(consumer));
    if (!api_advisory_is_wanted(stream->js, stream->account, *out_tail))
        return false;
    if (has_account) {
        json_add_text(fields, "account", account_name(stream->account));
    }
    json_add_text(fields, "stream", stream_name(stream));
    json_add_text(fields, "consumer", consumer_name(consumer));
    return true;
}

static void finish(const Consumer *consumer, Slice tail, Slice type, Buf *fields) {
    Stream *stream = consumer_stream(consumer);
    api_advisory(stream->js, stream->account, tail, type, buf_slice(fields));
    buf_done(fields);
}

static void add_delivery(Buf *fields, uint64_t dseq, uint64_t sseq, uint64_t deliveries) {
    json_add_u64(fields, "consumer_seq", dseq);
    json_add_u64(fields, "stream_seq", sseq);
    json_add_u64(fields, "deliveries", deliveries);
}

void consumer_advise_action_of(JetStream *js, Account *account, Slice stream, Slice name,
                               bool is_create) {
    Slice kind = is_create ? LIT("ADVISORY.CONSUMER.CREATED") : LIT("ADVISORY.CONSUMER.DELETED");
    Slice tail = tail_of(js->home, kind, stream, name);
    Buf fields = {0};
    if (!api_advisory_is_wanted(js, account, tail))
        return;
    json_add_text(&fields, "stream", stream);
    json_add_text(&fields, "consumer", name);
    json_add_text(&fields, "action", is_create ? LIT("create") : LIT("delete"));
    api_advisory(js, account, tail, LIT("consumer_action"), buf_slice(&fields));
    buf_done(&fields);
}

void consumer_advise_action(const Consumer *consumer, bool is_create) {
    Stream *stream = consumer_stream(consumer);
    if (consumer->set->is_started && !consumer->stub)
        consumer_advise_action_of(stream->js, stream->account, stream_name(stream),
                                  consumer_name(consumer), is_create);
}

void consumer_advise_leader(const Consumer *consumer) {
    Stream *stream = consumer_stream(consumer);
    if (consumer->set->is_started && stream->js->on_consumer_led &&
        consumer_shown_replicas(consumer) > 1)
        stream->js->on_consumer_led(stream, consumer_name(consumer));
}

void consumer_advise_pause(const Consumer *consumer) {
    Buf fields = {0};
    Slice tail;
    if (!begin(consumer, LIT("ADVISORY.CONSUMER.PAUSE"), &tail, &fields, false))
        return;
    const ConsumerConfig *config = consumer_config(consumer);
    buf_printf(&fields, ",\"paused\":%s,\"pause_until\":\"",
               consumer->is_paused ? "true" : "false");
    time_write(&fields, config->has_pause_until ? config->pause_until_ns : TIME_ZERO);
    buf_append_char(&fields, '"');
    finish(consumer, tail, LIT("consumer_pause"), &fields);
}

void consumer_advise_nak(const Consumer *consumer, uint64_t dseq, uint64_t sseq,
                         uint64_t deliveries) {
    Buf fields = {0};
    Slice tail;
    if (!begin(consumer, LIT("ADVISORY.CONSUMER.MSG_NAKED"), &tail, &fields, false))
        return;
    add_delivery(&fields, dseq, sseq, deliveries);
    finish(consumer, tail, LIT("nak"), &fields);
}

void consumer_advise_damaged(const Consumer *consumer, uint64_t sseq) {
    Buf fields = {0};
    Slice tail;
    if (!begin(consumer, LIT("ADVISORY.CONSUMER.MSG_DAMAGED"), &tail, &fields, false))
        return;
    json_add_u64(&fields, "stream_seq", sseq);
    finish(consumer, tail, LIT("hw_consumer_msg_damaged"), &fields);
}

void consumer_advise_terminated(const Consumer *consumer, uint64_t dseq, uint64_t sseq,
                                uint64_t deliveries, Slice reason) {
    Buf fields = {0};
    Slice tail;
    if (!begin(consumer, LIT("ADVISORY.CONSUMER.MSG_TERMINATED"), &tail, &fields, false))
        return;
    add_delivery(&fields, dseq, sseq, deliveries);
    if (reason.len)
        json_add_text(&fields, "reason", reason);
    finish(consumer, tail, LIT("terminated"), &fields);
}

void consumer_advise_max_deliver(const Consumer *consumer, uint64_t sseq, uint64_t deliveries) {
    Buf fields = {0};
    Slice tail;
    if (!begin(consumer, LIT("ADVISORY.CONSUMER.MAX_DELIVERIES"), &tail, &fields, false))
        return;
    json_add_u64(&fields, "stream_seq", sseq);
    json_add_u64(&fields, "deliveries", deliveries);
    finish(consumer, tail, LIT("max_deliver"), &fields);
}

void consumer_advise_pinned(const Consumer *consumer, Slice group, Slice pin) {
    Buf fields = {0};
    Slice tail;
    if (!begin(consumer, LIT("ADVISORY.CONSUMER.PINNED"), &tail, &fields, true))
        return;
    json_add_text(&fields, "group", group);
    json_add_text(&fields, "pinned_id", pin);
    finish(consumer, tail, LIT("consumer_group_pinned"), &fields);
}

void consumer_advise_unpinned(const Consumer *consumer, Slice group, Slice reason) {
    Buf fields = {0};
    Slice tail;
    if (!begin(consumer, LIT("ADVISORY.CONSUMER.UNPINNED"), &tail, &fields, true))
        return;
    json_add_text(&fields, "group", group);
    json_add_text(&fields, "reason", reason);
    finish(consumer, tail, LIT("consumer_group_unpinned"), &fields);
}

void consumer_advise_ack(const Consumer *consumer, uint64_t dseq, uint64_t sseq,
                         uint64_t deliveries, int64_t ack_time_ns) {
    Buf fields = {0};
    Slice tail;
    if (!begin(consumer, LIT("METRIC.CONSUMER.ACK"), &tail, &fields, false))
        return;
    json_add_u64(&fields, "consumer_seq", dseq);
    json_add_u64(&fields, "stream_seq", sseq);
    json_add_u64(&fields, "ack_time", (uint64_t)ack_time_ns);
    json_add_u64(&fields, "deliveries", deliveries);
    finish(consumer, tail, LIT("consumer_ack"), &fields);
}
