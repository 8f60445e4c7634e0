#include "cluster_retention.h"

#include "base/bytes.h"
#include "journal/offline.h"
#include "journal/raft/replica_renew.h"
#include "machine_sim.h"
#include "proto/headers.h"
#include "proto/timefmt.h"
#include "stream/consumer/consumer.h"
#include "stream/write/lease_ops.h"
#include "stream/write/stream_parts.h"

static const Record *applying; /* NULL: none */
static Stream *applied_to;
static uint64_t last_seq_before;

static bool is_replaying_replica(const Stream *stream) {
    return stream->is_replicated && !world.servers[machine_entered()].is_up;
}

/* A replica that has guessed at lost entries or lacks all checkpoints numbers its messages wrongly,
 * and is discarded. */
static Fate *fate_of(const Stream *stream, uint64_t seq) {
    static Fate unrecorded;
    Book *book = ledger_book_of(stream);
    if ((stream->group.has_guessed || journal_catalog_loss(stream->js->journal)) &&
        is_replaying_replica(stream))
        return &unrecorded;
    return book && seq < VALUES_MAX ? &book->fates[seq] : &unrecorded;
}

static Slice subject_at(Stream *stream, uint64_t seq) {
    Slice subject;
    return stream_subject_of(stream, seq, &subject) == OK ? subject : (Slice){0};
}

static bool is_expired(Stream *stream, uint64_t seq) {
    int64_t now_ns = applying ? applying->time_ns : stream->clock_ns;
    const Fate *fate = fate_of(stream, seq);

    /* The stream's clock was set back, and the message ages from then on. */
    if (stream->parts->clock_step.at_ns && now_ns + CLOCK_STEP_NS_MIN < fate->stored_ns)
        now_ns = fate->stored_ns + (now_ns - stream->parts->clock_step.at_ns);
    return ledger_is_expired(fate, stream->config->max_age_ns, now_ns);
}

static bool exceeds(uint64_t count, int64_t limit) {
    return limit > 0 && count > (uint64_t)limit;
}

static bool is_oldest_beside_leases(Stream *stream, uint64_t seq) {
    uint64_t first = stream->state.first_seq;
    while (first && first < seq && stream_is_kept_lease(stream, first))
        first = msg_index_next(stream->index, first + 1);
    return first == seq;
}

static bool is_over_a_limit(Stream *stream, uint64_t seq, Slice subject) {
    const StreamConfig *config = stream->config;
    SubjectState of_subject;
    stream_subject_state(stream, subject, &of_subject);
    if (seq == of_subject.first_seq && exceeds(of_subject.count, config->max_msgs_per_subject))
        return true;
    return is_oldest_beside_leases(stream, seq) &&
           (exceeds(stream->state.messages, config->max_msgs) ||
            exceeds(stream->state.bytes, config->max_bytes));
}

static bool is_rolled_up(const Stream *stream, uint64_t seq, Slice subject) {
    Slice scope;
    return applying && applying->type == RECORD_PUBLISH && seq <= last_seq_before &&
           stream->state.last_seq > last_seq_before &&
           header_get(applying->headers, LIT("Nats-Rollup"), &scope) &&
           (slice_equal(scope, LIT("all")) || slice_equal(subject, applying->subject));
}

/* An empty subject is one that is not known: only a consumer of everything is sure to want it. */
static bool has_no_interest(const Stream *stream, uint64_t seq, Slice subject) {
    if (stream->config->retention != RETENTION_INTEREST)
        return false;
    for (size_t i = 0; i < stream->consumers->all.len; i++) {
        const Consumer *consumer = stream->consumers->all.at[i];
        const Filters filters = consumer_filters(consumer);
        if (ledger_is_unacked(consumer, seq) && filters_match(&filters, subject))
            return false;
    }
    return true;
}

void retention_on_removal(Stream *stream, uint64_t seq) {
    Fate *fate = fate_of(stream, seq);
    if (fate->may_be_gone)
        return;
    Slice subject = subject_at(stream, seq);
    fate->may_be_gone = is_expired(stream, seq) || is_over_a_limit(stream, seq, subject) ||
                        is_rolled_up(stream, seq, subject) || has_no_interest(stream, seq, subject);
}

