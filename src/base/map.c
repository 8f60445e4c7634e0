#include "base/map.h"

#include "base/assert.h"
#include "base/hash.h"
#include "base/mem.h"

enum {
    FREE = 0,
    REMOVED = 1,
    CAP_MIN = 8,
    /* A table of so many slots is moved at once: that takes a tenth of a millisecond. */
    AT_ONCE_SLOTS = 4096,
    /* Slots moved with each put: the new table is not full before all are. */
    MOVE_STEP = 8,
};

/* What was moved is marked as removed. Map.len and Map.used count the rest already. */
typedef struct MapOld {
    MapSlot *slots;
    size_t cap, moved;
} MapOld;

static void forget_old(Map *map) {
    if (map->old)
        mem_free(map->old->slots);
    mem_free(map->old);
    map->old = NULL;
}

void map_done(Map *map) {
    forget_old(map);
    mem_free(map->slots);
    *map = (Map){0};
}

void map_done_with_values(Map *map) {
    Slice key;
    void *value;
    for (size_t at = 0; map_next(map, &at, &key, &value);)
        mem_free(value);
    map_done(map);
}

static uint64_t key_hash(Slice key) {
    uint64_t hash = hash_slice(key);
    return hash > REMOVED ? hash : hash + 2;
}

static inline MapSlot *find_in(MapSlot *slots, size_t cap, uint64_t hash, Slice key) {
    for (size_t i = hash & (cap - 1);; i = (i + 1) & (cap - 1)) {
        MapSlot *slot = &slots[i];
        if (slot->hash == FREE)
            return NULL;
        if (slot->hash == hash && slice_equal(slot->key, key))
            return slot;
    }
}

__attribute__((noinline)) static MapSlot *find_unmoved(const Map *map, uint64_t hash, Slice key) {
    return find_in(map->old->slots, map->old->cap, hash, key);
}

static inline MapSlot *find(const Map *map, uint64_t hash, Slice key) {
    if (map->cap == 0)
        return NULL;
    MapSlot *slot = find_in(map->slots, map->cap, hash, key);
    return slot || __builtin_expect(!map->old, 1) ? slot : find_unmoved(map, hash, key);
}

/* True: it took a slot that was never used. */
static bool insert(Map *map, MapSlot entry) {
    size_t i = entry.hash & (map->cap - 1);
    while (map->slots[i].hash > REMOVED)
        i = (i + 1) & (map->cap - 1);
    bool was_free = map->slots[i].hash == FREE;
    map->slots[i] = entry;
    return was_free;
}

static void move_slots(Map *map, size_t n) {
    MapOld *old = map->old;
    for (; n && old->moved < old->cap; n--, old->moved++) {
        MapSlot *slot = &old->slots[old->moved];
        if (slot->hash <= REMOVED)
            continue;
        (void)insert(map, *slot);
        slot->hash = REMOVED;
    }
    if (old->moved == old->cap)
        forget_old(map);
}

static void grow(Map *map) {
    size_t cap = CAP_MIN;
    while (cap * 3 < (map->len + 1) * 5) /* at most 60 % full afterwards */
        cap += cap;
    if (map->old)
        move_slots(map, SIZE_MAX);
    if (map->cap) {
        map->old = mem_alloc(sizeof *map->old);
        *map->old = (MapOld){.slots = map->slots, .cap = map->cap};
    }
    map->slots = mem_zalloc(cap * sizeof *map->slots);
    map->cap = cap;
    map->used = map->len;
    if (map->old && cap <= 2 * AT_ONCE_SLOTS)
        move_slots(map, SIZE_MAX);
}

void *map_get(const Map *map, Slice key) {
    MapSlot *slot = find(map, key_hash(key), key);
    return slot ? slot->value : NULL;
}

void *map_put(Map *map, Slice key, void *value) {
    ASSERT(value != NULL);
    uint64_t hash = key_hash(key);
    MapSlot *slot = find(map, hash, key);
    if (slot) {
        void *old = slot->value;
        slot->key = key;
        slot->value = value;
        return old;
    }
    if ((map->used + 1) * 4 > map->cap * 3)
        grow(map);
    if (map->old)
        move_slots(map, MOVE_STEP);
    map->used += insert(map, (MapSlot){hash, key, value});
    map->len++;
    return NULL;
}

void *map_remove(Map *map, Slice key) {
    MapSlot *slot = find(map, key_hash(key), key);
    if (slot == NULL)
        return NULL;
    void *value = slot->value;
    *slot = (MapSlot){.hash = REMOVED};
    map->len--;
    return value;
}

bool map_next(const Map *map, size_t *at, Slice *out_key, void **out_value) {
    for (size_t end = map->cap + (map->old ? map->old->cap : 0); *at < end; (*at)++) {
        const MapSlot *slot = *at < map->cap ? &map->slots[*at] : &map->old->slots[*at - map->cap];
        if (slot->hash <= REMOVED)
            continue;
        *out_key = slot->key;
        *out_value = slot->value;
        (*at)++;
        return true;
    }
    return false;
}

/* --- Map64 --- */

