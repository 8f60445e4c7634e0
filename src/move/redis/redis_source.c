#include "move/redis/redis_source.h"

#include "base/mem.h"
#include "move/redis/redis_key.h"
#include "move/redis/redis_value.h"

typedef struct RedisType {
    const char *name, *measure, *read;
    size_t bytes_min; /* of the value, for each unit that `measure` counts */
    void (*write)(Buf *out, Slice *items, size_t count); /* NULL: a string */
} RedisType;

static const RedisType TYPES[] = {
    {"string", "STRLEN %b", "GET %b", 1, NULL},
    {"hash", "HLEN %b", "HGETALL %b", 6, redis_write_hash},
    {"list", "LLEN %b", "LRANGE %b 0 -1", 3, redis_write_list},
    {"set", "SCARD %b", "SMEMBERS %b", 3, redis_write_set},
    {"zset", "ZCARD %b", "ZRANGE %b 0 -1 WITHSCORES", 9, redis_write_sorted_set},
};

enum { PTTL_NEVER = -1, PTTL_ABSENT = -2 };

/* ---- the server ---- */

static void find_other_databases(const RedisLink *link, Slice info, Buf *out) {
    uint64_t number;

    for (Slice line; slice_cut(&info, '\n', &line);) {
        const Slice name = slice_first(line, slice_find(line, ':'));
        if (slice_starts_with(name, LIT("db")) &&
            slice_parse_u64(slice_from_at(name, 2), &number) == OK &&
            number != link->options->url.database)
            buf_printf(out, "%s%llu", out->len ? ", " : "", (unsigned long long)number);
    }
}

/* A user who may not ask for INFO gets MOVED from a cluster later. */
bool source_inspect(RedisLink *link, uint64_t *out_size, Buf *out_others) {
    redis_send(link, "INFO");
    redis_send(link, "DBSIZE");
    OWNED_REPLY *info = redis_read(link);
    if (!info)
        return false;
    const Slice text = reply_text(info);
    if (slice_find_slice(text, LIT("\ncluster_enabled:1")) < text.len) {
        buf_clear(link->error);
        buf_append_lit(link->error, "this server is a node of Redis Cluster, and has only a part "
                                    "of the keys. Redis Cluster is not supported");
        link->is_refused = true;
        return false;
    }
    find_other_databases(link, text, out_others);
    OWNED_REPLY *size = redis_read_as(link, REDIS_REPLY_INTEGER, "DBSIZE");
    if (size)
        *out_size = (uint64_t)size->integer;
    return size != NULL;
}

bool source_scan(RedisLink *link, Slice pattern, uint64_t *cursor, OnKey *on_key, void *cookie) {
    redis_send(link, "SCAN %llu MATCH %b COUNT %d", (unsigned long long)*cursor, pattern.ptr,
               pattern.len, BATCH_KEYS_MAX);
    redisReply *reply = redis_read_as(link, REDIS_REPLY_ARRAY, "SCAN");
    if (!reply)
        return false;
    if (reply->elements != 2 || slice_parse_u64(reply_text(reply->element[0]), cursor) != OK)
        return redis_reject(link, reply, "SCAN");
    for (size_t i = 0; i < reply->element[1]->elements; i++)
        on_key(cookie, reply_text(reply->element[1]->element[i]));
    freeReplyObject(reply);
    return true;
}

bool source_find_absent(RedisLink *link, const Slice *keys, size_t count, OnKey *on_key,
                        void *cookie) {
    for (size_t i = 0; i < count; i++)
        redis_send(link, "EXISTS %b", keys[i].ptr, keys[i].len);
    for (size_t i = 0; i < count; i++) {
        OWNED_REPLY *reply = redis_read(link);
        if (!reply)
            return false;
        if (reply->type != REDIS_REPLY_INTEGER || reply->integer == 0) /* source_read judges it */
            on_key(cookie, keys[i]);
    }
    return true;
}

/* ---- a batch, in three round trips: types, sizes, values ---- */

typedef struct Reading {
    RedisLink *link;
    Batch *batch;
    size_t value_bytes_max;
    const RedisType *types[BATCH_KEYS_MAX]; /* NULL: nothing more is asked about that key */
    Buf text;
} Reading;

static void settle(Reading *reading, size_t at, Presence presence) {
    reading->batch->items[at].source.presence = presence;
    reading->types[at] = NULL;
}

/* For the reason in reading->text. */
static void skip(Reading *reading, size_t at) {
    Batch *batch = reading->batch;
    batch->items[at].skip_reason = arena_copy(batch->arena, buf_slice(&reading->text));
    settle(reading, at, KEY_SKIPPED);
}

static void skip_as_large(Reading *reading, size_t at) {
    buf_clear(&reading->text);
    buf_printf(&reading->text, "its value is larger than the %zu bytes that the bucket takes",
               reading->value_bytes_max);
    skip(reading, at);
}

/* Reads the reply about a key. It is NULL if an error that concerns only this key has settled it.
 */
static bool read_about(Reading *reading, size_t at, const char *what, redisReply **out_reply) {
    redisReply *reply = *out_reply = redis_read(reading->link);

    if (!reply || reply->type != REDIS_REPLY_ERROR)
        return reply != NULL;
    *out_reply = NULL;
    const Slice error = reply_text(reply);
    if (slice_starts_with(error, LIT("WRONGTYPE"))) {
        settle(reading, at, KEY_CHANGING);
    } else if (slice_starts_with(error, LIT("NOPERM")) &&
               slice_find_slice(error, LIT("to access")) < error.len) {
        buf_clear(&reading->text);
        buf_append_lit(&reading->text, "the Redis user may not read it");
        skip(reading, at);
    } else {
        return redis_reject(reading->link, reply, what);
    }
    freeReplyObject(reply);
    return true;
}

