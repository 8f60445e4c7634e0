/* IdHash: finds the id of a subject or of a trie node. It keeps ids and tags, and reads the texts
 * from the slab. It grows in steps. Look-ups are inline, as each publish and get makes one. */
#pragma once

#ifdef __SSE2__
#include <emmintrin.h>
#endif

#include "base/hash.h"
#include "stream/index/subject_index_private.h"

enum { BUCKET_IDS = 12, ALL_PLACES = (1 << BUCKET_IDS) - 1 };

/* What is looked up: a subject, or a node's token under its parent. */
typedef struct IdKey {
    Slice text;
    uint32_t parent; /* 0: a subject */
} IdKey;

static inline IdKey key_of_subject(const SubjectIndex *index, uint32_t id) {
    return (IdKey){subject_entry_text(subject_index_entry(index, id)), 0};
}

static inline IdKey key_of_node(const SubjectIndex *index, uint32_t id) {
    const SubjectNode *node = node_at(index, id);
    return (IdKey){{node->token, node->len}, node->parent};
}

typedef IdKey KeyOf(const SubjectIndex *index, uint32_t id);

static inline uint64_t hash_key(IdKey key) {
    uint64_t hash = hash_slice(key.text);
    return key.parent ? hash ^ hash_u64(key.parent) : hash;
}

static inline bool key_equal(IdKey a, IdKey b) {
    return a.parent == b.parent && slice_equal(a.text, b.text);
}

/* One cache line. An id whose bucket is full goes to a later one, and counts in `passed` of each
 * bucket that it skips. */
typedef struct IdBucket {
    uint8_t tags[BUCKET_IDS]; /* 0 = free */
    uint32_t passed;
    uint32_t ids[BUCKET_IDS];
} IdBucket;
static_assert(sizeof(IdBucket) == 64, "a bucket is a cache line");

static inline uint8_t tag_of(uint64_t hash) {
    uint8_t tag = (uint8_t)(hash >> 56);
    return tag ? tag : 1;
}

/* A bit for each place of the bucket that has the tag. A loop that ends at the first one would end
 * at a random place, which the processor mispredicts. */
static inline unsigned places_with(const IdBucket *bucket, uint8_t tag) {
    unsigned places = 0;
#ifdef __SSE2__
    __m128i tags = _mm_loadu_si128((const __m128i *)(const void *)bucket);
    places = (unsigned)_mm_movemask_epi8(_mm_cmpeq_epi8(tags, _mm_set1_epi8((char)tag)));
#else
    for (unsigned i = 0; i < BUCKET_IDS; i++)
        places |= (unsigned)(bucket->tags[i] == tag) << i;
#endif
    return places & ALL_PLACES;
}

static inline unsigned places_in_use(const IdBucket *bucket) {
    return places_with(bucket, 0) ^ ALL_PLACES;
}

static inline unsigned first_of(unsigned places) {
    return (unsigned)__builtin_ctz(places);
}

typedef struct IdPlace {
    size_t bucket;
    unsigned at;
} IdPlace;

/* 0 when there is none. Inlined, so that key_of is too. */
__attribute__((always_inline)) static inline uint32_t
table_find(const IdTable *table, const SubjectIndex *index, KeyOf *key_of, IdKey key, uint64_t hash,
           IdPlace *out_place) {
    if (!table->count)
        return 0;
    uint8_t tag = tag_of(hash);
    size_t b = hash & (table->count - 1);
    /* Every bucket may have been passed by ids that are still there: once around is enough. */
    for (size_t n = 0; n < table->count; n++, b = (b + 1) & (table->count - 1)) {
        const IdBucket *bucket = &table->buckets[b];
        for (unsigned places = places_with(bucket, tag); places; places &= places - 1) {
            uint32_t id = bucket->ids[first_of(places)];
            if (key_equal(key_of(index, id), key)) {
                *out_place = (IdPlace){b, first_of(places)};
                return id;
            }
        }
        if (!bucket->passed)
            return 0;
    }
    return 0;
}

static inline uint32_t id_hash_find(const IdHash *hash, const SubjectIndex *index, KeyOf *key_of,
                                    IdKey key, uint64_t value) {
    IdPlace at;
    uint32_t id = table_find(&hash->table, index, key_of, key, value, &at);
    return id || !hash->old.count ? id : table_find(&hash->old, index, key_of, key, value, &at);
}

/* The home bucket of the hash. */
static inline const IdBucket *table_bucket(const IdTable *table, uint64_t hash) {
    return &table->buckets[hash & (table->count - 1)];
}

/* Always inlined, as gcc 12 drops a call to a function that only prefetches. */
__attribute__((always_inline)) static inline void table_prefetch(const IdTable *table,
                                                                 uint64_t hash) {
    if (table->count)
        __builtin_prefetch(table_bucket(table, hash), 1);
}

/* True: the home bucket has a matching tag. */
__attribute__((always_inline)) static inline bool
table_prefetch_entry(const IdTable *table, const SubjectIndex *index, uint64_t hash) {
    if (!table->count)
        return false;
    const IdBucket *bucket = table_bucket(table, hash);
    unsigned places = places_with(bucket, tag_of(hash));
    if (!places)
        return false;
    const char *entry = slab_at(index, bucket->ids[first_of(places)]);
    __builtin_prefetch(entry, 1);
    __builtin_prefetch(entry + offsetof(SubjectEntry, text));
    return true;
}

/* value is hash_key of the id's key, which the hash does not have yet. */
void id_hash_add(IdHash *hash, const SubjectIndex *index, KeyOf *key_of, uint64_t value,
                 uint32_t id);
/* The hash has the key. */
void id_hash_remove(IdHash *hash, const SubjectIndex *index, KeyOf *key_of, IdKey key);
void id_hash_done(IdHash *hash);
