#include "state_sim.h"

#include <string.h>

#include "base/buf.h"
#include "jetstream_sim.h"
#include "seed_sim.h"
#include "stream/consumer/consumer.h"

static struct {
    Buf before, after;
    bool is_noted;
} noted;

/* With one replica messages go by time alone, so that a replay finds them again. */
static bool is_told_by_entries(const Stream *stream) {
    return stream->is_replicated ||
           (stream->config->max_age_ns <= 0 && !stream->config->allow_msg_ttl);
}

static void write_messages(Stream *stream, Buf *out) {
    MsgScan scan;
    uint64_t seq;
    const MsgSlot *slot;
    msg_scan_up(&scan, stream->index, 0);
    while ((slot = msg_scan_next_up(&scan, &seq))) {
        Slice subject = {0};
        if (stream_subject_of(stream, seq, &subject))
            subject = LIT("?");
        buf_printf(out, "%.*s %llu: %.*s, %u bytes, %lld\n", SLICE_ARG(stream_name(stream)),
                   (unsigned long long)seq, SLICE_ARG(subject), slot->size & MSG_LEN_MASK,
                   (long long)slot->time_ns);
    }
}

/* The floor's stream sequence may be anywhere in the gap before the next message that is pending:
 * that depends on whether this was delivered before the entry of the ack was applied. */
static void write_consumer(const Consumer *consumer, Buf *out) {
    const Acks *acks = consumer->acks;
    const SeqPair *delivered = &consumer->delivered,
                  *floor = consumer_tracks_acks(consumer) ? &consumer->floor : delivered;
    buf_printf(out, "%.*s of %.*s: delivered %llu (%llu), floor (%llu), pending",
               SLICE_ARG(consumer_name(consumer)), SLICE_ARG(stream_name(consumer->set->stream)),
               (unsigned long long)delivered->sseq, (unsigned long long)delivered->dseq,
               (unsigned long long)floor->dseq);
    for (const PendingEntry *entry = acks ? pending_above(&acks->pending, 0) : NULL; entry;
         entry = pending_above(&acks->pending, entry->sseq))
        buf_printf(out, " %llu (%llu) x%u", (unsigned long long)entry->sseq,
                   (unsigned long long)entry->dseq, entry->deliveries);
    buf_append_lit(out, ", given up");
    for (const MaxDelivered *entry = acks ? max_delivered_above(&acks->max_delivered, 0) : NULL;
         entry; entry = max_delivered_next(&acks->max_delivered, entry))
        buf_printf(out, " %llu", (unsigned long long)entry->sseq);
    buf_append_char(out, '\n');
}

static void write_consumers(const ConsumerSet *set, Buf *out) {
    Consumer **consumers = mem_alloc((set->all.len + 1) * sizeof *consumers);
    size_t n = 0;
    for (size_t i = 0; i < set->all.len; i++)
        if (set->all.at[i]->is_logged)
            consumers[n++] = set->all.at[i];
    consumer_sort(consumers, n);
    for (size_t i = 0; i < n; i++)
        write_consumer(consumers[i], out);
    mem_free(consumers);
}

static void write_stream(Stream *stream, void *cookie) {
    Buf *out = cookie;
    const StreamState *state = &stream->state;
    if (!is_told_by_entries(stream))
        return;
    buf_printf(out, "%.*s: %llu to %llu, %llu messages, %llu bytes, %llu subjects\n",
               SLICE_ARG(stream_name(stream)), (unsigned long long)state->first_seq,
               (unsigned long long)state->last_seq, (unsigned long long)state->messages,
               (unsigned long long)state->bytes, (unsigned long long)state->num_subjects);
    write_messages(stream, out);
    write_consumers(stream->consumers, out);
}

/* False: they differ, and these are the first lines that do. */
static bool are_equal(Slice a, Slice b, Slice *out_a, Slice *out_b) {
    do {
        *out_a = *out_b = (Slice){0};
        bool has_a = slice_cut(&a, '\n', out_a), has_b = slice_cut(&b, '\n', out_b);
        if (!has_a && !has_b)
            return true;
    } while (slice_equal(*out_a, *out_b));
    return false;
}

/* Who delivers stands where the entries say. */
static void compare_sets(Stream *stream, void *cookie) {
    Slice told, done;
    (void)cookie;
    if (stream->serving == stream->consumers)
        return;
    buf_clear(&noted.before);
    buf_clear(&noted.after);
    write_consumers(stream->consumers, &noted.before);
    write_consumers(stream->serving, &noted.after);
    if (!are_equal(buf_slice(&noted.before), buf_slice(&noted.after), &told, &done))
        seed_fail("served: %.*s; but told: %.*s", SLICE_ARG(done), SLICE_ARG(told));
}

static void find_in_flight(Stream *stream, void *cookie) {
    *(uint64_t *)cookie += stream->group.in_flight;
}

void state_sim_note(void) {
    uint64_t in_flight = 0;
    sim_each_stream(find_in_flight, &in_flight);
    if (!in_flight)
        sim_each_stream(compare_sets, NULL);
    buf_clear(&noted.before);
    if (!in_flight)
        sim_each_stream(write_stream, &noted.before);
    noted.is_noted = !in_flight;
}

void state_sim_forget(void) {
    noted.is_noted = false;
}

void state_sim_compare(void) {
    Slice want, have;
    if (!noted.is_noted)
        return;
    noted.is_noted = false;
    buf_clear(&noted.after);
    sim_each_stream(write_stream, &noted.after);
    if (!are_equal(buf_slice(&noted.before), buf_slice(&noted.after), &want, &have))
        seed_fail("entries do not tell of: %.*s; but of: %.*s", SLICE_ARG(want), SLICE_ARG(have));
}
