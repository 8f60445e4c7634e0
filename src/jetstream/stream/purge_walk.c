#include "jetstream/stream/purge_walk.h"

#include "base/mem.h"
#include "base/sort.h"
#include "base/vec.h"
#include "jetstream/stream/stream_parts.h"
#include "proto/subject.h"

enum {
    /* The purge removes what it has found at so many sequences, then scans the subjects again. */
    FOUND_MAX = 8192,
    /* A step may scan so many messages or subjects for each one that it may remove. */
    LOOKS = 16,
};

typedef enum PurgePhase {
    PURGE_FIND,      /* collects sequences by subject */
    PURGE_FIND_MORE, /* goes on with that */
    PURGE_TAKE,      /* removes them */
    PURGE_CUT,       /* with keep and very many matches: scans down for the oldest to keep */
    PURGE_SWEEP      /* removes the matches below that one, by sequence */
} PurgePhase;

struct PurgeWalk {
    char *filter; /* owned; empty: all */
    size_t filter_len;
    uint64_t below, keep;
    uint64_t purged;
    PurgePhase phase;
    bool is_all_found;
    bool has_dropped_all;
    VEC(uint64_t) found;
    size_t taken;                   /* of these */
    uint64_t at;                    /* PURGE_CUT, PURGE_SWEEP: the next sequence */
    const struct IndexStack *stack; /* the files that base_at refers to */
    uint32_t base_at;
    SubjectCursor cursor; /* PURGE_FIND_MORE */
};

PurgeWalk *purge_walk_new(Slice filter, uint64_t below_seq, uint64_t keep) {
    PurgeWalk *walk = mem_zalloc(sizeof *walk);
    walk->filter = mem_copy(filter.ptr, filter.len);
    walk->filter_len = filter.len;
    walk->below = below_seq;
    walk->keep = keep;
    return walk;
}

void purge_walk_free(PurgeWalk *walk) {
    if (!walk)
        return;
    vec_done(&walk->found);
    mem_free(walk->filter);
    mem_free(walk);
}

uint64_t purge_walk_purged(const PurgeWalk *walk) {
    return walk->purged;
}

bool purge_walk_has_dropped_all(const PurgeWalk *walk) {
    return walk->has_dropped_all;
}

static Slice filter_of(const PurgeWalk *walk) {
    return slice_from(walk->filter, walk->filter_len);
}

static void purge_one(PurgeWalk *walk, Stream *stream, uint64_t seq) {
    stream_drop(stream, seq, false);
    walk->purged++;
}

/* ---- of the whole stream ---- */

/* If below is beyond the last message, it becomes the stream's next sequence. */
static bool purge_all(PurgeWalk *walk, Stream *stream, uint64_t max) {
    const StreamState *state = &stream->state;
    uint64_t below = walk->below || walk->keep ? walk->below : state->last_seq + 1;
    if (below > state->last_seq) {
        walk->purged += state->messages;
        stream_drop_all(stream, below);
        walk->has_dropped_all = true;
        return true;
    }
    while (state->messages && (below ? state->first_seq < below : state->messages > walk->keep)) {
        if (max-- == 0)
            return false;
        purge_one(walk, stream, state->first_seq);
    }
    return true;
}

/* ---- of one subject ---- */

static bool purge_subject(PurgeWalk *walk, Stream *stream, uint64_t max) {
    SubjectId id = subject_index_find(&stream->subjects, filter_of(walk));
    if (!id || !subject_index_entry(&stream->subjects, id)->count)
        return true;
    id = subject_index_own(&stream->subjects, id);
    const SubjectEntry *entry = subject_index_entry(&stream->subjects, id);
    if (walk->below && walk->phase == PURGE_FIND) { /* the messages from below on stay too */
        walk->keep += subject_chain_count(stream->index, &stream->subjects, id, entry, walk->below);
        walk->phase = PURGE_TAKE;
    }
    while (entry->count > walk->keep) {
        if (max-- == 0)
            return false;
        purge_one(walk, stream, entry->first);
    }
    return true;
}

/* ---- of many subjects ---- */

typedef struct Collect {
    PurgeWalk *walk;
    const MsgIndex *index;
} Collect;

static bool collect(void *cookie, SubjectId id, SubjectEntry *entry) {
    (void)id;
    const Collect *collect = cookie;
    PurgeWalk *walk = collect->walk;
    const MsgIndex *index = collect->index;
    for (uint64_t seq = entry->first; seq && (!walk->below || seq < walk->below);
         seq = subject_chain_next(index, seq, msg_index_get(index, seq))) {
        if (walk->found.len == FOUND_MAX)
            return false;
        vec_push(&walk->found, seq);
    }
    return true;
}

