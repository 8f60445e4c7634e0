/* A round keeps the collections that its commands have closed, so that the next command on a key
 * need not parse it again. They hold nothing unwritten. One is used only while its key has the same
 * version, which each change of the collection, and each dropped one, makes another. */
#include "base/bytes.h"
#include "base/hash.h"
#include "redis/collection/collection_private.h"
#include "redis/database_private.h"

enum { SLOTS = 64, HELD_BYTES_MAX = 512 * 1024 };

typedef struct Kept {
    Collection collection; /* Its key is in this. */
    Pages pages;
    char key[];
} Kept;

struct KeptCollections {
    Kept *slots[SLOTS];
    size_t held_bytes;
};

static Kept **slot_of(KeptCollections *all, Slice key) {
    return &all->slots[hash_slice(key) % SLOTS];
}

static size_t bytes_of(const Collection *collection) {
    return sizeof(Kept) + collection->key.len + collection->order.held_bytes +
           collection->names.held_bytes;
}

static void empty_slot(KeptCollections *all, Kept **slot, bool with_trees) {
    if (!*slot)
        return;
    all->held_bytes -= bytes_of(&(*slot)->collection);
    if (with_trees) {
        tree_done(&(*slot)->collection.order);
        tree_done(&(*slot)->collection.names);
    }
    mem_free(*slot);
    *slot = NULL;
}

bool collection_keep(const Collection *collection) {
    Round *round = collection->unit->round;

    /* A tree that has been trimmed holds more than it counts. One that has replaced another may
     * have another order than its JSON. */
    if (!round || !collection->version || unit_has_failed(collection->unit) ||
        collection->replaced || collection->order.old_arena || collection->names.old_arena)
        return false;
    if (!round->kept)
        round->kept = mem_zalloc(sizeof *round->kept);
    Kept **slot = slot_of(round->kept, collection->key);
    empty_slot(round->kept, slot, true);
    if (round->kept->held_bytes + bytes_of(collection) > HELD_BYTES_MAX)
        return false;
    Kept *kept = *slot = mem_alloc(sizeof *kept + collection->key.len);
    kept->collection = *collection;
    kept->collection.key = bytes_keep(&(char *){kept->key}, collection->key);
    if (collection->pages)
        kept->pages = *collection->pages;
    round->kept->held_bytes += bytes_of(collection);
    return true;
}

bool collection_take_kept(Collection *collection) {
    Unit *unit = collection->unit;
    KeptCollections *all = unit->round ? unit->round->kept : NULL;
    Kept **slot = all ? slot_of(all, collection->key) : NULL;
    const Collection *old = slot && *slot ? &(*slot)->collection : NULL;

    if (!old || old->version != collection->version || !slice_equal(old->key, collection->key))
        return false;
    collection->has_names = old->has_names;
    collection->last_id = old->last_id;
    collection->seed = old->seed;
    collection->order = old->order;
    collection->names = old->names;
    collection->added_bytes = old->added_bytes;
    if (old->pages) {
        collection->pages = arena_alloc(unit->arena, sizeof(Pages));
        *collection->pages = (*slot)->pages;
        collection->pages->record.key = collection->key;
        collection->order.store = collection->names.store = &collection->pages->store;
    }
    empty_slot(all, slot, false);
    return true;
}

void collections_forget(Round *round) {
    for (size_t i = 0; round->kept && i < SLOTS; i++)
        empty_slot(round->kept, &round->kept->slots[i], true);
    mem_free(round->kept);
    round->kept = NULL;
}
