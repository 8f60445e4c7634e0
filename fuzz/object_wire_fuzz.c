/* A frame of a call that is read can be written, and reads the same again. */
#include "base/assert.h"
#include "object/object_wire.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

static void write_whole(Buf *out, const ObjectFrame *frame) {
    object_frame_write_head(out, frame);
    for (size_t i = 0; i < frame->message.chunk_count; i++)
        buf_append(out, frame->message.chunks[i].bytes);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len) {
    Arena *arena = arena_new_small();
    Buf first = {0}, second = {0};
    ObjectFrame frame;

    if (object_frame_parse(slice_from(bytes, len), NULL, arena, &frame)) {
        write_whole(&first, &frame);
        const bool is_read = object_frame_parse(buf_slice(&first), NULL, arena, &frame);
        ASSERT(is_read);
        write_whole(&second, &frame);
        ASSERT(slice_equal(buf_slice(&first), buf_slice(&second)));
    }
    buf_done(&first);
    buf_done(&second);
    arena_free(arena);
    return 0;
}
