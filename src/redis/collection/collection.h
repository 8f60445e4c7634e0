/* Collection: a list, hash, set, sorted set or stream while a command uses it. Up to 4 KiB its key
 * holds it as JSON. A larger one is a tree of pages, and each function here costs O(log n).
 *
 * A collection is open until its command ends. Then its changes are written, and the key of one
 * that has become empty is deleted; a stream stays. So a command opens, reads and changes, and
 * nothing more. It does not use unit.h on the key of a collection that it changes.
 *
 * These functions may wait as those of unit.h do, and count their own work. Once the unit has
 * failed, they find nothing and change nothing, so a loop ends when collection_at returns false. */
#pragma once

#include "proto/redis/collection_json.h"
#include "redis/unit.h"

typedef struct Collection Collection;

/* An absent key gives an empty collection. Opening a key again gives the same one. NULL means that
 * the key has another type, and this has written WRONGTYPE as the reply. */
Collection *collection_open(Unit *unit, Slice key, CollectionType type);
/* The result is empty. It replaces the key's value and expiry, and those that are open stay
 * readable. */
Collection *collection_create(Unit *unit, Slice key, CollectionType type);
/* The key had a value when the collection was opened. A stream may exist and be empty. */
bool collection_exists(const Collection *collection);
uint64_t collection_len(const Collection *collection);

/* Ranks count from 0. A list is in its own order, a sorted set in that of scores and members, and a
 * stream in that of ids. A hash or set has some order, which changes only when it is changed.
 *
 * The bytes of an element are borrowed until the second next call for that collection, so a call
 * may be given the result of the call before. Reading neighbours in turn costs O(1) each. */
bool collection_at(Collection *collection, uint64_t rank, Element *out_element);
/* The ranks exist. After removing several, nothing is borrowed any more. */
void collection_remove_range(Collection *collection, uint64_t first, uint64_t count);

/* ---- lists ---- */

/* rank may be the length. */
void collection_insert_at(Collection *collection, uint64_t rank, Slice value);
void collection_replace_at(Collection *collection, uint64_t rank, Slice value);

/* ---- hashes, sets and sorted sets ---- */

bool collection_find(Collection *collection, Slice name, Element *out_element);
/* True means that the name is new. An element that is there already changes nothing. */
bool collection_put(Collection *collection, const Element *element);
bool collection_remove(Collection *collection, Slice name);
/* This is one step of HSCAN and its kin: it calls each for about count elements, or for all of a
 * small collection, and returns the next cursor. each does not use the collection. */
uint64_t collection_scan(Collection *collection, uint64_t cursor, uint64_t count,
                         void (*each)(void *cookie, const Element *element), void *cookie);

/* ---- sorted sets and streams ---- */

/* This counts the elements before bound, which has a score and a name, or an id. So it gives the
 * rank of bound if that is an element. */
uint64_t collection_count_before(Collection *collection, const Element *bound);

/* ---- streams ---- */

/* It stays when its entry is removed. */
EntryId collection_last_id(const Collection *collection);
/* The entry's id is above the last one. */
void collection_append_entry(Collection *collection, const Element *entry);

/* ---- for the commands on keys of any type ---- */

/* This works like unit_set for a value that unit_get has given for the key from, which the command
 * then deletes. */
void collection_move_value(Unit *unit, Slice from, Slice key, const Value *value);
/* This estimates the bytes of a value, with those of its pages. */
uint64_t collection_value_bytes(const Value *value);
