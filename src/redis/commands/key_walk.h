/* KeyWalk: the keys of a database in the order of their subjects, as a unit sees them. It merges
 * the stream's SubjectOrder with the writes that the round has made when the walk begins. */
#pragma once

#include "base/vec.h"
#include "redis/commands/pattern.h"

enum { KEY_WALK_BATCH_MAX = 128 };

typedef struct KeyWalk {
    Slice subject;    /* The walk has visited this one last. It lasts until the walk's next call. */
    Buf key;          /* It belongs to the subject if the visit has found a key. */
    size_t batch_max; /* The owner may lower it for the first batch, if it expects to stop early. */
    /* The rest is private. */
    Unit *unit;
    Pattern pattern;
    Buf prefix;    /* The subject of each match begins with it. */
    size_t key_at; /* The key begins there in a subject. */
    VEC(Slice) written;
    size_t written_at;
    Buf after; /* The batch begins behind this subject. */
    /* These are copies of the stream's next subjects, as the index can change between turns. */
    Buf batch;
    size_t batch_ends[KEY_WALK_BATCH_MAX];
    uint64_t batch_seqs[KEY_WALK_BATCH_MAX];
    Presence batch_presences[KEY_WALK_BATCH_MAX];
    size_t batch_len, batch_at;
    size_t batch_known; /* So many have a presence. The index lacked a block for the next one. */
    bool is_last_batch;
} KeyWalk;

/* The walk begins behind the subject after, which is copied and may be empty. */
void key_walk_init(KeyWalk *walk, Unit *unit, Slice pattern, Slice after);
void key_walk_done(KeyWalk *walk);

/* False means that no subject is left, or that the unit has failed. */
bool key_walk_has_more(KeyWalk *walk);
/* This visits the subject that key_walk_has_more has just found. True means that it is a key that
 * exists and matches. */
bool key_walk_visit(KeyWalk *walk);
/* This does the same by the rule of unit_counts_subject. */
bool key_walk_count(KeyWalk *walk);
