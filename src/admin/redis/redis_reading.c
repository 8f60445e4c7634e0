#include "admin/redis/redis_reading.h"

#include <stdckdint.h>

#include "admin/redis/redis_value.h"
#include "base/mem.h"
#include "proto/redis/redis_key.h"

typedef struct RedisType {
    const char *name, *measure, *read;
    const char *scan; /* NULL: a string, or a list, which is read by ranges */
    size_t bytes_min; /* of the value, for each unit that `measure` counts */
    void (*write)(Buf *out, Slice *items, size_t count); /* NULL: a string */
} RedisType;

static const RedisType TYPES[] = {
    {"string", "STRLEN %b", "GET %b", NULL, 1, NULL},
    {"hash", "HLEN %b", "HGETALL %b", "HSCAN", 6, redis_write_hash},
    {"list", "LLEN %b", "LRANGE %b 0 -1", NULL, 3, redis_write_list},
    {"set", "SCARD %b", "SMEMBERS %b", "SSCAN", 3, redis_write_set},
    {"zset", "ZCARD %b", "ZRANGE %b 0 -1 WITHSCORES", "ZSCAN", 9, redis_write_sorted_set},
};

enum { PTTL_NEVER = -1, PTTL_ABSENT = -2 };

enum {
    /* The window bounds the replies that are asked for at a time. A larger value is asked for
     * alone. */
    WINDOW_BYTES_MIN = 16 * 1024,
    WINDOW_BYTES_MAX = 256 * 1024,
    FRAMING_BYTES = 32, /* of a reply, or of a member in it */
    /* Redis keeps a member in at most twice its bytes and so many more. */
    MEMBER_OVERHEAD_BYTES_MAX = 1024,
    UNKNOWN_MEMBER_BYTES = 16 * 1024, /* assumed without MEMORY USAGE */
};

typedef struct Reading {
    Source *source;
    RedisLink *link;
    Batch *batch;
    size_t value_bytes_max, window_bytes;
    const RedisType *types[BATCH_KEYS_MAX]; /* NULL: nothing more is asked about that key */
    uint64_t lengths[BATCH_KEYS_MAX];       /* bytes of a string, members of a collection */
    uint64_t bytes[BATCH_KEYS_MAX]; /* about those of the value; 0: unknown for a collection */
    int64_t read_ms;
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

/* ---- sizes ---- */

/* Reading a huge collection would stall Redis, only for it to be skipped. */
static bool read_lengths(Reading *reading) {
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
        if (!reply)
            continue;
        reading->bytes[i] = reading->lengths[i] = (uint64_t)reply->integer;
        if (reading->lengths[i] > reading->value_bytes_max / type->bytes_min)
            skip_as_large(reading, i);
    }
    return true;
}

static bool is_collection(const Reading *reading, size_t at) {
    return reading->types[at] && reading->types[at]->write;
}

static bool read_memory_usage(Reading *reading) {
    const Batch *batch = reading->batch;

    for (size_t i = 0; i < batch->len; i++)
        if (is_collection(reading, i))
            redis_send(reading->link, "MEMORY USAGE %b SAMPLES 0", batch->items[i].key.ptr,
                       batch->items[i].key.len);
    for (size_t i = 0; i < batch->len; i++) {
        if (!is_collection(reading, i))
            continue;
        OWNED_REPLY *reply = redis_read_optional(reading->link, "MEMORY USAGE");
        if (!reply)
            return false;
        reading->bytes[i] = reply->type == REDIS_REPLY_INTEGER ? (uint64_t)reply->integer : 0;
        if (reading->bytes[i] >
            2 * reading->value_bytes_max + (reading->lengths[i] + 1) * MEMBER_OVERHEAD_BYTES_MAX)
            skip_as_large(reading, i);
    }
    return true;
}

