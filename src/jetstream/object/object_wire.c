#include "jetstream/object/object_wire.h"

#include "base/limits.h"
#include "jetstream/index/packed.h"

void object_frame_write_head(Buf *out, const ObjectFrame *frame) {
    packed_write_u64(out, frame->is_answer);
    packed_write_u64(out, frame->id);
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
    uint64_t is_answer;

    if (!read_below(&bytes, 2, &is_answer) || !packed_read_u64(&bytes, &frame.id))
        return false;
    frame.is_answer = is_answer;
    if (is_answer
            ? !read_outcome(&bytes, &frame)
            : !packed_read_slice(&bytes, &frame.verb) || !packed_read_slice(&bytes, &frame.stream))
        return false;
    if (frame.stream.len > LIMIT_NAME_BYTES || !packed_read_slice(&bytes, &frame.message.body) ||
        !read_chunks(bytes, owner, arena, &frame.message))
        return false;
    *out_frame = frame;
    return true;
}