static void note_purge(Stream *stream, Slice filter, uint64_t below, uint64_t keep) {
    const Filters filters = {&filter, filter.len > 0};
    for (uint64_t seq = stream->state.last_seq; seq && seq >= stream->state.first_seq;
         seq = msg_index_prev(stream->index, seq - 1)) {
        if (!msg_index_get(stream->index, seq) || !filters_match(&filters, subject_at(stream, seq)))
            continue;
        if (keep)
            keep--;
        else if (!below || seq < below)
            fate_of(stream, seq)->may_be_gone = true;
    }
}

/* The earliest time counts, as a replica may apply an older entry after another has a newer one. */
static void note_ttl(Fate *fate, int64_t due_ns) {
    if (!fate->expires_ns || due_ns < fate->expires_ns)
        fate->expires_ns = due_ns;
}

void retention_begin_entry(Stream *stream, const Record *record) {
    const char *numbers = record->payload.ptr;
    applying = record;
    applied_to = stream;
    last_seq_before = stream_next_seq(stream) - 1;
    if (record->type == RECORD_PURGE)
        note_purge(stream, record->subject, bytes_get_u64(numbers), bytes_get_u64(numbers + 8));
    if (record->type == RECORD_DELETE)
        fate_of(stream, bytes_get_u64(numbers))->may_be_gone = true;
}

static bool is_of_transaction(const Record *record) {
    return record->type >= RECORD_TXN && record->type <= RECORD_TXN_OUTCOME;
}

static void note_superseded(Stream *stream, Slice subject) {
    SubjectState state;
    stream_subject_state(stream, subject, &state);
    if (state.count > 1)
        fate_of(stream, state.first_seq)->is_superseded = true;
}

static void note_stored(Stream *stream, const Record *record, uint64_t seq) {
    Fate *fate = fate_of(stream, seq);
    bool is_publish = record->type == RECORD_PUBLISH;
    bool is_of_client = is_publish ? record->payload.len > 0
                                   : record->type == RECORD_BATCH || record->type == RECORD_COPY ||
                                         is_of_transaction(record);
    Slice ttl;
    int64_t ttl_ns;
    fate->stored_ns = record->time_ns;
    if (!is_of_client || (!msg_index_get(stream->index, seq) &&
                          has_no_interest(stream, seq, is_publish ? record->subject : (Slice){0})))
        fate->may_be_gone = true;
    if (is_publish && header_get(record->headers, LIT("Nats-TTL"), &ttl))
        note_ttl(fate, duration_parse(ttl, &ttl_ns) == OK ? record->time_ns + ttl_ns : INT64_MAX);
}

void retention_catch_up(void) {
    for (uint64_t seq = last_seq_before + 1; applying && seq <= applied_to->state.last_seq; seq++)
        note_stored(applied_to, applying, seq);
}

void retention_end_entry(Stream *stream) {
    const Record *record = applying;
    Book *book = ledger_book_of(stream);
    SubjectState of_subject;
    retention_catch_up();
    applying = NULL;
    /* A start that reads a damaged log may number messages wrongly, and discards them. A stopped
     * replica applies its uncommitted entries too, for its archive alone. */
    if (book && !is_replaying_replica(stream) && !journal_is_stopped(&stream->group) &&
        stream->state.last_seq > book->last_applied)
        book->last_applied = stream->state.last_seq;
    if (book && stream->config->max_age_ns > 0)
        book->max_age_ns = stream->config->max_age_ns;
    for (uint64_t seq = last_seq_before + 1;
         is_of_transaction(record) && seq <= stream->state.last_seq; seq++)
        note_superseded(stream, subject_at(stream, seq));
    if (record->type != RECORD_PUBLISH && record->type != RECORD_REFRESH)
        return;
    stream_subject_state(stream, record->subject, &of_subject);
    if (record->type == RECORD_REFRESH && of_subject.count)
        note_ttl(fate_of(stream, of_subject.last_seq),
                 record->time_ns + (int64_t)bytes_get_u64(record->payload.ptr + 8));
    note_superseded(stream, record->subject);
}