/* Its slots stay as they are, so that each is still found from its home; what was removed, or put
 * anew, is marked as gone. */
typedef struct Map64Old {
    Map64Slot *slots;
    size_t cap, moved; /* slots before moved count no longer */
} Map64Old;

static char gone;

static void old_done(Map64 *map) {
    if (map->old)
        mem_free(map->old->slots);
    mem_free(map->old);
    map->old = NULL;
}

void map64_done(Map64 *map) {
    old_done(map);
    mem_free(map->slots);
    *map = (Map64){0};
}

void map64_done_with_values(Map64 *map) {
    uint64_t key;
    void *value;
    for (size_t at = 0; map64_next(map, &at, &key, &value);)
        mem_free(value);
    map64_done(map);
}

/* The slot of key, or the free one where it would be. */
static size_t find64(const Map64Slot *slots, size_t cap, uint64_t key) {
    size_t i = hash_u64(key) & (cap - 1);
    while (slots[i].value && slots[i].key != key)
        i = (i + 1) & (cap - 1);
    return i;
}

/* NULL: it is not there (any more). */
static Map64Slot *find_old(const Map64 *map, uint64_t key) {
    const Map64Old *old = map->old;
    if (__builtin_expect(old == NULL, 1))
        return NULL;
    size_t i = find64(old->slots, old->cap, key);
    void *value = old->slots[i].value;
    return i < old->moved || value == NULL || value == &gone ? NULL : &old->slots[i];
}

void *map64_get(const Map64 *map, uint64_t key) {
    if (map->cap == 0)
        return NULL;
    void *value = map->slots[find64(map->slots, map->cap, key)].value;
    const Map64Slot *slot = value ? NULL : find_old(map, key);
    return slot ? slot->value : value;
}

static void move_some(Map64 *map, size_t n) {
    Map64Old *old = map->old;
    for (; n && old->moved < old->cap; n--, old->moved++) {
        const Map64Slot *slot = &old->slots[old->moved];
        if (slot->value && slot->value != &gone)
            map->slots[find64(map->slots, map->cap, slot->key)] = *slot;
    }
    if (old->moved == old->cap)
        old_done(map);
}

static void grow64(Map64 *map) {
    if (map->old)
        move_some(map, map->old->cap);
    if (map->cap) {
        map->old = mem_alloc(sizeof *map->old);
        *map->old = (Map64Old){.slots = map->slots, .cap = map->cap};
    }
    map->cap = map->cap ? map->cap * 2 : CAP_MIN;
    map->slots = mem_zalloc(map->cap * sizeof *map->slots);
    if (map->old && map->old->cap <= AT_ONCE_SLOTS)
        move_some(map, map->old->cap);
}

void *map64_put(Map64 *map, uint64_t key, void *value) {
    ASSERT(value != NULL);
    if ((map->len + 1) * 4 > map->cap * 3)
        grow64(map);
    if (map->old)
        move_some(map, MOVE_STEP);
    Map64Slot *slot = &map->slots[find64(map->slots, map->cap, key)];
    void *before = slot->value;
    Map64Slot *old = before ? NULL : find_old(map, key);
    if (old) {
        before = old->value;
        old->value = &gone;
    }
    *slot = (Map64Slot){key, value};
    if (before == NULL)
        map->len++;
    return before;
}

/* Later slots of the probe run move up, so no tombstones are needed. */
static void close_hole(Map64 *map, size_t hole) {
    size_t mask = map->cap - 1;
    for (size_t i = (hole + 1) & mask; map->slots[i].value; i = (i + 1) & mask) {
        size_t home = hash_u64(map->slots[i].key) & mask;
        if (((i - home) & mask) >= ((i - hole) & mask)) {
            map->slots[hole] = map->slots[i];
            hole = i;
        }
    }
    map->slots[hole] = (Map64Slot){0};
}

void *map64_remove(Map64 *map, uint64_t key) {
    if (map->cap == 0)
        return NULL;
    size_t at = find64(map->slots, map->cap, key);
    void *value = map->slots[at].value;
    if (value) {
        close_hole(map, at);
    } else {
        Map64Slot *old = find_old(map, key);
        if (old == NULL)
            return NULL;
        value = old->value;
        old->value = &gone;
    }
    map->len--;
    return value;
}

Map64Slot *map64_next_slot(const Map64 *map, size_t *at) {
    while (*at < map->cap) {
        Map64Slot *slot = &map->slots[(*at)++];
        if (slot->value)
            return slot;
    }
    const Map64Old *old = map->old;
    if (old && *at < map->cap + old->moved)
        *at = map->cap + old->moved;
    while (old && *at < map->cap + old->cap) {
        Map64Slot *slot = &old->slots[(*at)++ - map->cap];
        if (slot->value && slot->value != &gone)
            return slot;
    }
    return NULL;
}

bool map64_next(const Map64 *map, size_t *at, uint64_t *out_key, void **out_value) {
    const Map64Slot *slot = map64_next_slot(map, at);
    if (slot == NULL)
        return false;
    *out_key = slot->key;
    *out_value = slot->value;
    return true;
}
