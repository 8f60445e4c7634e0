/* Answers HW.ELEMENTS: a page of the elements of a Redis collection. It asks by a RedisCall, first
 * for the key's type, and then for its length and the page in one MULTI. */
#include "base/mem.h"
#include "jetstream/extension/hw_api.h"
#include "proto/base64.h"
#include "proto/bucket.h"
#include "proto/json_members.h"
#include "proto/redis/collection_json.h"
#include "proto/redis/redis_key.h"
#include "proto/redis/resp_parse.h"
#include "proto/subject.h"
#include "redis/redis_call.h"
#include "stream/call/misspelt_fields.h"
#include "stream/message/stream_wait.h"

enum {
    ELEMENTS_MAX = 100,
    /* An element is cut off beyond so many bytes. Each of its texts counts a few more. */
    ELEMENT_BYTES_MAX = 4096,
    TEXT_COST_BYTES = 4,
};

typedef struct ElementsBody {
    Slice subject, cursor;
    uint64_t limit;
} ElementsBody;

static const JsonField body_rows[] = {
    JSON_ROW(ElementsBody, subject, "subject", JSON_STRING),
    JSON_ROW(ElementsBody, cursor, "cursor", JSON_STRING),
    JSON_ROW(ElementsBody, limit, "limit", JSON_UINT),
};
static const JsonSchema body_schema = JSON_SCHEMA("ElementsRequest", body_rows);

typedef struct ElementsRead {
    ApiCall *call;
    Wait end_of_stream;
    RedisCall redis;
    RedisAccess access;
    Buf key, cursor;
    uint64_t limit, first_rank;
    CollectionType type;
} ElementsRead;

/* The result is the call, which the caller ends. */
static ApiCall *read_free(ElementsRead *read) {
    ApiCall *call = read->call;

    wait_cancel(&read->end_of_stream);
    redis_call_done(&read->redis);
    buf_done(&read->key);
    buf_done(&read->cursor);
    mem_free(read);
    return call;
}

static void refuse(ElementsRead *read, Slice why) {
    const ApiError error = api_error_with(api_arena(read->call), HWNoElementsF, why);
    api_reply_error(read_free(read), error);
}

/* ---- replies in RESP2, which the bucket's leader has written ---- */

static Slice take_line(Slice *replies) {
    const Slice line = slice_first(*replies, slice_find(*replies, '\r'));

    *replies = slice_from_at(*replies, line.len + 2);
    return slice_from_at(line, 1);
}

/* This takes an integer, or the start of an array or a string. */
static uint64_t take_number(Slice *replies) {
    uint64_t number;
    return slice_parse_u64(take_line(replies), &number) == OK ? number : 0;
}

static Slice take_text(Slice *replies) {
    const uint64_t len = take_number(replies);
    const Slice text = slice_first(*replies, len);

    *replies = slice_from_at(*replies, text.len + 2);
    return text;
}

/* True means that the next reply is an error, and that read has ended. */
static bool refuse_if_error(ElementsRead *read, Slice replies) {
    if (!slice_starts_with(replies, LIT("-")))
        return false;
    refuse(read, take_line(&replies));
    return true;
}

static bool has_failed(ElementsRead *read, const RedisAnswer *answer) {
    if (!answer->is_lost)
        return refuse_if_error(read, answer->replies);
    api_reply_error(read_free(read), api_error(JSClusterNotAvailErr));
    return true;
}

/* ---- the page ---- */

/* first is the id of a stream's entry, or empty. So many texts follow in replies. */
static void write_element(Buf *out, Slice first, uint64_t count, Slice *replies) {
    size_t room = ELEMENT_BYTES_MAX;
    bool is_cut = false;

    buf_append_char(out, '{');
    json_add_text_unless_empty(out, "id", first);
    json_add_name(out, "texts");
    buf_append_char(out, '[');
    for (uint64_t i = 0; i < count && replies->len; i++) {
        const Slice text = take_text(replies), shown = slice_first(text, room);
        if (is_cut || room == 0) {
            is_cut = true;
            continue;
        }
        buf_append(out, i ? LIT(",\"") : LIT("\""));
        base64_write(out, shown);
        buf_append_char(out, '"');
        is_cut = shown.len < text.len;
        room -= shown.len + TEXT_COST_BYTES < room ? shown.len + TEXT_COST_BYTES : room;
    }
    buf_append_char(out, ']');
    json_add_true_if(out, "cut", is_cut);
    buf_append_char(out, '}');
}

