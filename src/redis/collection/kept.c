/* Keeps the collections that commands have closed, so that the next command on a key need not parse
 * it again: those of a round until it has run, and those of reads for a moment. They hold nothing
 * unwritten. One is used only while its key has the same version, which each change of the
 * collection, and each dropped one, makes another. */
#include "base/bytes.h"
#include "base/hash.h"
#include "io/clock.h"
#include "redis/collection/collection_private.h"
#include "redis/database_private.h"

enum { SLOTS = 64, HELD_BYTES_MAX = 512 * 1024 };
/* So all buckets together keep no more than their workers can parse in this time. */
enum { READS_KEEP_NS = 10 * NS_PER_MS };

typedef struct Kept {
    Collection collection; /* Its key is in this. */
    Pages pages;
    uint64_t removals; /* The stream had made so many when the pages were last used. */
    char key[];
} Kept;

struct KeptCollections {
    Unit *unit;
    Timer timer;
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

/* A page can be evicted or purged while its key stays the same. */
static uint64_t count_removals(const Unit *unit) {
    const Stream *stream = unit_stream(unit);
    return stream->state.last_seq - stream->state.messages;
}

static void on_timer(Timer *timer) {
    collections_forget(CONTAINER_OF(timer, KeptCollections, timer)->unit);
}

static KeptCollections *kept_of(Unit *unit) {
    if (unit->kept)
        return unit->kept;
    unit->kept = mem_zalloc(sizeof *unit->kept);
    unit->kept->unit = unit;
    timer_init(&unit->kept->timer, on_timer);
    if (!unit->round)
        timer_set(unit->home, &unit->kept->timer, unit->home->now_ns + READS_KEEP_NS);
    return unit->kept;
}

bool collection_keep(const Collection *collection) {
    Unit *unit = collection->unit;

    /* A tree that has been trimmed holds more than it counts. One that has replaced another may
     * have another order than its JSON. */
    if (!collection->version || unit_has_failed(unit) || collection->replaced ||
        collection->order.old_arena || collection->names.old_arena)
        return false;
    KeptCollections *all = kept_of(unit);
    Kept **slot = slot_of(all, collection->key);
    empty_slot(all, slot, true);
    if (all->held_bytes + bytes_of(collection) > HELD_BYTES_MAX)
        return false;
    Kept *kept = *slot = mem_alloc(sizeof *kept + collection->key.len);
    kept->collection = *collection;
    kept->collection.key = bytes_keep(&(char *){kept->key}, collection->key);
    if (collection->pages)
        kept->pages = *collection->pages;
    kept->removals = count_removals(unit);
    all->held_bytes += bytes_of(collection);
    return true;
}

bool collection_take_kept(Collection *collection) {
    Unit *unit = collection->unit;
    KeptCollections *all = unit->kept;
    Kept **slot = all ? slot_of(all, collection->key) : NULL;
    const Collection *old = slot && *slot ? &(*slot)->collection : NULL;

    if (!old || old->version != collection->version || !slice_equal(old->key, collection->key) ||
        (old->pages && (*slot)->removals != count_removals(unit)))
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

void collections_forget(Unit *unit) {
    if (!unit->kept)
        return;
    timer_cancel(unit->home, &unit->kept->timer);
    for (size_t i = 0; i < SLOTS; i++)
        empty_slot(unit->kept, &unit->kept->slots[i], true);
    mem_free(unit->kept);
    unit->kept = NULL;
}
