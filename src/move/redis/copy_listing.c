#include "move/redis/copy_listing.h"

#include <stdio.h>

#include "move/redis/redis_key.h"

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
        } else if (redis_key_matches(copy->pattern, buf_slice(&key))) {
            page->items[count++] =
                (Item){.key = arena_copy(page->arena, buf_slice(&key)), .kv_key = kv_key};
        }
    }
    buf_done(&key);
    page->len = count;
    if (!source_find_absent(&copy->source, page))
        return copy_drop_link(copy, &copy->source.link);
    page->len = 0;
    for (size_t i = 0; i < count; i++)
        if (page->items[i].source.presence != KEY_PRESENT)
            page->items[page->len++] = page->items[i];
    listing->kept += count - page->len;
    return OUTCOME_DONE;
}

Outcome listing_queue_absent(Listing *listing, Copy *copy) {
    const Outcome outcome = read_page(listing, copy, copy_note_foreign);

    for (size_t i = 0; outcome == OUTCOME_DONE && i < copy->batch.len; i++)
        key_set_add(&copy->pending, copy->batch.items[i].key);
    return outcome;
}

/* A majority, not all: applications write to a restarted Redis at once. */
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
        listing->lost += copy_owns(copy, item) &&
                         !replication_id_matches(item->copied_id, copy->source.status.id);
    }
    if (listing->after.len || !listing->lost)
        return OUTCOME_DONE;
    if (listing->lost <= listing->kept) {
        printf("Redis may have restarted or failed over, and lacks %llu keys that were copied "
               "before. They are deleted from the bucket.\n",
               (unsigned long long)listing->lost);
        return OUTCOME_DONE;
    }
    redis_fail(&copy->source.link,
               "it lacks %llu of %llu keys that were copied from it, and may have restarted "
               "without its data. The bucket still has them. To delete them there too, add "
               "--allow-mass-delete",
               (unsigned long long)listing->lost,
               (unsigned long long)(listing->lost + listing->kept));
    return OUTCOME_FAILED;
}
