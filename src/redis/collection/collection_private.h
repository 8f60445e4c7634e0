/* A collection has up to two trees, also while it is small. A hash of 5 bytes spreads the names.
 *
 *            order: key, value            names: key, value
 *   list     nothing, value
 *   stream   id, fields
 *   zset     score and name, nothing      hash and name, score
 *   hash     name, value; as inserted     hash and name, value
 *   set      name, nothing                hash and name, nothing
 *
 * A small collection has only the order. Once it has the names, a hash or set has only those. */
#pragma once

#include "redis/collection/collection.h"
#include "redis/collection/pages.h"

enum { COLLECTION_SMALL_BYTES_MAX = 4096 };

struct Collection {
    Unit *unit;
    Slice key;
    CollectionType type;
    bool exists, is_changed, has_names;
    int64_t expires_ms;
    uint64_t version; /* The key's value of that version has the same elements. 0 means none. */
    EntryId last_id;
    uint64_t seed;
    Tree order, names;
    Pages *pages;       /* It is NULL while the key holds the whole collection. */
    size_t added_bytes; /* Its elements have no more. */
    size_t held_bytes;  /* It has counted so much in Unit.held_bytes. */
    unsigned calls;
    Buf scratch;          /* It has the key of a tree. */
    Collection *replaced; /* It has earlier trees, from which a command may still borrow. */
    Collection *next;     /* The command has opened that one before. */
};

static inline bool collection_type_has_names(CollectionType type) {
    return type == COLLECTION_HASH || type == COLLECTION_SET || type == COLLECTION_ZSET;
}

/* This adds an element of the key's JSON. False means that the unit has failed. */
bool collection_load_element(Collection *collection, const Element *element);
/* This builds the names if the type has any. */
void collection_index(Collection *collection);
/* The collection gets pages. */
void collection_grow(Collection *collection);

/* The collection is saved. True means that its trees are kept for a later command. */
bool collection_keep(const Collection *collection);
/* The collection is new, and has its version. True means that it has got the elements. */
bool collection_take_kept(Collection *collection);
