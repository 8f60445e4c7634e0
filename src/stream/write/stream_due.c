/* Messages that were given another time to live after they were stored (HW.TOUCH). */
#include "stream/consumer/consumer_stream.h"
#include "stream/index/packed.h"
#include "stream/write/stream_parts.h"

static void set_flags(uint32_t *size, int64_t due_ns) {
    *size &= ~(uint32_t)(MSG_HAS_TTL | MSG_NEVER);
    *size |= due_ns == INT64_MAX ? MSG_NEVER : MSG_HAS_TTL;
}

static void remember(Stream *stream, uint64_t seq, int64_t due_ns) {
    map64_put(&stream->parts->expiry.given, seq, (void *)(intptr_t)due_ns);
}

void stream_set_due(Stream *stream, uint64_t seq, int64_t due_ns) {
    clock_step_forget_touch(&stream->parts->clock_step, seq);
    remember(stream, seq, due_ns);
    stream_queue_due(stream, seq, due_ns);
}

const Map64 *stream_given_dues(const Stream *stream) {
    return &stream->parts->expiry.given;
}

void stream_queue_due(Stream *stream, uint64_t seq, int64_t due_ns) {
    Expiry *expiry = &stream->parts->expiry;
    MsgSlot *slot = msg_index_edit(stream->index, seq);
    if (slot->size & MSG_HAS_TTL)
        expiry->ttl_live--;
    set_flags(&slot->size, due_ns);
    stream_await_ttl(stream, seq, due_ns);
    if (seq < expiry->age_seq)
        expiry->age_seq = seq; /* it may have been passed as one that never goes */
}

int64_t stream_given_due(const Stream *stream, uint64_t seq, int64_t due_ns, uint32_t *size) {
    const Map64 *all = &stream->parts->expiry.given;
    void *given = all->len ? map64_get(all, seq) : NULL;
    if (!given)
        return due_ns;
    due_ns = (int64_t)(intptr_t)given;
    set_flags(size, due_ns);
    return due_ns;
}

bool stream_due_is_current(const Stream *stream, uint64_t seq, int64_t due_ns) {
    const Map64 *all = &stream->parts->expiry.given;
    void *given = all->len ? map64_get(all, seq) : NULL;
    return !given || (int64_t)(intptr_t)given == due_ns;
}

void stream_dues_save(Stream *stream, Buf *out) {
    uint64_t seq;
    void *due;
    if (!stream->parts->expiry.given.len)
        return;
    packed_write_u64(out, stream->parts->expiry.given.len);
    for (size_t at = 0; map64_next(&stream->parts->expiry.given, &at, &seq, &due);) {
        packed_write_u64(out, seq);
        packed_write_i64(out, (int64_t)(intptr_t)due);
    }
}

Status stream_dues_load(Stream *stream, Slice bytes) {
    uint64_t count, seq;
    int64_t due_ns;
    if (!packed_read_u64(&bytes, &count))
        return ERR_CORRUPT;
    for (; count; count--) {
        if (!packed_read_u64(&bytes, &seq) || !packed_read_i64(&bytes, &due_ns) || due_ns <= 0)
            return ERR_CORRUPT;
        const MsgSlot *slot = msg_index_get(stream->index, seq);
        if (slot && stream->group.is_rebuilding && !(slot->size & MSG_UNSEEN))
            stream_set_due(stream, seq, due_ns); /* its record has only the first one */
        else if (slot)
            remember(stream, seq, due_ns); /* the queue has it, or gets it when the record comes */
        else if (!stream->group.is_index_file_lost)
            return ERR_CORRUPT;
    }
    return OK;
}
