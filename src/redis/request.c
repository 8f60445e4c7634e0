#include "redis/request.h"

#include "base/bytes.h"
#include "stream/index/packed.h"

enum { IS_RESP3 = 1, MAY_FLUSH = 2, REQUEST_END_BYTES = 5, ANSWER_END_BYTES = 12 };

void request_write_args(Buf *out, RedisArgs args) {
    packed_write_u64(out, args.len);
    for (size_t i = 0; i < args.len; i++)
        packed_write_slice(out, args.at[i]);
}

void request_write_reply(Buf *out, Slice reply) {
    packed_write_u64(out, 0);
    packed_write_slice(out, reply);
}

void request_write_multi(Buf *out, Slice watched, uint64_t count, Slice queue) {
    packed_write_u64(out, 0);
    packed_write_slice(out, watched);
    packed_write_u64(out, count);
    packed_write_slice(out, queue);
}

void request_write_end(Buf *out, const Request *request) {
    bytes_append_u32(out, request->value_bytes_max);
    buf_append_char(
        out, (char)((request->is_resp3 ? IS_RESP3 : 0) | (request->may_flush ? MAY_FLUSH : 0)));
}

bool request_parse(Slice body, Request *out_request) {
    if (body.len <= REQUEST_END_BYTES)
        return false;
    const Slice units = slice_first(body, body.len - REQUEST_END_BYTES);
    const char flags = body.ptr[body.len - 1];
    *out_request =
        (Request){units, bytes_get_u32(body.ptr + units.len), flags & IS_RESP3, flags & MAY_FLUSH};
    return true;
}

static bool read_args(Slice *from, Arena *arena, RedisArgs *out_args) {
    uint64_t count;

    if (!packed_read_u64(from, &count) || count > from->len)
        return false;
    Slice *args = arena_alloc(arena, count * sizeof *args);
    for (size_t i = 0; i < count; i++)
        if (!packed_read_slice(from, &args[i]))
            return false;
    *out_args = (RedisArgs){args, count};
    return true;
}

bool request_read_unit(Slice *from, Arena *arena, RequestItem *out_item) {
    *out_item = (RequestItem){0};
    return read_args(from, arena, &out_item->args) &&
           (out_item->args.len ||
            (packed_read_slice(from, &out_item->watched) &&
             packed_read_u64(from, &out_item->count) && packed_read_slice(from, &out_item->queue)));
}

bool request_read_queued(Slice *from, Arena *arena, RequestItem *out_item) {
    *out_item = (RequestItem){0};
    return read_args(from, arena, &out_item->args) &&
           (out_item->args.len || packed_read_slice(from, &out_item->reply));
}

void call_answer_write_end(Buf *out, const CallAnswer *answer) {
    buf_append(out, answer->watched);
    bytes_append_u32(out, (uint32_t)answer->watched.len);
    bytes_append_u32(out, answer->units);
    bytes_append_u32(out, answer->request_bytes);
}

bool call_answer_parse(Slice body, CallAnswer *out_answer) {
    if (body.len < ANSWER_END_BYTES)
        return false;
    const Slice texts = slice_first(body, body.len - ANSWER_END_BYTES);
    const char *end = body.ptr + texts.len;
    const uint32_t watched_bytes = bytes_get_u32(end);
    if (watched_bytes > texts.len)
        return false;
    *out_answer = (CallAnswer){slice_first(texts, texts.len - watched_bytes),
                               slice_from_at(texts, texts.len - watched_bytes),
                               bytes_get_u32(end + 4), bytes_get_u32(end + 8)};
    return true;
}
