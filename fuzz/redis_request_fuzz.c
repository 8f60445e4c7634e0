/* Any bytes are read without harm as the request or the answer of a Redis call. What is read can be
 * written, and reads the same again. */
#include "base/assert.h"
#include "redis/request.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

static void copy_units(Slice units, Arena *arena, Buf *out) {
    RequestItem unit, queued;

    while (request_read_unit(&units, arena, &unit)) {
        if (unit.args.len)
            request_write_args(out, unit.args);
        else
            request_write_multi(out, unit.watched, unit.count, unit.queue);
        while (request_read_queued(&unit.queue, arena, &queued))
            ASSERT(queued.args.len == 0 || queued.reply.len == 0);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len) {
    const Slice input = slice_from(bytes, len);
    Arena *arena = arena_new();
    Buf first = {0}, second = {0};
    Request request;
    CallAnswer answer;

    if (request_parse(input, &request)) {
        copy_units(request.units, arena, &first);
        copy_units(buf_slice(&first), arena, &second);
        ASSERT(slice_equal(buf_slice(&first), buf_slice(&second)));
    }
    if (call_answer_parse(input, &answer)) {
        buf_clear(&first);
        buf_append(&first, answer.replies);
        call_answer_write_end(&first, &answer);
        ASSERT(slice_equal(buf_slice(&first), input));
    }
    buf_done(&first);
    buf_done(&second);
    arena_free(arena);
    return 0;
}