/* This adds the members "elements" and "next". */
static void write_page(Buf *out, const ElementsRead *read, uint64_t length, Slice replies) {
    const bool is_scan = read->type == COLLECTION_HASH || read->type == COLLECTION_SET;
    const uint64_t width = read->type == COLLECTION_HASH || read->type == COLLECTION_ZSET ? 2 : 1;
    Slice next = {0}, id = {0};
    char digits[24];

    if (is_scan) {
        (void)take_number(&replies);
        next = take_text(&replies);
    }
    const uint64_t found = take_number(&replies) / width;
    /* XRANGE was asked for one entry more, with which the next page begins. */
    const uint64_t count = is_scan || found < read->limit ? found : read->limit;
    json_add_name(out, "elements");
    buf_append_char(out, '[');
    for (uint64_t i = 0; i < found && replies.len; i++) {
        if (read->type == COLLECTION_STREAM) {
            (void)take_number(&replies);
            id = take_text(&replies);
        }
        if (i == count) {
            next = id;
            break;
        }
        buf_append(out, i ? LIT(",") : LIT(""));
        write_element(out, id, id.len ? take_number(&replies) : width, &replies);
    }
    buf_append_char(out, ']');
    if (!is_scan && read->type != COLLECTION_STREAM && read->first_rank + count < length)
        next = slice_from(digits, u64_to_decimal(read->first_rank + count, digits));
    if (!slice_equal(next, LIT("0")))
        json_add_text_unless_empty(out, "next", next);
}

static void on_page(RedisCall *redis, const RedisAnswer *answer) {
    ElementsRead *read = CONTAINER_OF(redis, ElementsRead, redis);
    Slice replies = answer->replies;
    Buf out = {0};

    if (has_failed(read, answer))
        return;
    (void)take_number(&replies);
    if (refuse_if_error(read, replies))
        return;
    const uint64_t length = take_number(&replies);
    if (refuse_if_error(read, replies))
        return;
    api_begin(read->call, &out);
    json_add_text(&out, "kind", COLLECTION_TYPE_NAMES[read->type]);
    json_add_u64(&out, "length", length);
    write_page(&out, read, length, replies);
    api_finish(read_free(read), &out);
}

/* ---- asking ---- */

static Slice decimal(const ElementsRead *read, uint64_t number) {
    char digits[24];
    return arena_copy(api_arena(read->call), slice_from(digits, u64_to_decimal(number, digits)));
}

static void queue_words(RedisQueue *queue, const Slice *words, size_t count) {
    const RedisCommand *command = redis_command_find(words[0]);

    ASSERT(command != NULL && command->kind == REDIS_KIND_DATABASE);
    redis_queue_add_command(queue, command, (RedisArgs){words, count});
}
#define QUEUE(queue, ...)                                                                          \
    queue_words(queue, (const Slice[]){__VA_ARGS__},                                               \
                sizeof((const Slice[]){__VA_ARGS__}) / sizeof(Slice))