/* Adds the bytes of about `count` members. The cursor begins and ends with 0. */
static bool measure_page(Reading *reading, size_t at, uint64_t count, uint64_t *cursor) {
    const Slice key = reading->batch->items[at].key;
    const char *scan = reading->types[at]->scan;
    OWNED_REPLY *reply = NULL;

    if (scan)
        redis_send(reading->link, "%s %b %llu COUNT %llu", scan, key.ptr, key.len,
                   (unsigned long long)*cursor, (unsigned long long)count);
    else
        redis_send(reading->link, "LRANGE %b %llu %llu", key.ptr, key.len,
                   (unsigned long long)*cursor, (unsigned long long)(*cursor + count - 1));
    if (!read_about(reading, at, "reading a part of a value", &reply))
        return false;
    if (!reply)
        return true;
    if (!scan)
        *cursor = reply->elements < count ? 0 : *cursor + count;
    else if (reply->elements != 2 || slice_parse_u64(reply_text(reply->element[0]), cursor) != OK)
        return redis_fail(reading->link, "the answer to %s has no cursor", scan);
    const redisReply *members = scan ? reply->element[1] : reply;
    for (size_t i = 0; i < members->elements; i++)
        reading->bytes[at] += members->element[i]->len;
    if (reading->bytes[at] > reading->value_bytes_max)
        skip_as_large(reading, at);
    return true;
}

/* Where the memory usage leaves open whether a collection fits, its members are added up. */
static bool measure_by_pages(Reading *reading) {
    for (size_t i = 0; i < reading->batch->len; i++) {
        const uint64_t usage = reading->bytes[i], length = reading->lengths[i];
        if (!is_collection(reading, i) || (usage && usage <= reading->value_bytes_max))
            continue;
        const uint64_t member_bytes = usage && length ? usage / length : UNKNOWN_MEMBER_BYTES;
        const uint64_t count = reading->window_bytes / (member_bytes + FRAMING_BYTES) + 1;
        uint64_t cursor = 0;
        reading->bytes[i] = 0;
        do {
            if (!measure_page(reading, i, count, &cursor))
                return false;
        } while (cursor && reading->types[i]);
    }
    return true;
}

/* ---- values ---- */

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
    reading->read_ms = (int64_t)(seconds * 1000 + microseconds / 1000);
    freeReplyObject(reply);
    return true;
}

static bool read_expiry(Reading *reading, size_t at) {
    Held *held = &reading->batch->items[at].source;
    OWNED_REPLY *reply = NULL;

    if (!read_about(reading, at, "PTTL", &reply))
        return false;
    if (reply && reply->integer == PTTL_ABSENT)
        settle(reading, at, KEY_CHANGING);
    else if (reply && reply->integer != PTTL_NEVER &&
             ckd_add(&held->expires_ms, reading->read_ms, reply->integer))
        held->expires_ms = INT64_MAX;
    return true;
}

static void ask_for_field_expiries(RedisLink *link, Slice key, const redisReply *hash) {
    const size_t fields = hash->elements / 2;
    Slice *words = mem_alloc((4 + fields) * sizeof *words);
    char count[24];

    words[0] = LIT("HPTTL");
    words[1] = key;
    words[2] = LIT("FIELDS");
    words[3] = slice_from(count, u64_to_decimal(fields, count));
    for (size_t i = 0; i < fields; i++)
        words[4 + i] = reply_text(hash->element[2 * i]);
    redis_send_words(link, words, 4 + fields);
    mem_free(words);
}

