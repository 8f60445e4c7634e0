#include "object/object_wire.h"

#include "base/limits.h"
#include "stream/index/packed.h"

enum { FRAME_ANSWER = 1, FRAME_FENCED = 2, FRAME_SLOTTED = 4, FRAME_KINDS = 8 };

static bool is_fenced(const ObjectFrame *frame) {
    return frame->is_answer ? frame->clock.now_ns != 0 : write_id_is_set(frame->history.id);
}

static void write_fence(Buf *out, const ObjectFrame *frame) {
    if (frame->is_answer) {
        packed_write_i64(out, frame->clock.led_ns);
        packed_write_u64(out, frame->clock.now_ns);
        packed_write_u64(out, frame->clock.receipts_end);
        return;
    }
    packed_write_u64(out, frame->history.id.high);
    packed_write_u64(out, frame->history.id.low);
    packed_write_u64(out, frame->history.may_have_stored);
    packed_write_u64(out, frame->history.receipts_end);
    packed_write_i64(out, frame->fence.led_ns);
    packed_write_u64(out, frame->fence.deadline_ns);
}

void object_frame_write_head(Buf *out, const ObjectFrame *frame) {
    packed_write_u64(out, (frame->is_answer ? FRAME_ANSWER : 0) |
                              (is_fenced(frame) ? FRAME_FENCED : 0) |
                              (frame->history.slot_attempt ? FRAME_SLOTTED : 0));
    packed_write_u64(out, frame->id);
    if (is_fenced(frame))
        write_fence(out, frame);
    if (frame->history.slot_attempt)
        packed_write_u64(out, frame->history.slot_attempt);
    if (frame->is_answer) {
        packed_write_u64(out, frame->end);
        packed_write_u64(out, frame->has_proposed);
        packed_write_u64(out, frame->result.status);
        packed_write_slice(out, frame->result.reason);
    } else {
        packed_write_slice(out, frame->verb);
        packed_write_slice(out, frame->stream);
    }
    packed_write_slice(out, frame->message.body);
    packed_write_u64(out, frame->message.chunk_count);
    for (size_t i = 0; i < frame->message.chunk_count; i++)
        packed_write_u64(out, frame->message.chunks[i].bytes.len);
}

static bool read_below(Slice *from, uint64_t limit, uint64_t *out_value) {
    return packed_read_u64(from, out_value) && *out_value < limit;
}

static bool read_fence(Slice *from, ObjectFrame *frame) {
    WriteHistory *history = &frame->history;
    uint64_t may_have_stored;

    if (frame->is_answer)
        return packed_read_i64(from, &frame->clock.led_ns) &&
               packed_read_u64(from, &frame->clock.now_ns) &&
               packed_read_u64(from, &frame->clock.receipts_end);
    if (!packed_read_u64(from, &history->id.high) || !packed_read_u64(from, &history->id.low) ||
        !read_below(from, 2, &may_have_stored))
        return false;
    history->may_have_stored = may_have_stored;
    return packed_read_u64(from, &history->receipts_end) &&
           packed_read_i64(from, &frame->fence.led_ns) &&
           packed_read_u64(from, &frame->fence.deadline_ns);
}

static bool read_outcome(Slice *from, ObjectFrame *frame) {
    uint64_t end, has_proposed, status;

    if (!read_below(from, ATTEMPT_ENDS, &end) || !read_below(from, 2, &has_proposed) ||
        !read_below(from, OBJECT_STATUSES, &status))
        return false;
    frame->end = (AttemptEnd)end;
    frame->has_proposed = has_proposed;
    frame->result.status = (ObjectStatus)status;
    return packed_read_slice(from, &frame->result.reason);
}

static bool read_chunks(Slice from, Shared *owner, Arena *arena, ObjectMessage *message) {
    uint64_t count, len;

    if (!read_below(&from, OBJECT_WIRE_CHUNKS_MAX + 1, &count) || count > from.len)
        return false;
    ObjectChunk *chunks = arena_alloc(arena, count * sizeof *chunks);
    for (size_t i = 0; i < count; i++) {
        if (!packed_read_u64(&from, &len))
            return false;
        chunks[i] = (ObjectChunk){.bytes.len = len, .owner = owner};
    }
    for (size_t i = 0; i < count; i++) {
        if (chunks[i].bytes.len > from.len)
            return false;
        chunks[i].bytes.ptr = from.ptr;
        from = slice_from_at(from, chunks[i].bytes.len);
    }
    message->chunks = chunks;
    message->chunk_count = count;
    return from.len == 0;
}

bool object_frame_parse(Slice bytes, Shared *owner, Arena *arena, ObjectFrame *out_frame) {
    ObjectFrame frame = {0};
    uint64_t kind;

    if (!read_below(&bytes, FRAME_KINDS, &kind) || !packed_read_u64(&bytes, &frame.id))
        return false;
    frame.is_answer = kind & FRAME_ANSWER;
    if (kind & FRAME_FENCED && !(read_fence(&bytes, &frame) && is_fenced(&frame)))
        return false;
    if (kind & FRAME_SLOTTED && (kind != (FRAME_SLOTTED | FRAME_FENCED) ||
                                 !packed_read_u64(&bytes, &frame.history.slot_attempt)))
        return false;
    if (frame.is_answer
            ? !read_outcome(&bytes, &frame)
            : !packed_read_slice(&bytes, &frame.verb) || !packed_read_slice(&bytes, &frame.stream))
        return false;
    if (frame.stream.len > LIMIT_NAME_BYTES || !packed_read_slice(&bytes, &frame.message.body) ||
        !read_chunks(bytes, owner, arena, &frame.message))
        return false;
    *out_frame = frame;
    return true;
}