static void begin_search(PurgeWalk *walk, const Stream *stream) {
    const struct IndexStack *stack = subject_index_stack(&stream->subjects);
    if (stack != walk->stack) {
        walk->stack = stack;
        walk->base_at = 0;
    }
    vec_clear(&walk->found);
    walk->taken = 0;
    walk->cursor = subject_cursor_at(&stream->subjects, walk->base_at);
    walk->phase = PURGE_FIND_MORE;
}

static void find(PurgeWalk *walk, Stream *stream, uint64_t looks) {
    if (subject_cursor_is_stale(&walk->cursor,
                                &stream->subjects)) { /* an index file was finished */
        begin_search(walk, stream);
        looks = UINT64_MAX; /* or it might never end */
    }
    ScanEnd end = subject_index_scan_some(&stream->subjects, filter_of(walk), &walk->cursor, &looks,
                                          collect, &(Collect){walk, stream->index});
    if (end == SCAN_PAUSED)
        return;
    walk->base_at = walk->cursor.base_at;
    walk->is_all_found = end == SCAN_WHOLE;
    walk->phase = PURGE_TAKE;
    if (walk->is_all_found) {
        sort_vec(&walk->found, compare_u64);
        walk->found.len -= walk->keep < walk->found.len ? walk->keep : walk->found.len;
    } else if (walk->keep) {
        walk->phase = PURGE_CUT;
        walk->at = walk->below ? walk->below - 1 : stream->state.last_seq;
    } else if (walk->below) {
        walk->phase = PURGE_SWEEP;
    }
}

/* Skips messages that were removed since they were found. */
static bool purge_found(PurgeWalk *walk, Stream *stream, uint64_t max) {
    for (; walk->taken < walk->found.len; walk->taken++) {
        if (max-- == 0)
            return false;
        if (msg_index_get(stream->index, walk->found.at[walk->taken]))
            purge_one(walk, stream, walk->found.at[walk->taken]);
    }
    walk->phase = PURGE_FIND;
    return walk->is_all_found;
}

static bool is_covered(const PurgeWalk *walk, const Stream *stream, const MsgSlot *slot) {
    return slot->subject && subject_matches(filter_of(walk), stream_slot_subject(stream, slot));
}

static void look_for_cut(PurgeWalk *walk, const Stream *stream, uint64_t max) {
    MsgScan scan;
    uint64_t seq;
    const MsgSlot *slot;
    msg_scan_down(&scan, stream->index, walk->at);
    while ((slot = msg_scan_next_down(&scan, &seq))) {
        if (max-- == 0) {
            walk->at = seq;
            return;
        }
        if (is_covered(walk, stream, slot) && --walk->keep == 0)
            break;
    }
    walk->below = slot ? seq : 1;
    walk->phase = PURGE_SWEEP;
    walk->at = 0;
}

static bool sweep(PurgeWalk *walk, Stream *stream, uint64_t looks, uint64_t max) {
    while ((walk->at = msg_index_next(stream->index, walk->at)) && walk->at < walk->below) {
        if (looks-- == 0 || max == 0)
            return false;
        if (is_covered(walk, stream, msg_index_get(stream->index, walk->at))) {
            purge_one(walk, stream, walk->at);
            max--;
        }
        walk->at++;
    }
    return true;
}

static bool purge_pattern(PurgeWalk *walk, Stream *stream, uint64_t max) {
    uint64_t looks = max < UINT64_MAX / LOOKS ? max * LOOKS : UINT64_MAX;
    switch (walk->phase) {
    case PURGE_FIND:
    case PURGE_FIND_MORE: /* a small purge ends in this step */
        if (walk->phase == PURGE_FIND)
            begin_search(walk, stream);
        find(walk, stream, looks);
        return walk->phase == PURGE_TAKE && walk->found.len <= max &&
               purge_found(walk, stream, max);
    case PURGE_TAKE:
        return purge_found(walk, stream, max);
    case PURGE_CUT:
        look_for_cut(walk, stream, looks);
        return false;
    case PURGE_SWEEP:
        return sweep(walk, stream, looks, max);
    }
    return true;
}

bool purge_walk_go_on(PurgeWalk *walk, Stream *stream, uint64_t max) {
    if (stream_all_filter(filter_of(walk)))
        return purge_all(walk, stream, max);
    if (!subject_has_wildcard(filter_of(walk)))
        return purge_subject(walk, stream, max);
    return purge_pattern(walk, stream, max);
}
