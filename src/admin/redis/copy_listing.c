#include "admin/redis/copy_listing.h"

#include <stdio.h>

#include "admin/redis/kv_collections.h"
#include "proto/redis/redis_key.h"

void listing_reset(Listing *listing) {
    buf_done(&listing->after);
    *listing = (Listing){0};
}

/* Leaves in the copy's batch the keys that match and that Redis is not known to have. on_foreign,
 * unless NULL, gets those that no key of Redis maps to. */
static Outcome read_page(Listing *listing, Copy *copy, void (*on_foreign)(Copy *, Slice)) {
    Batch *page = &copy->batch;
    size_t count = 0;
    Buf key = {0};

    arena_reset(page->arena);
    page->len = 0;
    const Outcome outcome = target_list(&copy->target, &listing->after, page);
    if (outcome != OUTCOME_DONE)
        return outcome;
    listing->listed += page->len;
    for (size_t i = 0; i < page->len; i++) {
        const Slice kv_key = page->items[i].kv_key;
        buf_clear(&key);
        if (!redis_key_decode(&key, kv_key)) {
            if (on_foreign && redis_key_matches(copy->pattern, kv_key))
                on_foreign(copy, kv_key);
        } else if (slice_starts_with(buf_slice(&key), LIT(TEMPORARY_PREFIX))) {
            listing->listed--; /* Another copy fills it, or it is about to expire. */
        } else if (redis_key_matches(copy->pattern, buf_slice(&key))) {
            page->items[count++] =
                (Item){.key = arena_copy(page->arena, buf_slice(&key)), .kv_key = kv_key};
        }
    }
    buf_done(&key);
    page->len = count;
    if (!shards_find_absent(&copy->shards, page))
        return copy_disconnect(copy);
    page->len = 0;
    for (size_t i = 0; i < count; i++)
        if (page->items[i].source.presence != KEY_PRESENT)
            page->items[page->len++] = page->items[i];
        else
            listing->by_shard[shards_index_of(&copy->shards, page->items[i].key)].kept++;
    listing->matched += count;
    return OUTCOME_DONE;
}

Outcome listing_queue_absent(Listing *listing, Copy *copy) {
    const Outcome outcome = read_page(listing, copy, copy_note_foreign);

    for (size_t i = 0; outcome == OUTCOME_DONE && i < copy->batch.len; i++)
        key_set_add(&copy->pending, copy->batch.items[i].key);
    return outcome;
}

static Outcome fail_as_lost(Source *source, const char *who, Survival keys) {
    redis_fail(&source->link,
               "%s lacks %llu of %llu keys that were copied from it, and may have restarted "
               "without its data. The bucket still has them. To delete them there too, add "
               "--allow-mass-delete",
               who, (unsigned long long)keys.lost, (unsigned long long)(keys.lost + keys.kept));
    return OUTCOME_FAILED;
}

/* A majority of a shard's keys, not all: applications write to a restarted Redis at once. The slots
 * of a lost primary may have been divided among the others, so their sum counts too. */
static Outcome judge_loss(const Listing *listing, Shards *shards) {
    Survival all = {0};

    for (size_t i = 0; i < shards->count; i++) {
        const Survival keys = listing->by_shard[i];
        if (keys.lost > keys.kept)
            return fail_as_lost(&shards->at[i].source, "it", keys);
        all.lost += keys.lost;
        all.kept += keys.kept;
    }
    if (2 * all.lost * shards->count > all.lost + all.kept)
        return fail_as_lost(&shards->given.source, "its cluster", all);
    if (all.lost)
        printf("Redis may have restarted or failed over, and lacks %llu keys that were copied "
               "before. They are deleted from the bucket.\n",
               (unsigned long long)all.lost);
    return OUTCOME_DONE;
}

Outcome listing_look_for_loss(Listing *listing, Copy *copy) {
    Outcome outcome = read_page(listing, copy, NULL);

    if (outcome == OUTCOME_DONE)
        outcome = target_read(&copy->target, &copy->batch);
    if (outcome != OUTCOME_DONE) {
        listing_reset(listing);
        return outcome;
    }
    for (size_t i = 0; i < copy->batch.len; i++) {
        const Item *item = &copy->batch.items[i];
        const size_t at = shards_index_of(&copy->shards, item->key);
        listing->by_shard[at].lost +=
            copy_owns(copy, item) &&
            !replication_id_matches(item->copied_id, copy->shards.at[at].source.status.id);
    }
    return listing->after.len ? OUTCOME_DONE : judge_loss(listing, &copy->shards);
}
