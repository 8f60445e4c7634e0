/* The leader frees the pages of a tree whose key has gone or has another value, by whatever means.
 *
 * It knows the key of each tree. When the stream removes or stores a message of such a key, the
 * tree is a suspect, and a round looks at it after its units. A new leader suspects all trees once.
 */
#pragma once

#include "base/map.h"
#include "base/vec.h"
#include "stream/message/stream_read.h"

typedef struct Database Database;

/* Zeroed, it knows nothing. */
typedef struct Sweep {
    Map64 trees; /* The hash of a key's subject leads to an id. Each tree is here or a suspect. */
    VEC(uint64_t) suspects;
    /* So many suspects are done. Those up to the first are, once the round under way is applied. */
    size_t done, first;
    uint64_t done_pages, next_page; /* These count likewise for the next suspect. */
    uint64_t next_id; /* Unless it is 0, the trees from that id on are not known yet. */
} Sweep;

/* Any stream has begun to lead, or has a new config. */
void sweep_watch(Stream *stream);
void sweep_forget(Sweep *sweep);

void sweep_suspect(Database *database, uint64_t id);
void sweep_on_changed(Database *database, Slice subject);
void sweep_on_removed(Database *database, const MsgSlot *slot);

static inline bool sweep_has_work(const Sweep *sweep) {
    return sweep->first < sweep->suspects.len || sweep->next_id;
}

/* The units of the database's round have run. */
void sweep_run(Database *database);
/* The round has ended. Unless is_applied, its part of the sweep is done again. */
void sweep_end_round(Sweep *sweep, bool is_applied);
