#include "admin/redis/redis_pages.h"

#include "admin/redis/redis_reading.h"
#include "base/arith.h"
#include "base/vec.h"

/* The port makes a tree of a larger collection. */
enum { SMALL_BYTES_MAX = 4096 };

/* This reads the reply to a command about the item. It is NULL if the key has gone or has another
 * type. */
static bool read_about(RedisLink *link, Item *item, int type, redisReply **out_reply) {
    redisReply *reply = redis_read(link);

    *out_reply = NULL;
    if (!reply)
        return false;
    if (reply->type == type) {
        *out_reply = reply;
        return true;
    }
    if (!slice_starts_with(reply_text(reply), LIT("WRONGTYPE")) &&
        !slice_starts_with(reply_text(reply), LIT("ERR no such key")))
        return redis_reject(link, reply, "reading a part of a value");
    item->source.presence = KEY_CHANGING;
    freeReplyObject(reply);
    return true;
}

static bool read_stream_info(RedisLink *link, Item *item, Summary *out_summary) {
    OWNED_REPLY *info = NULL;

    REDIS_WRITE(&link->output, LIT("XINFO"), LIT("STREAM"), item->key);
    if (!read_about(link, item, REDIS_REPLY_ARRAY, &info))
        return false;
    for (size_t i = 0; info && i + 1 < info->elements; i += 2) {
        const Slice name = reply_text(info->element[i]);
        if (slice_equal(name, LIT("length")))
            out_summary->len = (uint64_t)info->element[i + 1]->integer;
        else if (slice_equal(name, LIT("groups")))
            item->has_groups = info->element[i + 1]->integer > 0;
    }
    return !info ||
           entry_id_parse(reply_member(info, "last-generated-id"), &out_summary->last_id) ||
           redis_fail(link, "the answer to XINFO has no last id");
}

/* This sets all of the summary but its digest. */
static bool read_extent(RedisLink *link, Item *item, const Walk *walk, Summary *out_summary) {
    OWNED_REPLY *length = NULL;

    if (walk->type == COLLECTION_STREAM)
        return read_stream_info(link, item, out_summary);
    walk_write_length_command(walk, &link->output);
    if (!read_about(link, item, REDIS_REPLY_INTEGER, &length))
        return false;
    if (length)
        out_summary->len = (uint64_t)length->integer;
    if (!out_summary->len)
        item->source.presence = KEY_CHANGING;
    return true;
}

bool pages_read(Source *source, Item *item, OnPage *on_page, void *cookie, Summary *out_summary) {
    RedisLink *link = &source->link;
    Walk walk = {item->type, item->key, reading_window_bytes(&source->status)};
    Summary extent = {0};

    if (!read_extent(link, item, &walk, &extent))
        return false;
    /* A collection that grows as fast as it is read must not keep the walk going. */
    while (item->source.presence == KEY_PRESENT && !walk.is_done && walk.seen.len <= extent.len) {
        OWNED_REPLY *reply = NULL;
        walk_write_command(&walk, &link->output);
        if (!read_about(link, item, REDIS_REPLY_ARRAY, &reply))
            return false;
        if (!reply)
            return true;
        const redisReply *page = walk_take(&walk, reply);
        if (!page)
            return redis_fail(link, "a part of a value is not understood");
        if (walk.type == COLLECTION_HASH && !reading_check_fields(source, item, page))
            return false;
        if (!on_page(cookie, page))
            return true;
    }
    if (item->source.presence == KEY_PRESENT && walk.seen.len != extent.len)
        item->source.presence = KEY_CHANGING;
    *out_summary = (Summary){walk.seen.len, walk.seen.digest, extent.last_id};
    return true;
}

/* ---- small streams ---- */

typedef struct Entries {
    Arena *arena;
    VEC(Element) all;
    size_t bytes; /* Their JSON has more. */
    Buf fields;
} Entries;

static bool collect_entries(void *cookie, const redisReply *page) {
    Entries *entries = cookie;

    for (size_t i = 0; i < page->elements && entries->bytes <= SMALL_BYTES_MAX; i++) {
        Element entry = walk_entry(page->element[i], &entries->fields);
        entries->bytes += entry.value.len - page->element[i]->element[1]->elements;
        if (entries->bytes > SMALL_BYTES_MAX)
            break;
        entry.value = arena_copy(entries->arena, entry.value);
        vec_push(&entries->all, entry);
    }
    return entries->bytes <= SMALL_BYTES_MAX;
}

/* Entries never change, and new ones have higher ids. So one reading suffices if it has the length
 * that XINFO has given, and nothing behind that last id. */
bool pages_read_small_stream(Source *source, Item *item, Arena *arena, size_t value_bytes_max) {
    Entries entries = {arena};
    Summary summary = {0};
    Buf json = {0};
    bool is_read = pages_read(source, item, collect_entries, &entries, &summary);
    const size_t len = entries.all.len;

    if (is_read && item->source.presence == KEY_PRESENT && entries.bytes <= SMALL_BYTES_MAX &&
        (!len || entry_id_compare(entries.all.at[len - 1].id, summary.last_id) <= 0)) {
        collection_json_write(&json, COLLECTION_STREAM, entries.all.at, len, summary.last_id);
        item->is_large = len && json.len > least(SMALL_BYTES_MAX, value_bytes_max);
    }
    if (!item->is_large) {
        item->source.value = arena_copy(arena, buf_slice(&json));
        is_read = reading_read_expiry(source, item);
    } else if (item->source.presence == KEY_CHANGING) {
        item->source.presence = KEY_PRESENT; /* The attempts for a large one are limited. */
    }
    vec_done(&entries.all);
    buf_done(&entries.fields);
    buf_done(&json);
    return is_read;
}
