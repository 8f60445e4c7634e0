#include "admin/redis/redis_reading.h"

#include <stdckdint.h>
#include <stdlib.h>

#include "base/mem.h"
#include "proto/redis/redis_key.h"

typedef struct RedisType {
    const char *name, *measure, *read;
    const char *scan;          /* NULL: a string, or a list, which is read by ranges */
    size_t bytes_min;          /* of the value, for each unit that `measure` counts */
    CollectionType collection; /* COLLECTION_TYPES: a string */
} RedisType;

static const RedisType TYPES[] = {
    {"string", "STRLEN %b", "GET %b", NULL, 1, COLLECTION_TYPES},
    {"hash", "HLEN %b", "HGETALL %b", "HSCAN", 6, COLLECTION_HASH},
    {"list", "LLEN %b", "LRANGE %b 0 -1", NULL, 3, COLLECTION_LIST},
    {"set", "SCARD %b", "SMEMBERS %b", "SSCAN", 3, COLLECTION_SET},
    {"zset", "ZCARD %b", "ZRANGE %b 0 -1 WITHSCORES", "ZSCAN", 9, COLLECTION_ZSET},
    {"stream", .collection = COLLECTION_STREAM},
};

enum { PTTL_ABSENT = -2 };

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

static bool is_collection(const Reading *reading, size_t at) {
    return reading->types[at] && reading->types[at]->collection != COLLECTION_TYPES;
}

static void settle_as_large(Reading *reading, size_t at) {
    if (is_collection(reading, at)) {
        reading->batch->items[at].is_large = true;
        settle(reading, at, KEY_PRESENT);
        return;
    }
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
    if (is_collection(reading, at)) {
        Item *item = &reading->batch->items[at];
        item->type = reading->types[at]->collection;
        item->source.type = COLLECTION_TYPE_NAMES[item->type];
        if (item->type == COLLECTION_STREAM)
            settle_as_large(reading, at);
        return;
    }
    if (reading->types[at])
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

/* Reading a huge collection at once would stall Redis. */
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
            settle_as_large(reading, i);
    }
    return true;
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
        const uint64_t length = reading->lengths[i], limit = 2 * reading->value_bytes_max;
        const uint64_t overhead = (length + 1) * MEMBER_OVERHEAD_BYTES_MAX;
        if (length && reading->bytes[i] > length * limit + overhead) {
            buf_clear(&reading->text);
            buf_append_lit(&reading->text, "one of its elements is too large");
            skip(reading, i);
        } else if (reading->bytes[i] > limit + overhead) {
            settle_as_large(reading, i);
        }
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
        settle_as_large(reading, at);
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

static int compare_names(const void *a, const void *b) {
    return slice_compare(((const Element *)a)->name, ((const Element *)b)->name);
}

/* The elements get the order that the port gives them: a set is sorted, and a hash keeps that of
 * its fields. Scores stay as Redis has printed them. */
static void write_json(Buf *out, CollectionType type, const redisReply *reply) {
    const size_t width = walk_width(type), count = reply->elements / width;
    Element *elements = mem_alloc(reply->elements * sizeof *elements);

    for (size_t i = 0; i < count; i++)
        elements[i] = (Element){reply_text(reply->element[i * width]),
                                reply_text(reply->element[i * width + width - 1])};
    if (type == COLLECTION_SET)
        qsort(elements, count, sizeof *elements, compare_names);
    if (type == COLLECTION_ZSET)
        collection_json_write_pairs(out, elements, count);
    else
        collection_json_write(out, type, elements, count, (EntryId){0});
    mem_free(elements);
}

static void take_value(Reading *reading, size_t at, const redisReply *reply) {
    Slice value = reply_text(reply);

    if (is_collection(reading, at) ? reply->elements == 0 : reply->type == REDIS_REPLY_NIL) {
        settle(reading, at, KEY_CHANGING);
        return;
    }
    if (is_collection(reading, at)) {
        buf_clear(&reading->text);
        write_json(&reading->text, reading->types[at]->collection, reply);
        value = buf_slice(&reading->text);
    }
    if (value.len > reading->value_bytes_max) {
        settle_as_large(reading, at);
        return;
    }
    reading->batch->items[at].source.value = arena_copy(reading->batch->arena, value);
    settle(reading, at, KEY_PRESENT);
}

static bool read_time(RedisLink *link, int64_t *out_ms) {
    redisReply *reply = redis_read_as(link, REDIS_REPLY_ARRAY, "TIME");
    uint64_t seconds, microseconds;

    if (!reply)
        return false;
    if (reply->elements != 2 || slice_parse_u64(reply_text(reply->element[0]), &seconds) != OK ||
        slice_parse_u64(reply_text(reply->element[1]), &microseconds) != OK)
        return redis_reject(link, reply, "TIME");
    *out_ms = (int64_t)(seconds * 1000 + microseconds / 1000);
    freeReplyObject(reply);
    return true;
}

/* False means that the key has gone. */
static bool take_ttl(Item *item, int64_t now_ms, int64_t ttl_ms) {
    item->source.expires_ms = 0;
    if (ttl_ms >= 0 && ckd_add(&item->source.expires_ms, now_ms, ttl_ms))
        item->source.expires_ms = INT64_MAX;
    return ttl_ms != PTTL_ABSENT;
}

static bool read_expiry(Reading *reading, size_t at) {
    OWNED_REPLY *reply = NULL;

    if (!read_about(reading, at, "PTTL", &reply))
        return false;
    if (reply && !take_ttl(&reading->batch->items[at], reading->read_ms, reply->integer))
        settle(reading, at, KEY_CHANGING);
    return true;
}

