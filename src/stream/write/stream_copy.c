/* Messages that bring their sequence and time: of restored streams; what RECORD_COPY and
 * RECORD_SKIP do. Those of mirrors and sources: source_apply.c. */
#include <string.h>

#include "base/bytes.h"
#include "stream/call/remote_request.h"
#include "stream/write/lease_ops.h"
#include "stream/write/stream_propose.h"
#include "stream/write/stream_write.h"

enum { DUE_AT = 16, IS_LEASED_AT = 24 }; /* in the prefix */

static void put_prefix(char *to, uint64_t seq, int64_t time_ns) {
    bytes_put_u64(to, seq);
    bytes_put_u64(to + 8, (uint64_t)time_ns);
    memset(to + 16, 0, COPY_PREFIX_BYTES - 16);
}

static void propose(Stream *stream, const Record *draft) {
    ProposalContext context = {.kind = PROPOSED_COPY};
    stream_submit(stream, draft, &context);
}

/* What a source has copied is no lease there, nor in a mirror of that stream. */
bool stream_copy_is_leased(const Stream *stream, const PubHeaders *ask) {
    const StreamConfig *config = stream->config;
    if (!ask->lease.len)
        return false;
    const bool may_hold = config->retention == RETENTION_LIMITS ||
                          (!config->has_mirror && jetstream_has_level(stream->js, LIMITS_LEVEL));
    return may_hold && !config->allow_msg_counter &&
           !((config->has_mirror || config->source_count) && ask->stream_source.len) &&
           (!config->has_mirror || jetstream_has_level(stream->js, MIRROR_LEASES_LEVEL));
}

void stream_propose_copy(Stream *stream, const StoredMsg *msg, CopyEnd end) {
    ASSERT_HOME(&stream->group);
    char *payload = arena_alloc(stream->group.home->turn, COPY_PREFIX_BYTES + msg->payload.len);
    put_prefix(payload, msg->seq, msg->time_ns);
    bytes_put_u64(payload + DUE_AT, (uint64_t)end.due_ns);
    bytes_put_u64(payload + IS_LEASED_AT, end.is_leased);
    if (msg->payload.len)
        memcpy(payload + COPY_PREFIX_BYTES, msg->payload.ptr, msg->payload.len);
    if (end.is_leased)
        stream->js->leases->propose_keeping(stream, stream_clock(stream));
    propose(stream,
            &(Record){.type = RECORD_COPY,
                      .time_ns = stream_clock(stream),
                      .subject = msg->subject,
                      .headers = msg->headers,
                      .payload = slice_from(payload, COPY_PREFIX_BYTES + msg->payload.len)});
}

void stream_propose_skip(Stream *stream, uint64_t seq, int64_t time_ns) {
    ASSERT_HOME(&stream->group);
    char payload[COPY_PREFIX_BYTES];
    put_prefix(payload, seq, time_ns);
    propose(stream, &(Record){.type = RECORD_SKIP,
                              .time_ns = stream_clock(stream),
                              .payload = slice_from(payload, sizeof payload)});
}

void stream_propose_restored_jump(Stream *stream, Slice jump) {
    propose(stream,
            &(Record){.type = RECORD_JUMP, .time_ns = stream_clock(stream), .payload = jump});
}

void stream_propose_removed(Stream *stream, uint64_t seq) {
    char payload[9] = {0};
    bytes_put_u64(payload, seq);
    propose(stream, &(Record){.type = RECORD_DELETE,
                              .time_ns = stream_clock(stream),
                              .payload = slice_from(payload, sizeof payload)});
}

void stream_propose_restored(Stream *stream, Slice consumer) {
    propose(stream, &(Record){.type = RECORD_CONSUMER_RESTORE,
                              .time_ns = stream_clock(stream),
                              .payload = consumer});
}

void stream_copy_completed(Stream *stream, const Record *record) {
    Record whole = *record;
    RecordRef ref;
    if (record_ref_read(record, &ref))
        whole.payload = slice_from(NULL, COPY_PREFIX_BYTES + ref.len);
    stream_note_completed(stream, &whole);
}

static void skip_to(Stream *stream, uint64_t last_seq) {
    StreamState *state = &stream->state;
    state->last_seq = last_seq;
    if (state->messages == 0)
        state->first_seq = last_seq + 1;
}

void stream_apply_skip(Stream *stream, const Record *record) {
    if (record->payload.len != COPY_PREFIX_BYTES)
        return;
    uint64_t seq = bytes_get_u64(record->payload.ptr);
    int64_t time_ns = (int64_t)bytes_get_u64(record->payload.ptr + 8);
    const StreamState *state = &stream->state;
    if (seq < state->last_seq || (seq == state->last_seq && state->messages) || seq == UINT64_MAX)
        return; /* an empty stream may only learn where it begins */
    skip_to(stream, seq);
    if (time_ns != TIME_ZERO)
        stream->state.last_time_ns = time_ns;
}

StoreMsg stream_copy_of(const Entry *entry, const Record *message, const PubHeaders *ask) {
    return (StoreMsg){.subject = message->subject,
                      .headers = message->headers,
                      .payload = entry->ref ? entry->ref->payload : message->payload,
                      .ask = ask,
                      .time_ns = message->time_ns,
                      .place = entry->place,
                      .owner = entry->owner,
                      .blob = entry->ref ? entry->ref->blob : NULL,
                      .is_copy = true,
                      .rolls_up = stream_record_rolls_up(message)};
}

/* The message was stored as seq; before: as in LeaseOps.on_stored. */
static void apply_end(Stream *stream, const Record *record, StoreMsg store, uint64_t before,
                      uint64_t seq) {
    int64_t due_ns = (int64_t)bytes_get_u64(record->payload.ptr + DUE_AT);
    bool is_leased = bytes_get_u64(record->payload.ptr + IS_LEASED_AT) != 0;

    if (due_ns > 0 && msg_index_get(stream->index, seq))
        stream_set_due(stream, seq, due_ns);
    if (!is_leased && !stream->leases)
        return;
    store.ask = is_leased ? store.ask : NULL;
    store.time_ns = record->time_ns;
    stream->js->leases->on_stored(stream, &store, before, seq);
}

void stream_apply_copy(Stream *stream, const Entry *entry) {
    Record message = *entry->record;
    PubHeaders headers, *ask = NULL;
    StoredMsg stored;
    uint64_t seq;

    /* The rest was made sure of by whoever proposed it; these bytes may come from a disk. */
    if (!stream_unwrap(&message, &seq) || seq <= stream->state.last_seq || seq == UINT64_MAX ||
        message.subject.len == 0 || message.headers.len + message.payload.len > MSG_LEN_MASK)
        return;
    if (message.headers.len) {
        pub_headers_parse(message.headers, &headers);
        ask = &headers;
    }
    if (seq > stream->state.last_seq + 1)
        skip_to(stream, seq - 1);
    StoreMsg store = stream_copy_of(entry, &message, ask);
    uint64_t before = stream->leases ? stream_last_of(stream, message.subject) : 0;
    bool is_live = stream_store(stream, &store, &stored);
    apply_end(stream, entry->record, store, before, seq);
    stream_remember_msg_id(stream, ask, seq, message.time_ns);
    if (is_live)
        consumer_set_on_stored(stream->serving, &stored);
}
