/* Any bytes as what holdwater-lua sends. A call is written again as it was, and a result that
 * passes the check is exactly one reply for the connection too. */
#include <assert.h>

#include "base/arena.h"
#include "proto/redis/resp_parse.h"
#include "proto/redis/script_frame.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_call(Slice body) {
    Arena *arena = arena_new_small();
    Buf written = {0};
    RedisArgs args;
    bool is_resp3;

    if (script_call_parse(body, arena, &is_resp3, &args)) {
        assert(args.len > 0);
        for (size_t i = 0; i < args.len; i++)
            script_write_arg(&written, args.at[i]);
        assert(slice_equal(buf_slice(&written), slice_from_at(body, 1)));
    }
    buf_done(&written);
    arena_free(arena);
}

static void check_result(Slice body, bool is_resp3) {
    ReplyCheck check = {body, is_resp3, 1};

    while (check.left)
        if (!reply_check_next(&check))
            return;
    assert(resp_reply_size(body) == body.len - check.rest.len);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    check_call(slice_from(data, size));
    check_result(slice_from(data, size), false);
    check_result(slice_from(data, size), true);
    return 0;
}
