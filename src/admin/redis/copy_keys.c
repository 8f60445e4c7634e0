#include "admin/redis/copy_keys.h"

#include <stdio.h>
#include <string.h>

#include "admin/redis/copy_large.h"
#include "admin/redis/hash_fields.h"
#include "admin/redis/redis_pages.h"
#include "base/mem.h"
#include "proto/redis/redis_key.h"

enum {
    /* Two readings of one expiry differ by the time between TIME and PTTL. */
    EXPIRY_TOLERANCE_MS = 500,
    /* The bucket keeps a key up to a second longer, and longer by the time that its write took. */
    EXPIRY_DELAY_MS = 5000,
    NAME_BYTES_MAX = 200,
};

void copy_note_key(void *cookie, Slice key) {
    Copy *copy = cookie;
    if (redis_key_matches(copy->pattern, key))
        key_set_add(&copy->pending, key);
}

Outcome copy_disconnect(Copy *copy) {
    const bool may_retry = shards_disconnect(&copy->shards);
    return copy->mode == MODE_FOLLOW && may_retry ? OUTCOME_AGAIN : OUTCOME_FAILED;
}

static void say(const char *what, Slice key, Slice why) {
    Buf name = {0};

    redis_key_quote(&name, slice_first(key, NAME_BYTES_MAX));
    printf("%s %s%s: %.*s\n", what, buf_text(&name), key.len > NAME_BYTES_MAX ? "..." : "",
           SLICE_ARG(why));
    buf_done(&name);
}

static void say_different(Copy *copy, Slice key, const char *why) {
    say("differs", key, slice_of_text(why));
    copy->counts.different++;
}

void copy_note_foreign(Copy *copy, Slice kv_key) {
    if (copy->mode == MODE_VERIFY)
        say_different(copy, kv_key, "only the bucket has it");
    else
        copy->counts.foreign++;
}

static bool is_from_same_database(const Copy *copy, const Item *item) {
    return slice_ends_with(item->copied_from, slice_of_text(strrchr(copy->target.origin, '/')));
}

/* The replication ID identifies Redis under another address, and after one failover. */
bool copy_owns(const Copy *copy, const Item *item) {
    const Slice address = slice_first(item->copied_from, slice_find(item->copied_from, '/'));

    return slice_equal(item->copied_from, slice_of_text(copy->target.origin)) ||
           (is_from_same_database(copy, item) && (shards_have_id(&copy->shards, item->copied_id) ||
                                                  shards_have_node(&copy->shards, address)));
}

static void fill_batch(Copy *copy) {
    Batch *batch = &copy->batch;
    Buf kv_key = {0};

    arena_reset(batch->arena);
    for (batch->len = 0; batch->len < BATCH_KEYS_MAX && key_set_len(&copy->pending);) {
        Item *item = &batch->items[batch->len++];
        *item = (Item){.key = arena_copy(batch->arena, key_set_first(&copy->pending))};
        key_set_drop_first(&copy->pending);
        buf_clear(&kv_key);
        redis_key_encode(&kv_key, slice_first(item->key, copy->target.key_bytes_max + 1));
        if (kv_key.len <= copy->target.key_bytes_max) {
            item->kv_key = arena_copy(batch->arena, buf_slice(&kv_key));
        } else {
            item_skip(item, LIT("its name is too long for a subject"));
        }
    }
    buf_done(&kv_key);
}

static const char *difference_of_values(const Item *item) {
    const Held *source = &item->source, *target = &item->target;

    if (item->is_large ? item->has_same_elements : slice_equal(source->value, target->value))
        return NULL;
    if (item->is_large || !slice_equal(source->type, COLLECTION_TYPE_NAMES[COLLECTION_HASH]) ||
        !hash_fields_are_same(source->value, target->value))
        return "the bucket has another value";
    return item->has_no_order ? NULL : "the bucket has its fields in another order";
}

/* NULL: both sides have the same. */
static const char *difference(const Item *item) {
    const Held *source = &item->source, *target = &item->target;

    if (source->presence != KEY_PRESENT)
        return target->presence == KEY_PRESENT ? "only the bucket has it" : NULL;
    if (target->presence != KEY_PRESENT)
        return "the bucket does not have it";
    const char *of_values = difference_of_values(item);
    if (of_values)
        return of_values;
    if (!slice_equal(source->type, target->type))
        return target->type.len ? "the bucket has another type" : "the bucket lacks its type";
    const int64_t tolerance_ms = item->has_exact_expiry ? 0 : EXPIRY_TOLERANCE_MS;
    if (!source->expires_ms != !target->expires_ms ||
        target->expires_ms < source->expires_ms - tolerance_ms ||
        target->expires_ms - tolerance_ms > source->expires_ms)
        return "the bucket has another expiry";
    return item->is_cut_short ? "the bucket's TTL ends it early" : NULL;
}

/* The copy of a key that is skipped now would be out of date, so it goes too. */
static Action action_for(const Copy *copy, const Item *item) {
    /* A copy may have died between its rename and the put of its headers. */
    if (item->is_large && item->source.presence == KEY_PRESENT && !item->copied_from.len)
        return ACTION_PUT;
    if (item->source.presence == KEY_CHANGING || !difference(item))
        return ACTION_NONE;
    if (item->source.presence == KEY_PRESENT)
        return ACTION_PUT;
    return copy_owns(copy, item) ? ACTION_DELETE : ACTION_NONE;
}

/* It has expired on one side, and is about to on the other. */
static bool is_expiring(const Item *item) {
    const Held *held = item->source.presence == KEY_PRESENT ? &item->source : &item->target;
    return item->source.presence != item->target.presence &&
           held->expires_ms > item->read_ms - EXPIRY_DELAY_MS &&
           held->expires_ms < item->read_ms + EXPIRY_TOLERANCE_MS;
}

