/* KeyWalk: the keys of a database in the order of their subjects, as a unit sees them. It merges
 * the stream's SubjectOrder with the writes that the round has made when the walk begins. */
#pragma once

#include "base/vec.h"
#include "redis/commands/pattern.h"

enum { KEY_WALK_BATCH_MAX = 128 };

typedef struct KeyWalk {
    Buf subject;      /* The walk has visited this one last. */
    Buf key;          /* It belongs to the subject if the visit has found a key. */
    uint64_t seq;     /* It is the subject's last one in the stream, or 0 if that is unknown. */
    size_t batch_max; /* The owner may lower it for the first batch, if it expects to stop early. */
    /* The rest is private. */
    Unit *unit;
    Pattern pattern;
    Buf prefix;    /* The subject of each match begins with it. */
    size_t key_at; /* The key begins there in a subject. */
    VEC(Slice) written;
    size_t written_at;
    /* These are copies of the stream's next subjects, as the index can change between turns. */
    Buf batch;
    size_t batch_ends[KEY_WALK_BATCH_MAX];
    uint64_t batch_seqs[KEY_WALK_BATCH_MAX];
    size_t batch_len, batch_at;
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
/* This does the same, but does not ask whether the key exists. */
bool key_walk_step(KeyWalk *walk);