static bool expires(const Item *item) {
    return item->source.presence == KEY_PRESENT && item->source.expires_ms;
}

/* TIME and PTTL together are off by the time between them. Since 7.0, Redis tells the time itself.
 */
static bool read_exact_expiries(Source *source, Item *items, size_t count) {
    if (source->lacks_expire_time)
        return true;
    for (const Item *item = items; item < items + count; item++)
        if (expires(item))
            REDIS_WRITE(&source->link.output, LIT("PEXPIRETIME"), item->key);
    for (Item *item = items; item < items + count; item++) {
        if (!expires(item))
            continue;
        OWNED_REPLY *reply = redis_read_optional(&source->link, "PEXPIRETIME");
        if (!reply)
            return false;
        item->has_exact_expiry = reply->type == REDIS_REPLY_INTEGER;
        if (!item->has_exact_expiry)
            source->lacks_expire_time = true;
        else if (reply->integer > 0)
            item->source.expires_ms = reply->integer;
        else
            item->source.presence = KEY_CHANGING;
    }
    return true;
}

bool reading_read_expiry(Source *source, Item *item) {
    redis_send(&source->link, "TIME");
    REDIS_WRITE(&source->link.output, LIT("PTTL"), item->key);
    if (!read_time(&source->link, &item->read_ms))
        return false;
    OWNED_REPLY *ttl = redis_read_as(&source->link, REDIS_REPLY_INTEGER, "PTTL");
    if (ttl && !take_ttl(item, item->read_ms, ttl->integer))
        item->source.presence = KEY_CHANGING;
    return ttl && read_exact_expiries(source, item, 1);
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
static bool read_field_expiries(Source *source, Item *item) {
    redisReply *reply = redis_read(&source->link);
    bool has_expiry = false;

    if (!reply)
        return false;
    if (slice_starts_with(reply_text(reply), LIT("ERR unknown command")))
        source->lacks_field_expiry = true;
    else if (slice_starts_with(reply_text(reply), LIT("WRONGTYPE")))
        item->source.presence = KEY_CHANGING;
    else if (reply->type == REDIS_REPLY_ERROR)
        return redis_reject(&source->link, reply, "HPTTL");
    for (size_t i = 0; i < reply->elements; i++)
        has_expiry |= reply->element[i]->integer >= 0;
    freeReplyObject(reply);
    if (has_expiry)
        item_skip(item, LIT("some of its fields expire, and in a bucket only keys can"));
    return true;
}

bool reading_check_fields(Source *source, Item *item, const redisReply *fields) {
    if (source->lacks_field_expiry || !fields->elements)
        return true;
    ask_for_field_expiries(&source->link, item->key, fields);
    return read_field_expiries(source, item);
}

/* The items at those positions. The expiries come first, so that they are close to TIME however
 * long the values take. */
static bool read_window(Reading *reading, const size_t *positions, size_t count) {
    Item *items = reading->batch->items;
    size_t hashes[BATCH_KEYS_MAX], hash_count = 0;

    redis_send(reading->link, "TIME");
    for (const size_t *at = positions; at < positions + count; at++)
        redis_send(reading->link, "PTTL %b", items[*at].key.ptr, items[*at].key.len);
    for (const size_t *at = positions; at < positions + count; at++)
        redis_send(reading->link, reading->types[*at]->read, items[*at].key.ptr,
                   items[*at].key.len);
    if (!read_time(reading->link, &reading->read_ms))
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
        if (type->collection == COLLECTION_HASH && !items[*at].is_large &&
            items[*at].source.presence == KEY_PRESENT && !reading->source->lacks_field_expiry) {
            ask_for_field_expiries(reading->link, items[*at].key, reply);
            hashes[hash_count++] = *at;
        }
    }
    for (size_t i = 0; i < hash_count; i++)
        if (!read_field_expiries(reading->source, &items[hashes[i]]))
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

static bool is_whole_hash(const Item *item) {
    return item->source.presence == KEY_PRESENT && !item->is_large && item->source.type.len &&
           item->type == COLLECTION_HASH;
}

/* Only a small hash has the order in which it was written. Without an answer, the order counts. */
static bool read_encodings(RedisLink *link, Batch *batch) {
    for (const Item *item = batch->items; item < batch->items + batch->len; item++)
        if (is_whole_hash(item))
            REDIS_WRITE(&link->output, LIT("OBJECT"), LIT("ENCODING"), item->key);
    for (Item *item = batch->items; item < batch->items + batch->len; item++) {
        if (!is_whole_hash(item))
            continue;
        OWNED_REPLY *reply = redis_read_optional(link, "OBJECT ENCODING");
        if (!reply)
            return false;
        item->has_no_order = slice_equal(reply_text(reply), LIT("hashtable"));
    }
    return true;
}

/* A quarter of the memory that Redis has left. */
size_t reading_window_bytes(const RedisStatus *status) {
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
                       .window_bytes = reading_window_bytes(&source->status)};
    const bool is_read = read_types(&reading) && read_lengths(&reading) &&
                         read_memory_usage(&reading) && measure_by_pages(&reading) &&
                         read_values(&reading) && read_encodings(&source->link, batch) &&
                         read_exact_expiries(source, batch->items, batch->len);

    for (size_t i = 0; i < batch->len; i++) {
        batch->items[i].read_ms = reading.read_ms;
        batch->items[i].source_id = source->status.id;
    }
    buf_done(&reading.text);
    return is_read;
}
