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
    /* Slots moved with each put: neither table is full before all are. */
    MOVE_STEP = 8,
};

/* How far a former table is moved. It keeps the keys whose home slot is not moved yet, new ones
 * included. So the new table fills in order, and few puts pay for the first touch of a page. */
typedef struct Move {
    size_t cap;
    size_t moved; /* a step ends with a probe run, so this may be ahead of due */
    size_t due;
} Move;

static bool is_unmoved(const Move *move, uint64_t hash) {
    return (hash & (move->cap - 1)) >= move->moved;
}

/* A key that has wrapped around the end of the table waits until the move wraps too. */
static bool moves_now(const Move *move, uint64_t hash) {
    return (hash & (move->cap - 1)) <= move->moved;
}

/* False: earlier steps have moved them already. */
static bool make_due(Move *move, size_t slots) {
    move->due = slots < move->cap - move->due ? move->due + slots : move->cap;
    return move->moved < move->due;
}

/* What was moved is marked as removed. Map.len and Map.used count the rest already. */
typedef struct MapOld {
    MapSlot *slots;
    Move move;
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

__attribute__((noinline)) static MapSlot *find_while_moving(const Map *map, uint64_t hash,
                                                            Slice key) {
    const MapOld *old = map->old;
    return is_unmoved(&old->move, hash) ? find_in(old->slots, old->move.cap, hash, key)
                                        : find_in(map->slots, map->cap, hash, key);
}

static inline MapSlot *find(const Map *map, uint64_t hash, Slice key) {
    if (map->cap == 0)
        return NULL;
    return __builtin_expect(map->old == NULL, 1) ? find_in(map->slots, map->cap, hash, key)
                                                 : find_while_moving(map, hash, key);
}

/* True: it took a slot that was never used. */
static bool insert(MapSlot *slots, size_t cap, MapSlot entry) {
    size_t i = entry.hash & (cap - 1);
    while (slots[i].hash > REMOVED)
        i = (i + 1) & (cap - 1);
    bool was_free = slots[i].hash == FREE;
    slots[i] = entry;
    return was_free;
}

static void move_slots(Map *map, size_t n) {
    Move *move = &map->old->move;
    if (!make_due(move, n))
        return;
    for (;; move->moved++) {
        MapSlot *slot = &map->old->slots[move->moved & (move->cap - 1)];
        if (slot->hash == FREE && move->moved >= move->due)
            break;
        if (slot->hash <= REMOVED || !moves_now(move, slot->hash))
            continue;
        (void)insert(map->slots, map->cap, *slot);
        slot->hash = REMOVED;
    }
    if (move->moved >= move->cap)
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
        *map->old = (MapOld){map->slots, {.cap = map->cap}};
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
    const MapSlot entry = {hash, key, value};
    if (map->old && is_unmoved(&map->old->move, hash)) {
        (void)insert(map->old->slots, map->old->move.cap, entry);
        map->used++;
    } else {
        map->used += insert(map->slots, map->cap, entry);
    }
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
    for (size_t end = map->cap + (map->old ? map->old->move.cap : 0); *at < end; (*at)++) {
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

/* Its slots stay as they are, so that each is still found from its home; what was removed or moved
 * is marked as gone. */
typedef struct Map64Old {
    Map64Slot *slots;
    Move move;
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

/* This works like find64 in the former table. It returns NULL if the key belongs in the new one. */
static Map64Slot *find_old(const Map64 *map, uint64_t key) {
    const Map64Old *old = map->old;
    if (__builtin_expect(old == NULL, 1) || !is_unmoved(&old->move, hash_u64(key)))
        return NULL;
    return &old->slots[find64(old->slots, old->move.cap, key)];
}

static void *value_of_old(const Map64Slot *slot) {
    return slot->value == &gone ? NULL : slot->value;
}

void *map64_get(const Map64 *map, uint64_t key) {
    if (map->cap == 0)
        return NULL;
    const Map64Slot *old = find_old(map, key);
    return old ? value_of_old(old) : map->slots[find64(map->slots, map->cap, key)].value;
}

static void move_some(Map64 *map, size_t n) {
    Move *move = &map->old->move;
    if (!make_due(move, n))
        return;
    for (;; move->moved++) {
        Map64Slot *slot = &map->old->slots[move->moved & (move->cap - 1)];
        if (slot->value == NULL && move->moved >= move->due)
            break;
        if (!value_of_old(slot) || !moves_now(move, hash_u64(slot->key)))
            continue;
        map->slots[find64(map->slots, map->cap, slot->key)] = *slot;
        slot->value = &gone;
    }
    if (move->moved >= move->cap)
        old_done(map);
}

static void grow64(Map64 *map) {
    if (map->old)
        move_some(map, SIZE_MAX);
    if (map->cap) {
        map->old = mem_alloc(sizeof *map->old);
        *map->old = (Map64Old){map->slots, {.cap = map->cap}};
    }
    map->cap = map->cap ? map->cap * 2 : CAP_MIN;
    map->slots = mem_zalloc(map->cap * sizeof *map->slots);
    if (map->old && map->old->move.cap <= AT_ONCE_SLOTS)
        move_some(map, SIZE_MAX);
}

void *map64_put(Map64 *map, uint64_t key, void *value) {
    ASSERT(value != NULL);
    if ((map->len + 1) * 4 > map->cap * 3)
        grow64(map);
    if (map->old)
        move_some(map, MOVE_STEP);
    Map64Slot *old = find_old(map, key);
    Map64Slot *slot = old ? old : &map->slots[find64(map->slots, map->cap, key)];
    void *before = old ? value_of_old(old) : slot->value;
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
    Map64Slot *old = find_old(map, key);
    const size_t at = old ? 0 : find64(map->slots, map->cap, key);
    void *value = old ? value_of_old(old) : map->slots[at].value;
    if (value == NULL)
        return NULL;
    if (old)
        old->value = &gone;
    else
        close_hole(map, at);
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
    while (old && *at < map->cap + old->move.cap) {
        Map64Slot *slot = &old->slots[(*at)++ - map->cap];
        if (value_of_old(slot))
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