/* A field would outlive its expiry in the bucket, so such a hash is skipped. */
static bool read_field_expiries(Reading *reading, size_t at) {
    redisReply *reply = redis_read(reading->link);
    bool has_expiry = false;

    if (!reply)
        return false;
    if (slice_starts_with(reply_text(reply), LIT("ERR unknown command")))
        reading->source->lacks_field_expiry = true;
    else if (slice_starts_with(reply_text(reply), LIT("WRONGTYPE")))
        settle(reading, at, KEY_CHANGING);
    else if (reply->type == REDIS_REPLY_ERROR)
        return redis_reject(reading->link, reply, "HPTTL");
    for (size_t i = 0; i < reply->elements; i++)
        has_expiry |= reply->element[i]->integer >= 0;
    freeReplyObject(reply);
    if (has_expiry) {
        buf_clear(&reading->text);
        buf_append_lit(&reading->text, "some of its fields expire, and in a bucket only keys can");
        skip(reading, at);
    }
    return true;
}

/* The items at those positions. The expiries come first, so that they are close to TIME however
 * long the values take. */
static bool read_window(Reading *reading, const size_t *positions, size_t count) {
    const Item *items = reading->batch->items;
    size_t hashes[BATCH_KEYS_MAX], hash_count = 0;

    redis_send(reading->link, "TIME");
    for (const size_t *at = positions; at < positions + count; at++)
        redis_send(reading->link, "PTTL %b", items[*at].key.ptr, items[*at].key.len);
    for (const size_t *at = positions; at < positions + count; at++)
        redis_send(reading->link, reading->types[*at]->read, items[*at].key.ptr,
                   items[*at].key.len);
    if (!read_time(reading))
        return false;
    for (const size_t *at = positions; at < positions + count; at++)
        if (!read_expiry(reading, *at))
            return false;
    for (const size_t *at = positions; at < positions + count; at++) {
        const RedisType *type = reading->types[*at];
        OWNED_REPLY *reply = NULL;
        if (!read_about(reading, *at, "reading a value", &reply))
            return false;
        if (!reply || !type)
            continue;
        take_value(reading, *at, reply);
        if (type->write == redis_write_hash && items[*at].source.presence == KEY_PRESENT &&
            !reading->source->lacks_field_expiry) {
            ask_for_field_expiries(reading->link, items[*at].key, reply);
            hashes[hash_count++] = *at;
        }
    }
    for (size_t i = 0; i < hash_count; i++)
        if (!read_field_expiries(reading, hashes[i]))
            return false;
    return true;
}

static bool read_values(Reading *reading) {
    size_t positions[BATCH_KEYS_MAX] = {0}, count = 0;
    uint64_t sum = 0;

    for (size_t i = 0; i < reading->batch->len; i++) {
        if (!reading->types[i])
            continue;
        const uint64_t members = is_collection(reading, i) ? reading->lengths[i] : 0;
        const uint64_t bytes = reading->bytes[i] + (members + 1) * FRAMING_BYTES;
        if (count && sum + bytes > reading->window_bytes) {
            if (!read_window(reading, positions, count))
                return false;
            sum = count = 0;
        }
        positions[count++] = i;
        sum += bytes;
    }
    return read_window(reading, positions, count);
}

/* A quarter of the memory that Redis has left. */
static size_t window_bytes_for(const RedisStatus *status) {
    const uint64_t share =
        status->maxmemory > status->used_memory ? (status->maxmemory - status->used_memory) / 4 : 0;

    if (!status->maxmemory || share > WINDOW_BYTES_MAX)
        return WINDOW_BYTES_MAX;
    return share < WINDOW_BYTES_MIN ? WINDOW_BYTES_MIN : share;
}

bool reading_run(Source *source, Batch *batch, size_t value_bytes_max) {
    Reading reading = {.source = source,
                       .link = &source->link,
                       .batch = batch,
                       .value_bytes_max = value_bytes_max,
                       .window_bytes = window_bytes_for(&source->status)};
    const bool is_read = read_types(&reading) && read_lengths(&reading) &&
                         read_memory_usage(&reading) && measure_by_pages(&reading) &&
                         read_values(&reading);

    for (size_t i = 0; i < batch->len; i++) {
        batch->items[i].read_ms = reading.read_ms;
        batch->items[i].source_id = source->status.id;
    }
    buf_done(&reading.text);
    return is_read;
}