static void take_type(Reading *reading, size_t at, Slice name) {
    for (size_t i = 0; i < sizeof TYPES / sizeof TYPES[0]; i++)
        if (slice_equal(name, slice_of_text(TYPES[i].name)))
            reading->types[at] = &TYPES[i];
    if (reading->types[at] || slice_equal(name, LIT("none")))
        return;
    buf_clear(&reading->text);
    buf_append_lit(&reading->text, "a bucket has no values of the type ");
    redis_key_quote(&reading->text, name);
    skip(reading, at);
}

static bool read_types(Reading *reading) {
    const Batch *batch = reading->batch;

    for (size_t i = 0; i < batch->len; i++)
        redis_send(reading->link, "TYPE %b", batch->items[i].key.ptr, batch->items[i].key.len);
    for (size_t i = 0; i < batch->len; i++) {
        OWNED_REPLY *reply = NULL;
        if (!read_about(reading, i, "TYPE", &reply))
            return false;
        if (reply && slice_equal(reply_text(reply), LIT("none")))
            settle(reading, i, KEY_ABSENT);
        else if (reply && batch->items[i].source.presence != KEY_SKIPPED)
            take_type(reading, i, reply_text(reply));
    }
    return true;
}

/* Reading a huge collection would stall Redis, only for it to be skipped. */
static bool read_sizes(Reading *reading) {
    const Batch *batch = reading->batch;

    for (size_t i = 0; i < batch->len; i++)
        if (reading->types[i])
            redis_send(reading->link, reading->types[i]->measure, batch->items[i].key.ptr,
                       batch->items[i].key.len);
    for (size_t i = 0; i < batch->len; i++) {
        const RedisType *type = reading->types[i];
        OWNED_REPLY *reply = NULL;
        if (type && !read_about(reading, i, "reading the size of a value", &reply))
            return false;
        if (reply && (uint64_t)reply->integer > reading->value_bytes_max / type->bytes_min)
            skip_as_large(reading, i);
    }
    return true;
}

static void take_value(Reading *reading, size_t at, const redisReply *reply) {
    const RedisType *type = reading->types[at];
    Slice value = reply_text(reply);

    if (type->write ? reply->elements == 0 : reply->type == REDIS_REPLY_NIL) {
        settle(reading, at, KEY_CHANGING);
        return;
    }
    if (type->write) {
        Slice *items = mem_alloc(reply->elements * sizeof *items);
        for (size_t i = 0; i < reply->elements; i++)
            items[i] = reply_text(reply->element[i]);
        buf_clear(&reading->text);
        type->write(&reading->text, items, reply->elements);
        mem_free(items);
        value = buf_slice(&reading->text);
    }
    if (value.len > reading->value_bytes_max) {
        skip_as_large(reading, at);
        return;
    }
    reading->batch->items[at].source.value = arena_copy(reading->batch->arena, value);
    settle(reading, at, KEY_PRESENT);
}

static bool read_time(Reading *reading) {
    redisReply *reply = redis_read_as(reading->link, REDIS_REPLY_ARRAY, "TIME");
    uint64_t seconds, microseconds;

    if (!reply)
        return false;
    if (reply->elements != 2 || slice_parse_u64(reply_text(reply->element[0]), &seconds) != OK ||
        slice_parse_u64(reply_text(reply->element[1]), &microseconds) != OK)
        return redis_reject(reading->link, reply, "TIME");
    reading->batch->read_ms = (int64_t)(seconds * 1000 + microseconds / 1000);
    freeReplyObject(reply);
    return true;
}

/* The expiries come first, so that they are close to TIME however long the values take. */
static bool read_values(Reading *reading) {
    Batch *batch = reading->batch;
    bool is_asked[BATCH_KEYS_MAX] = {0};

    redis_send(reading->link, "TIME");
    for (size_t i = 0; i < batch->len; i++)
        if ((is_asked[i] = reading->types[i] != NULL))
            redis_send(reading->link, "PTTL %b", batch->items[i].key.ptr, batch->items[i].key.len);
    for (size_t i = 0; i < batch->len; i++)
        if (is_asked[i])
            redis_send(reading->link, reading->types[i]->read, batch->items[i].key.ptr,
                       batch->items[i].key.len);
    if (!read_time(reading))
        return false;
    for (size_t i = 0; i < batch->len; i++) {
        OWNED_REPLY *reply = NULL;
        if (is_asked[i] && !read_about(reading, i, "PTTL", &reply))
            return false;
        if (reply && reply->integer == PTTL_ABSENT)
            settle(reading, i, KEY_CHANGING);
        else if (reply && reply->integer != PTTL_NEVER &&
                 __builtin_add_overflow(batch->read_ms, reply->integer,
                                        &batch->items[i].source.expires_ms))
            batch->items[i].source.expires_ms = INT64_MAX;
    }
    for (size_t i = 0; i < batch->len; i++) {
        OWNED_REPLY *reply = NULL;
        if (is_asked[i] && !read_about(reading, i, "reading a value", &reply))
            return false;
        if (reply && reading->types[i])
            take_value(reading, i, reply);
    }
    return true;
}

bool source_read(RedisLink *link, Batch *batch, size_t value_bytes_max) {
    Reading reading = {.link = link, .batch = batch, .value_bytes_max = value_bytes_max};
    const bool is_read = read_types(&reading) && read_sizes(&reading) && read_values(&reading);

    buf_done(&reading.text);
    return is_read;
}
