#include "admin/redis/copy_large.h"

#include "admin/redis/kv_collections.h"
#include "admin/redis/redis_pages.h"
#include "admin/redis/redis_reading.h"
#include "proto/redis/redis_key.h"

/* A collection that changes during so many readings is skipped, until it changes again. */
enum { ATTEMPTS_MAX = 3 };

typedef struct Large {
    Copy *copy;
    Batch *batch;
    Item *item;
    Source *source;
    Filling *filling; /* It is NULL while the pages are only read. */
    Outcome outcome;
} Large;

static bool goes_on(const Large *large) {
    return large->outcome == OUTCOME_DONE && large->item->source.presence == KEY_PRESENT;
}

/* Redis counts the reports of changes that nobody takes against its memory. */
static bool on_page(void *cookie, const redisReply *page) {
    Large *large = cookie;
    Copy *copy = large->copy;

    if (copy->is_listening && copy->shards.is_tracking &&
        !shards_take_changes(&copy->shards, tracker_drain))
        large->outcome = copy_disconnect(copy);
    if (goes_on(large) && large->filling)
        large->outcome = filling_add(large->filling, page);
    return goes_on(large);
}

static void read_source(Large *large, Summary *out_summary) {
    if (!pages_read(large->source, large->item, on_page, large, out_summary) ||
        (goes_on(large) && !reading_read_expiry(large->source, large->item)))
        large->outcome = copy_disconnect(large->copy);
}

/* This reads Redis again, and finds out whether the first reading was that of one moment. */
static void confirm_source(Large *large) {
    Summary again = {0};

    read_source(large, &again);
    if (goes_on(large) && !summary_equal(&again, &large->item->summary))
        large->item->source.presence = KEY_CHANGING;
}

/* A rename stores the key, and then the marker of the temporary key. So a value with a lower
 * revision than that marker is the copy's own. */
static void find_renamed(Large *large, Slice temporary) {
    Batch *batch = large->batch;
    Item *item = large->item, *key = &batch->items[1], *marker = &batch->items[2];
    Buf kv_key = {0};

    redis_key_encode(&kv_key, temporary);
    *key = (Item){.kv_key = item->kv_key};
    *marker = (Item){.kv_key = arena_copy(batch->arena, buf_slice(&kv_key))};
    buf_done(&kv_key);
    const Item before = *item;
    *item = (Item){0};
    batch->len = 3;
    large->outcome = target_read(&large->copy->target, batch);
    batch->len = 1;
    *item = before;
    if (key->target.presence != KEY_PRESENT || key->revision > marker->revision) {
        item->source.presence = KEY_CHANGING;
        return;
    }
    item->source.value = key->target.value;
    item->source.tree = key->target.tree;
    item->revision = key->revision;
}

static void replace_elements(Large *large) {
    Filling filling;

    filling_init(&filling, &large->copy->target, large->item, large->batch->arena);
    large->filling = &filling;
    confirm_source(large);
    large->filling = NULL;
    if (goes_on(large))
        large->outcome = filling_commit(&filling);
    if (goes_on(large))
        find_renamed(large, buf_slice(&filling.key));
    filling_done(&filling);
}

static void attempt(Large *large) {
    Target *target = &large->copy->target;
    Item *item = large->item;

    read_source(large, &item->summary);
    if (large->outcome == OUTCOME_DONE)
        large->outcome = target_read(target, large->batch);
    if (goes_on(large))
        large->outcome = target_compare_elements(target, item, large->batch->arena);
    if (!goes_on(large) || large->copy->mode == MODE_VERIFY)
        return;
    item->source.value = item->target.value;
    item->source.tree = item->target.tree;
    if (!item->has_same_elements)
        replace_elements(large);
    else if (!reading_read_expiry(large->source, item)) /* Its TTL counts from now. */
        large->outcome = copy_disconnect(large->copy);
}

Outcome copy_large_key(Copy *copy, Batch *batch) {
    Item *item = &batch->items[0];
    const Item first = *item;
    Large large = {copy, batch, item,
                   &copy->shards.at[shards_index_of(&copy->shards, item->key)].source};

    for (unsigned attempts = 0; attempts < ATTEMPTS_MAX; attempts++) {
        *item = first;
        attempt(&large);
        if (large.outcome != OUTCOME_DONE || item->source.presence != KEY_CHANGING)
            return large.outcome;
    }
    redis_send(&large.source->link, "TYPE %b", item->key.ptr, item->key.len);
    OWNED_REPLY *type = redis_read_as(&large.source->link, REDIS_REPLY_STATUS, "TYPE");
    if (!type)
        return copy_disconnect(copy);
    if (slice_equal(reply_text(type), item->source.type))
        item_skip(item, LIT("it is large, and changes while it is read. Copy it when its writers "
                            "have stopped"));
    return OUTCOME_DONE;
}
