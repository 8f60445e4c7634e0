#include "stream/index/id_hash.h"

#include "base/assert.h"
#include "base/mem.h"
#include "io/io_memory.h"

enum {
    BUCKET_FULL = 10, /* on average, when the table grows */
    TABLE_LARGE_BYTES = 2 * 1024 * 1024,
    MOVE_STEP = 1,  /* buckets of the old table moved with each insertion */
    MOVE_AHEAD = 4, /* the move prefetches the texts so many buckets ahead */
};

static bool is_table_large(size_t count) {
    return count * sizeof(IdBucket) >= TABLE_LARGE_BYTES;
}

/* Look-ups are random accesses, so a large table uses huge pages where the system has them. */
static void table_new(IdTable *table, size_t count) {
    if (is_table_large(count)) {
        table->memory = io_memory_new(count * sizeof(IdBucket));
        table->buckets = table->memory;
        table->count = count;
        return;
    }
    *table = (IdTable){.memory = mem_zalloc((count + 1) * sizeof(IdBucket)), .count = count};
    uintptr_t at = (uintptr_t)table->memory;
    table->buckets = (void *)((at + sizeof(IdBucket) - 1) / sizeof(IdBucket) * sizeof(IdBucket));
}

static void table_done(IdTable *table) {
    if (is_table_large(table->count))
        io_memory_free(table->memory, table->count * sizeof(IdBucket));
    else
        mem_free(table->memory);
    *table = (IdTable){0};
}

static void table_put(IdTable *table, uint64_t hash, uint32_t id) {
    for (size_t b = hash & (table->count - 1);; b = (b + 1) & (table->count - 1)) {
        IdBucket *bucket = &table->buckets[b];
        unsigned places = places_with(bucket, 0);
        if (places) {
            bucket->tags[first_of(places)] = tag_of(hash);
            bucket->ids[first_of(places)] = id;
            return;
        }
        bucket->passed++;
    }
}

static void table_remove(IdTable *table, uint64_t hash, IdPlace place) {
    for (size_t b = hash & (table->count - 1); b != place.bucket; b = (b + 1) & (table->count - 1))
        table->buckets[b].passed--;
    table->buckets[place.bucket].tags[place.at] = 0;
}

/* Prefetches the texts that the move will hash again, and the two buckets that take their ids.
 * Inlined as table_prefetch is. */
__attribute__((always_inline)) static inline void prefetch_moved(const IdHash *hash,
                                                                 const SubjectIndex *index) {
    const IdTable *old = &hash->old;
    const size_t at = hash->moved;
    if (at + 2 * MOVE_AHEAD < old->count)
        __builtin_prefetch(&old->buckets[at + 2 * MOVE_AHEAD]);
    if (at + MOVE_AHEAD >= old->count)
        return;
    table_prefetch(&hash->table, at + MOVE_AHEAD);
    table_prefetch(&hash->table, at + MOVE_AHEAD + old->count);
    const IdBucket *bucket = &old->buckets[at + MOVE_AHEAD];
    for (unsigned places = places_in_use(bucket); places; places &= places - 1)
        __builtin_prefetch((const char *)slab_at(index, bucket->ids[first_of(places)]) +
                           offsetof(SubjectEntry, text));
}

static void id_hash_move_some(IdHash *hash, const SubjectIndex *index, KeyOf *key_of, size_t n) {
    IdTable *old = &hash->old;
    for (; n && hash->moved < old->count; n--, hash->moved++) {
        IdBucket *bucket = &old->buckets[hash->moved];
        prefetch_moved(hash, index);
        for (unsigned places = places_in_use(bucket); places; places &= places - 1) {
            uint32_t id = bucket->ids[first_of(places)];
            uint64_t value = hash_key(key_of(index, id));
            table_put(&hash->table, value, id);
            table_remove(old, value, (IdPlace){hash->moved, first_of(places)});
        }
    }
    if (hash->moved == old->count)
        table_done(old);
}

static void id_hash_grow(IdHash *hash, const SubjectIndex *index, KeyOf *key_of) {
    if (hash->old.count)
        id_hash_move_some(hash, index, key_of, hash->old.count);
    hash->old = hash->table;
    hash->moved = 0;
    table_new(&hash->table, hash->old.count ? hash->old.count * 2 : 1);
    if (hash->old.count <= 64)
        id_hash_move_some(hash, index, key_of, hash->old.count);
}

void id_hash_add(IdHash *hash, const SubjectIndex *index, KeyOf *key_of, uint64_t value,
                 uint32_t id) {
    if (hash->len + 1 > hash->table.count * BUCKET_FULL)
        id_hash_grow(hash, index, key_of);
    if (hash->old.count)
        id_hash_move_some(hash, index, key_of, MOVE_STEP);
    table_put(&hash->table, value, id);
    hash->len++;
}

void id_hash_remove(IdHash *hash, const SubjectIndex *index, KeyOf *key_of, IdKey key) {
    uint64_t value = hash_key(key);
    IdPlace at = {0};
    IdTable *table = &hash->table;
    uint32_t id = table_find(table, index, key_of, key, value, &at);
    if (!id) {
        table = &hash->old;
        id = table_find(table, index, key_of, key, value, &at);
    }
    ASSERT(id);
    table_remove(table, value, at);
    hash->len--;
}

void id_hash_done(IdHash *hash) {
    table_done(&hash->table);
    table_done(&hash->old);
}
