#include "redis/request.h"

#include "base/assert.h"
#include "base/bytes.h"
#include "stream/index/packed.h"

enum {
    IS_RESP3 = 1,
    MAY_FLUSH = 2,
    MAY_PUBLISH = 4,
    HAS_TEXTS = 8,
    MAY_WRITE = 16,
    HAS_CLIENT = 32,
    REQUEST_END_BYTES = 18,
    ANSWER_END_BYTES = 20
};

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
    ASSERT(request->channel_bucket.len <= UINT8_MAX && request->client.len <= UINT8_MAX);
    if (request->client.len) {
        buf_append(out, request->client);
        buf_append_char(out, (char)request->client.len);
    }
    buf_append(out, request->texts);
    buf_append(out, request->channel_bucket);
    buf_append_char(out, (char)request->channel_bucket.len);
    bytes_append_u64(out, request->waiter);
    bytes_append_u32(out, request->value_bytes_max);
    bytes_append_u32(out, (uint32_t)request->texts.len);
    buf_append_char(
        out,
        (char)((request->is_resp3 ? IS_RESP3 : 0) | (request->may_flush ? MAY_FLUSH : 0) |
               (request->may_publish ? MAY_PUBLISH : 0) | (request->has_texts ? HAS_TEXTS : 0) |
               (request->may_write ? MAY_WRITE : 0) | (request->client.len ? HAS_CLIENT : 0)));
}

/* This moves the last len bytes of *from to *out_end. */
static bool cut_end(Slice *from, size_t len, Slice *out_end) {
    if (len > from->len)
        return false;
    *out_end = slice_from_at(*from, from->len - len);
    from->len -= len;
    return true;
}

bool request_parse(Slice body, Request *out_request) {
    Slice end, bucket, texts, len, client = {0};

    if (!cut_end(&body, REQUEST_END_BYTES, &end) || !cut_end(&body, (uint8_t)end.ptr[0], &bucket) ||
        !cut_end(&body, bytes_get_u32(end.ptr + 13), &texts))
        return false;
    const char flags = end.ptr[end.len - 1];
    if ((flags & HAS_CLIENT &&
         !(cut_end(&body, 1, &len) && cut_end(&body, (uint8_t)len.ptr[0], &client))) ||
        !body.len)
        return false;
    *out_request = (Request){.units = body,
                             .channel_bucket = bucket,
                             .texts = texts,
                             .client = client,
                             .waiter = bytes_get_u64(end.ptr + 1),
                             .value_bytes_max = bytes_get_u32(end.ptr + 9),
                             .is_resp3 = flags & IS_RESP3,
                             .may_write = flags & MAY_WRITE,
                             .may_flush = flags & MAY_FLUSH,
                             .may_publish = flags & MAY_PUBLISH,
                             .has_texts = flags & HAS_TEXTS};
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
    buf_append(out, answer->published);
    buf_append(out, answer->awaited);
    bytes_append_u32(out, (uint32_t)answer->watched.len);
    bytes_append_u32(out, (uint32_t)answer->published.len);
    bytes_append_u32(out, (uint32_t)answer->awaited.len);
    bytes_append_u32(out, answer->units);
    bytes_append_u32(out, answer->request_bytes);
}

bool call_answer_parse(Slice body, CallAnswer *out_answer) {
    CallAnswer answer = {0};
    Slice end;

    if (!cut_end(&body, ANSWER_END_BYTES, &end) ||
        !cut_end(&body, bytes_get_u32(end.ptr + 8), &answer.awaited) ||
        !cut_end(&body, bytes_get_u32(end.ptr + 4), &answer.published) ||
        !cut_end(&body, bytes_get_u32(end.ptr), &answer.watched))
        return false;
    answer.replies = body;
    answer.units = bytes_get_u32(end.ptr + 12);
    answer.request_bytes = bytes_get_u32(end.ptr + 16);
    *out_answer = answer;
    return true;
}
