#include "stream/write/entry_blocks.h"

#include "base/bytes.h"
#include "stream/consumer/consumer_delta.h"
#include "stream/index/packed.h"
#include "stream/message/derived_markers.h"
#include "stream/write/batch/round_entry.h"
#include "stream/write/batch/stream_batch.h"
#include "stream/write/batch/txn_entry.h"
#include "stream/write/expired.h"
#include "stream/write/lease_ops.h"
#include "stream/write/stream_parts.h"

/* ---- messages that are stored ---- */

/* The stream's limits push its first message out, and the second one takes its place. */
static bool has_pushed_out(Stream *stream, const Record *message) {
    const StreamConfig *config = stream->config;
    const StreamState *state = &stream->state;

    if ((config->max_msgs <= 0 || state->messages < (uint64_t)config->max_msgs) &&
        (config->max_bytes <= 0 ||
         state->bytes + record_bytes(message) <= (uint64_t)config->max_bytes))
        return true;
    const uint64_t first = stream_first_evictable(stream);
    return !first || (stream_index_has_message(stream, first) &&
                      stream_index_has_message(stream, msg_index_next(stream->index, first + 1)));
}

static bool has_stored(Stream *stream, const Record *message) {
    const unsigned removed = stream_record_rolls_up(message)
                                 ? STREAM_DROPS_PER_TURN
                                 : stream->config->max_msgs_per_subject > 0;
    return stream_index_has_subject(stream, message->subject, removed) &&
           has_pushed_out(stream, message);
}

static bool has_members(Stream *stream, const Record *batch) {
    Record member;
    bool has_all = true;

    for (size_t at = 0; batch_next_member(batch, 0, &at, &member, &(LogPosition){0});)
        has_all &= has_stored(stream, &member);
    return has_all;
}

static bool has_operations(Stream *stream, const Record *txn) {
    Slice ops = txn->headers;
    TxnChain chain;
    TxnOp op;
    uint64_t count;
    bool has_all = true;

    if ((txn->type == RECORD_TXN_PART && !txn_chain_read(&ops, &chain)) ||
        !packed_read_u64(&ops, &count))
        return true;
    for (; count && txn_op_read(&ops, &op); count--)
        has_all &=
            stream_index_has_subject(stream, op.subject, op.clears ? STREAM_DROPS_PER_TURN : 1);
    return has_all;
}

/* ---- other entries ---- */

/* A replica compares deliveries with the consumer's filters, and an ack may remove its message. */
static bool has_consumed(Stream *stream, const Record *record) {
    const bool removes = stream->config->retention != RETENTION_LIMITS;
    uint64_t page = 0;
    bool has_all = true;
    DeltaOp op;

    if (!removes && !stream->is_replicated)
        return true;
    for (DeltaReader reader = delta_read(record->payload); delta_next(&reader, &op);)
        if (op.kind == DELTA_DELIVERED ? stream->is_replicated : removes)
            has_all &= stream_index_has_next(stream, op.sseq, &page);
    return has_all;
}

static bool has_deleted(Stream *stream, const Record *record) {
    const uint64_t seq = record->payload.len >= sizeof seq ? bytes_get_u64(record->payload.ptr) : 0;
    return stream_index_has_message(stream, seq);
}

bool entry_has_blocks(Stream *stream, const Record *record) {
    if (!stream->index->base)
        return true;
    switch (record->type) {
    case RECORD_PUBLISH:
    case RECORD_COPY:
        return has_stored(stream, record);
    case RECORD_BATCH:
        return has_members(stream, record);
    case RECORD_ROUND:
        return (int)round_entry_has_cleared(stream, record) & (int)has_members(stream, record);
    case RECORD_TXN:
    case RECORD_TXN_PART:
    case RECORD_TXN_PRIVATE:
        return has_operations(stream, record);
    case RECORD_CONSUMER_STATE:
        return has_consumed(stream, record);
    case RECORD_DELETE:
        return has_deleted(stream, record);
    case RECORD_REFRESH:
        return stream_index_has_subject(stream, record->subject, 0);
    default: /* a purge and a search try each of their steps */
        return true;
    }
}

/* ---- expiry ---- */

typedef struct Expiring {
    Stream *stream;
    int64_t now_ns;
    uint64_t left, page;
    bool has_all;
} Expiring;

static void try_aged(void *cookie) {
    Expiring *all = cookie;
    Stream *stream = all->stream;
    const uint64_t end = msg_index_base_end(stream->index);

    for (uint64_t seq = stream->parts->expiry.age_seq;
         (seq = msg_index_next(stream->index, seq)) && seq < end; seq++, all->left--) {
        if (!all->left || msg_index_get_as_stored(stream->index, seq)->time_ns >
                              all->now_ns - stream->config->max_age_ns) {
            (void)msg_index_get(stream->index, seq); /* the first one that stays */
            return;
        }
        all->has_all &= stream_index_has_next(stream, seq, &all->page);
    }
}

/* Those that are due lie at the top of the heap. */
static void try_due(Expiring *all, const TtlQueue *queue, size_t at) {
    if (at >= queue->len || queue->heap[at].due_ns > all->now_ns || !all->left)
        return;
    for (uint64_t seq = queue->heap[at].seq; seq && all->left;
         seq = marker_run_next(all->stream, seq), all->left--)
        all->has_all &= stream_index_has_message(all->stream, seq);
    try_due(all, queue, 2 * at + 1);
    try_due(all, queue, 2 * at + 2);
}

bool expiry_has_blocks(Stream *stream, int64_t now_ns, uint64_t max) {
    if (!stream->index->base || !stream_may_expire(stream))
        return true;
    Expiring all = {.stream = stream, .now_ns = now_ns, .left = max, .has_all = true};
    if (stream->config->max_age_ns > 0 && !stream_index_try(stream, try_aged, &all))
        return false;
    if (stream->config->allow_msg_ttl)
        try_due(&all, &stream->parts->expiry.ttls, 0);
    return all.has_all;
}

/* Where expiry takes an entry, the decision asks only when the first message is due. */
bool draft_has_blocks(Stream *stream, const Record *draft) {
    if (!stream->index->base)
        return true;
    const bool expires = !stream->group.in_flight && !stream_expires_by_entry(stream);
    return entry_has_blocks(stream, draft) &&
           expiry_has_blocks(stream, draft->time_ns, expires ? STREAM_EXPIRE_PER_TICK : 0);
}
