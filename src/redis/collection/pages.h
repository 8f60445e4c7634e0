/* The pages of a large collection, as messages of its bucket on private subjects. They never
 * expire.
 *
 *   $HW.C              the end of the ids
 *   $HW.C.<id>         the record of a tree: version (1) | seed | the end of its pages | its key
 *   $HW.C.<id>.<page>  a page (tree.h)
 *
 * Numbers are packed. An id or a page's number is a free one below an end, chosen at random, and
 * the end doubles when none is found. So the sweep finds all trees, and all pages of one, by trying
 * each number: it needs no search of the bucket, and reads no page.
 *
 * The key has the id in its header HW-Tree, and the value {"length":N,"tree":"<base64>"}, of:
 *
 *   version (1) | length | hash of the key | seed | end of the pages | last serial | last id of a
 * stream | of each of two roots: entries | level | number | serial */
#pragma once

#include "proto/redis/collection_json.h"
#include "redis/collection/tree.h"
#include "redis/unit.h"

#define TREE_IDS_SUBJECT "$HW.C"

/* It has the two trees of a collection, without their nodes. */
typedef struct TreeHead {
    uint64_t len, key_hash;
    uint64_t seed; /* It is random, and keys the hash of names. */
    uint64_t pages_end, last_serial;
    EntryId last_id;
    struct {
        uint64_t len, level;
        PageRef page;
    } roots[2];
} TreeHead;

void tree_head_write(Buf *out, const TreeHead *head);
bool tree_head_parse(Slice json, TreeHead *out_head);

typedef struct TreeRecord {
    uint64_t seed, pages_end;
    Slice key;
} TreeRecord;

/* The key is in the unit's arena. False means that the tree has no record. */
bool tree_record_read(Unit *unit, uint64_t id, TreeRecord *out_record);
bool tree_has_record(Unit *unit, uint64_t id);
void tree_record_remove(Unit *unit, uint64_t id);
uint64_t tree_ids_end(Unit *unit);
/* The result says whether the page was there. */
bool tree_page_remove(Unit *unit, uint64_t id, uint64_t number);

typedef struct Pages {
    TreeStore store;
    Unit *unit;
    uint64_t id, last_serial;
    TreeRecord record;
} Pages;

/* The results are in the unit's arena, and borrow key. The second one makes a new tree. */
Pages *pages_open(Unit *unit, Slice key, uint64_t id, const TreeHead *head);
Pages *pages_create(Unit *unit, Slice key, uint64_t seed);
void pages_write_record(const Pages *pages);
