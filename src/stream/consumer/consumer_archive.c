/* Writes a consumer in the form that a stream's archive has. */
#include "stream/consumer/consumer.h"

static void write_pair(Buf *out, SeqPair pair) {
    buf_append_lit(out, "{\"consumer_seq\":");
    buf_append_u64(out, pair.dseq);
    buf_append_lit(out, ",\"stream_seq\":");
    buf_append_u64(out, pair.sseq);
    buf_append_char(out, '}');
}

static void write_pending(Buf *out, const Consumer *consumer) {
    const Pending *pending = &consumer->acks->pending;
    int64_t wall_ns = stream_clock(consumer_stream(consumer));
    char comma = '{';
    buf_append_lit(out, ",\"pending\":");
    for (PendingEntry *entry = pending_above(pending, 0); entry;
         entry = pending_above(pending, entry->sseq)) {
        buf_append_char(out, comma);
        buf_printf(out, "\"%llu\":{\"Sequence\":%llu,\"Timestamp\":%lld}",
                   (unsigned long long)entry->sseq, (unsigned long long)entry->dseq,
                   (long long)consumer_delivered_at(consumer, entry, wall_ns));
        comma = ',';
    }
    buf_append_char(out, '}');
}

/* As in nats-server, a message that is listed here and is not pending has reached max_deliver. */
static void write_redelivered(Buf *out, const Consumer *consumer) {
    const Pending *pending = &consumer->acks->pending;
    char comma = '{';
    buf_append_lit(out, ",\"redelivered\":");
    for (PendingEntry *entry = pending_above(pending, 0); entry;
         entry = pending_above(pending, entry->sseq)) {
        if (entry->deliveries < 2)
            continue;
        buf_append_char(out, comma);
        buf_printf(out, "\"%llu\":%lu", (unsigned long long)entry->sseq,
                   (unsigned long)entry->deliveries - 1);
        comma = ',';
    }
    int64_t max_deliver = consumer_config(consumer)->max_deliver;
    const MaxDeliveredSet *given_up = &consumer->acks->max_delivered;
    for (const MaxDelivered *entry = max_delivered_above(given_up, 0); entry;
         entry = max_delivered_next(given_up, entry)) {
        buf_append_char(out, comma);
        buf_printf(out, "\"%llu\":%lld", (unsigned long long)entry->sseq,
                   (long long)(max_deliver > 0 ? max_deliver : 1));
        comma = ',';
    }
    buf_append_char(out, '}');
}

void consumer_archive_write(Buf *out, const Consumer *consumer) {
    ConsumerConfig config = consumer_whole_config(consumer);
    if (config.name.len == 0)
        config.name = consumer_name(consumer);
    buf_append_lit(out, "{\"config\":");
    consumer_config_write(out, &config, false);
    buf_append_lit(out, ",\"state\":{\"delivered\":");
    write_pair(out, consumer->delivered);
    buf_append_lit(out, ",\"ack_floor\":");
    write_pair(out, consumer_shown_floor(consumer));
    if (consumer_pending_count(consumer))
        write_pending(out, consumer);
    if (consumer->acks && (consumer->acks->redelivered || consumer->acks->max_delivered.len))
        write_redelivered(out, consumer);
    buf_append_lit(out, "}}");
}