/* A skipped key is named once, however often it changes. */
static void track_skipped(Copy *copy, const Item *item) {
    if (item->source.presence != KEY_SKIPPED) {
        mem_free(map_remove(&copy->skipped, item->key));
    } else if (!map_get(&copy->skipped, item->key)) {
        char *key = slice_to_text(item->key);
        map_put(&copy->skipped, slice_from(key, item->key.len), key);
        say("skipped", item->key, item->skip_reason);
    }
}

static void note_expiry(Copy *copy, const Item *item) {
    if (item->source.presence != KEY_PRESENT || !item->source.expires_ms)
        return;
    if (!copy->has_expiring_keys && !copy->target.max_age_ns && !copy->target.ttl_ns)
        puts("Keys expire in Redis, and the bucket has no TTL. Their copies expire too, so Redis "
             "clients need nothing more. A plain put by a NATS client makes a key stay for ever: "
             "for those, copy with --ttl DURATION, or give each write a TTL.");
    copy->has_expiring_keys = true;
    if (item->action == ACTION_PUT && target_drops_expiry(&copy->target, item))
        say("copied without expiry", item->key,
            LIT("it outlasts both the bucket's TTL and 366 days"));
}

static void count(Copy *copy, const Item *item) {
    track_skipped(copy, item);
    note_expiry(copy, item);
    if (item->has_groups && key_set_add(&copy->with_groups, item->key))
        say("left out the consumer groups of", item->key, LIT("the Redis port has none"));
    if (item->action == ACTION_PUT) {
        copy->counts.written++;
        if (item->target.presence == KEY_PRESENT && !copy_owns(copy, item))
            say("replaced", item->key, LIT("another client had written it to the bucket"));
    } else if (item->action == ACTION_DELETE) {
        copy->counts.deleted++;
    } else if (item->source.presence == KEY_SKIPPED) {
        copy->counts.foreign += copy->mode != MODE_VERIFY && item->target.presence == KEY_PRESENT;
    } else if (!difference(item) || is_expiring(item)) {
        copy->counts.unchanged += item->source.presence == KEY_PRESENT;
    } else if (copy->mode == MODE_VERIFY && !copy->is_rechecking) {
        key_set_add(&copy->suspects, item->key);
    } else if (item->source.presence == KEY_ABSENT) {
        copy_note_foreign(copy, item->key);
        if (!copy->source_name && !copy->doubtful_origin.len && !copy_owns(copy, item) &&
            is_from_same_database(copy, item))
            redis_key_quote(&copy->doubtful_origin, item->copied_from);
    } else {
        say_different(copy, item->key, difference(item));
    }
}

/* generation is that of the shards before the items were read. */
static Outcome write_changes(Copy *copy, Batch *batch, uint64_t generation, bool are_large) {
    Shards *shards = &copy->shards;
    bool has_delete = false;

    if (copy->mode == MODE_VERIFY)
        return OUTCOME_DONE;
    for (Item *item = batch->items; item < batch->items + batch->len; item++) {
        item->action = item->is_large == are_large ? action_for(copy, item) : ACTION_NONE;
        has_delete |= item->action == ACTION_DELETE;
    }
    /* A key counts as deleted only if Redis can still be trusted after the read. */
    if (has_delete && !shards_check(shards))
        return copy_disconnect(copy);
    if (shards->generation != generation) {
        redis_fail(&shards->given.source.link, "its replication ID has changed");
        return OUTCOME_AGAIN;
    }
    return target_write(&copy->target, batch);
}

static bool read_small_streams(Copy *copy) {
    Batch *batch = &copy->batch;

    for (Item *item = batch->items; item < batch->items + batch->len; item++)
        if (item->is_large && item->type == COLLECTION_STREAM &&
            !pages_read_small_stream(
                &copy->shards.at[shards_index_of(&copy->shards, item->key)].source, item,
                batch->arena, copy->target.value_bytes_max))
            return false;
    return true;
}

static Outcome run_large(Copy *copy, Item *item, uint64_t generation) {
    Batch *large = &copy->large;

    large->arena = copy->batch.arena;
    large->len = 1;
    large->items[0] = (Item){.key = item->key,
                             .kv_key = item->kv_key,
                             .source = {KEY_PRESENT, .type = item->source.type},
                             .source_id = item->source_id,
                             .type = item->type,
                             .is_large = true};
    Outcome outcome = copy_large_key(copy, large);
    if (outcome == OUTCOME_DONE)
        outcome = write_changes(copy, large, generation, true);
    *item = large->items[0];
    return outcome;
}

/* The large keys come last, as the TTLs of the others count from their reading. */
static Outcome run_batch(Copy *copy) {
    Batch *batch = &copy->batch;
    const uint64_t generation = copy->shards.generation;

    if (!shards_read(&copy->shards, batch, copy->target.value_bytes_max) ||
        !read_small_streams(copy))
        return copy_disconnect(copy);
    Outcome outcome = target_read(&copy->target, batch);
    if (outcome == OUTCOME_DONE)
        outcome = write_changes(copy, batch, generation, false);
    for (size_t i = 0; outcome == OUTCOME_DONE && i < batch->len; i++)
        if (batch->items[i].is_large)
            outcome = run_large(copy, &batch->items[i], generation);
    return outcome;
}

Outcome copy_some_keys(Copy *copy) {
    fill_batch(copy);
    const Outcome outcome = run_batch(copy);

    for (size_t i = 0; i < copy->batch.len; i++) {
        const Item *item = &copy->batch.items[i];
        if (outcome != OUTCOME_DONE || item->source.presence == KEY_CHANGING)
            key_set_add(&copy->pending, item->key);
        else
            count(copy, item);
    }
    return outcome;
}