static void queue_page(RedisQueue *queue, const ElementsRead *read) {
    static const Slice lengths[COLLECTION_TYPES] = {[COLLECTION_LIST] = LIT("llen"),
                                                    [COLLECTION_HASH] = LIT("hlen"),
                                                    [COLLECTION_SET] = LIT("scard"),
                                                    [COLLECTION_ZSET] = LIT("zcard"),
                                                    [COLLECTION_STREAM] = LIT("xlen")};
    const Slice key = buf_slice(&read->key), cursor = buf_slice(&read->cursor);
    const Slice last = decimal(read, read->first_rank + read->limit - 1);

    QUEUE(queue, lengths[read->type], key);
    if (read->type == COLLECTION_LIST)
        QUEUE(queue, LIT("lrange"), key, cursor, last);
    else if (read->type == COLLECTION_ZSET)
        QUEUE(queue, LIT("zrange"), key, cursor, last, LIT("withscores"));
    else if (read->type == COLLECTION_STREAM)
        QUEUE(queue, LIT("xrange"), key, cursor, LIT("+"), LIT("count"),
              decimal(read, read->limit + 1));
    else
        QUEUE(queue, read->type == COLLECTION_HASH ? LIT("hscan") : LIT("sscan"), key, cursor,
              LIT("count"), decimal(read, read->limit));
}

static void on_type(RedisCall *redis, const RedisAnswer *answer) {
    ElementsRead *read = CONTAINER_OF(redis, ElementsRead, redis);
    Slice replies = answer->replies;
    RedisQueue queue = {0};

    if (has_failed(read, answer))
        return;
    const Slice name = take_line(&replies);
    while (read->type < COLLECTION_TYPES && !slice_equal(name, COLLECTION_TYPE_NAMES[read->type]))
        read->type++;
    if (slice_equal(name, LIT("none")))
        return api_reply_error(read_free(read), api_error(JSNoMessageFoundErr));
    if (read->type == COLLECTION_TYPES)
        return refuse(read, LIT("the key is no collection"));
    if ((read->type == COLLECTION_LIST || read->type == COLLECTION_ZSET) &&
        slice_parse_u64(buf_slice(&read->cursor), &read->first_rank) != OK)
        return refuse(read, LIT("the cursor is not of this key"));
    queue_page(&queue, read);
    redis_call_add_multi(redis, &queue, (Slice){0});
    buf_done(&queue.bytes);
    redis->done = on_page;
    redis_call_send(redis, &read->access);
}

static void on_end_of_stream(Wait *wait, WaitEnd end) {
    stream_end_call(read_free(CONTAINER_OF(wait, ElementsRead, end_of_stream)), end);
}

static void begin(ApiCall *call, Stream *stream, const ElementsBody *body) {
    const Slice bucket = slice_from_at(call->stream, strlen(KV_STREAM_PREFIX));
    const Slice start = bucket_kv_subject(api_arena(call), bucket, LIT(""));
    ElementsRead *read = mem_zalloc(sizeof *read);

    *read = (ElementsRead){.call = call,
                           .end_of_stream.done = on_end_of_stream,
                           .redis.done = on_type,
                           .access = {.js = call->js, .account = call->account, .bucket = bucket},
                           .limit = body->limit && body->limit < ELEMENTS_MAX ? body->limit
                                                                              : ELEMENTS_MAX};
    stream_wait_for_end(stream, &read->end_of_stream);
    if (!bucket_is_kv_stream(call->stream) || !subject_is_literal(body->subject) ||
        !slice_starts_with(body->subject, start) ||
        !redis_key_decode(&read->key, slice_from_at(body->subject, start.len)))
        return refuse(read, LIT("the subject is no key of this key-value bucket"));
    buf_append(&read->cursor, body->cursor.len ? body->cursor : LIT("0"));
    const Slice words[] = {LIT("type"), buf_slice(&read->key)};
    redis_call_add_command(&read->redis, redis_command_find(words[0]), (RedisArgs){words, 2});
    redis_call_send(&read->redis, &read->access);
}

void api_on_hw_elements(ApiCall *call) {
    Stream *stream = api_call_stream(call);
    const ApiError misspelt = misspelt_fields_check(call, &body_schema);
    ElementsBody body = {0};

    if (!stream)
        api_reply_error(call, api_error(JSStreamNotFoundErr));
    else if (!stream->config->allow_direct && hw_call_is_limited(call))
        hw_refuse_limited(call, "STREAM.MSG.GET");
    else if (api_failed(misspelt))
        api_reply_error(call, misspelt);
    else if (api_read_body(call, &body_schema, JSON_STRICT, &body))
        begin(call, stream, &body);
}
