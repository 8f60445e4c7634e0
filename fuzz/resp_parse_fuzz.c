/* Any bytes as Redis requests: they are read alike whole and in pieces, and a request that is
 * written as an array is read again as it was. */
#include <assert.h>

#include "proto/redis/resp_parse.h"
#include "proto/redis/resp_write.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { BYTES_MAX = 1024 };

static void check_same(const RespRequest *a, const RespRequest *b) {
    assert(a->args.len == b->args.len);
    for (size_t i = 0; i < a->args.len; i++)
        assert(slice_equal(a->args.at[i], b->args.at[i]));
}

static void check_written(const RespRequest *request) {
    RespParser parser = {.bytes_max = SIZE_MAX};
    RespRequest again = {0};
    Buf written = {0};

    resp_write_array((RespOut){&written}, request->args.len);
    for (size_t i = 0; i < request->args.len; i++)
        resp_write_bulk((RespOut){&written}, request->args.at[i]);
    const RespParse parse = resp_parse(&parser, buf_slice(&written), &again);
    assert(parse == RESP_PARSED && again.size == written.len);
    assert(resp_reply_size(buf_slice(&written)) == written.len);
    check_same(request, &again);
    resp_request_done(&again);
    buf_done(&written);
}

/* The parser gets only as many bytes as it has asked for. */
static RespParse parse_in_pieces(RespParser parser, Slice data, RespRequest *out) {
    for (size_t len = 1;; len = out->size) {
        const RespParse parse = resp_parse(&parser, slice_first(data, len), out);
        if (parse != RESP_MORE || len >= data.len)
            return parse;
        assert(out->size > len);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const RespParser fresh = {.bytes_max = BYTES_MAX, .is_stranger = size % 2};
    RespRequest whole = {0}, pieced = {0};
    Slice rest = slice_from(data, size);

    assert(resp_reply_size(rest) <= size);
    for (RespParser parser = fresh; rest.len; rest = slice_from_at(rest, whole.size)) {
        const RespParse parse = resp_parse(&parser, rest, &whole);
        const RespParse in_pieces = parse_in_pieces(fresh, rest, &pieced);
        assert(parse == in_pieces);
        if (parse != RESP_PARSED)
            break;
        assert(whole.size > 0 && whole.size <= rest.len && whole.size == pieced.size);
        check_same(&whole, &pieced);
        check_written(&whole);
    }
    resp_request_done(&whole);
    resp_request_done(&pieced);
    return 0;
}
