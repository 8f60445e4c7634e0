/* A purge first asks the subject index how many messages its filter covers. If they are a small
 * share of the stream, it follows the chains of their subjects; otherwise it sweeps the pages.
 * A part of a split purge sweeps without a long count, from where the last part has ended. */
#include "stream/write/purge/purge_walk.h"

#include "base/mem.h"
#include "proto/subject.h"
#include "stream/message/page_filter.h"
#include "stream/message/stream_index.h"
#include "stream/write/purge/page_drop.h"
#include "stream/write/purge/purge_memo.h"
#include "stream/write/stream_parts.h"

enum {
    STEP_WORK = STREAM_DROPS_PER_TURN * STREAM_DROP_WORK,
    SUBJECTS_PER_STEP = 16 * STREAM_DROPS_PER_TURN,
    /* A sweep passes so many messages in the time that one single removal takes. */
    SWEEP_SHARE = 128,
    WAITS_MAX = 64, /* for the blocks of one page; then the worker reads them */
};

typedef enum PurgePhase { PURGE_NEW, PURGE_COUNT, PURGE_FOLLOW, PURGE_SWEEP } PurgePhase;

/* The live messages that the filter covers. */
typedef struct Matches {
    uint64_t count;
    uint64_t beyond; /* those from `below` on; counted only with keep */
    uint64_t from;   /* none is below it */
    TtlQueue firsts; /* of each subject, while they are few; all are due at 0 */
} Matches;

struct PurgeWalk {
    Stream *stream;
    Slice filter; /* in text */
    uint64_t below, keep;
    PurgePhase phase;
    PurgeResult result;
    Matches matches;
    SubjectCursor cursor;
    uint64_t subjects_per_step;
    PurgeMemo *memo; /* NULL without a filter */
    PageDrop *drop;
    bool may_wait;
    unsigned waits;
    bool is_counted;
    MsgBits bits;    /* of the page that is swept */
    PageWork budget; /* of this step */
    char text[];
};

PurgeWalk *purge_walk_new(Stream *stream, Slice filter, uint64_t below_seq, uint64_t keep) {
    PurgeWalk *walk = mem_zalloc(sizeof *walk + filter.len);
    if (filter.len)
        memcpy(walk->text, filter.ptr, filter.len);
    walk->stream = stream;
    walk->filter = slice_from(walk->text, filter.len);
    walk->below = below_seq;
    walk->keep = below_seq && stream_all_filter(filter) ? 0 : keep;
    return walk;
}

void purge_walk_free(PurgeWalk *walk) {
    if (!walk)
        return;
    if (walk->stream->parts->paused_walk == walk)
        walk->stream->parts->paused_walk = NULL;
    ttl_queue_done(&walk->matches.firsts);
    purge_memo_free(walk->memo);
    page_drop_free(walk->drop);
    mem_free(walk);
}

PurgeResult purge_walk_result(const PurgeWalk *walk) {
    return walk->result;
}

/* Whether the next count matches, of which seq is the last, are all to be removed. */
static bool removes(const PurgeWalk *walk, uint64_t count, uint64_t seq) {
    const uint64_t left = walk->matches.count - walk->matches.beyond;
    return (!walk->below || seq < walk->below) && left >= count && left - count >= walk->keep;
}

static void note_purged(PurgeWalk *walk, uint64_t count) {
    walk->matches.count -= count;
    walk->result.purged += count;
}

/* False: the entry waits for the disk. */
static bool look_up(PurgeWalk *walk, IndexLookups *lookups) {
    if (walk->may_wait && stream_index_try(walk->stream, lookups, walk))
        return true;
    if (walk->may_wait && !stream_index_may_apply(walk->stream, false))
        return false;
    lookups(walk);
    return true;
}

/* ---- counting ---- */

static bool may_be_part(const PurgeWalk *walk) {
    return walk->below && !walk->keep;
}

static bool are_few(const PurgeWalk *walk) {
    return walk->matches.count <= walk->stream->state.messages / SWEEP_SHARE;
}

static bool add_subject(void *cookie, SubjectId id, SubjectEntry *entry) {
    PurgeWalk *walk = cookie;
    Matches *matches = &walk->matches;
    const Stream *stream = walk->stream;

    if (walk->below && walk->keep) /* first, as its look-ups may abandon the step */
        matches->beyond +=
            subject_chain_count(stream->index, &stream->subjects, id, entry, walk->below);
    matches->count += entry->count;
    if (!matches->from || entry->first < matches->from)
        matches->from = entry->first;
    if (are_few(walk))
        ttl_queue_push(&matches->firsts, 0, entry->first);
    return true;
}

/* A count that has to start again takes longer steps, so that it ends. */
static void begin_count(PurgeWalk *walk) {
    walk->subjects_per_step =
        walk->subjects_per_step ? 2 * walk->subjects_per_step : SUBJECTS_PER_STEP;
    ttl_queue_done(&walk->matches.firsts);
    walk->matches = (Matches){0};
    walk->cursor = subject_cursor_at(&walk->stream->subjects, 0);
    walk->phase = PURGE_COUNT;
}

/* False: it takes more steps. */
static bool count_matches(PurgeWalk *walk) {
    Stream *stream = walk->stream;
    SubjectIndex *subjects = &stream->subjects;

    if (stream_all_filter(walk->filter)) {
        walk->matches.count = stream->state.messages;
        return true;
    }
    if (!subject_has_wildcard(walk->filter))
        return subject_index_scan(subjects, walk->filter, add_subject, walk);
    if (subject_cursor_is_stale(&walk->cursor, subjects))
        begin_count(walk);
    uint64_t looks = may_be_part(walk) ? PURGE_COUNTED_SUBJECTS : walk->subjects_per_step;
    return subject_index_scan_some(subjects, walk->filter, &walk->cursor, &looks, add_subject,
                                   walk) == SCAN_WHOLE;
}

static void count_some(void *cookie) {
    PurgeWalk *walk = cookie;
    walk->is_counted = count_matches(walk);
}

/* ---- few messages ---- */

static void queue_next(PurgeWalk *walk, uint64_t seq, const MsgSlot *slot) {
    const uint64_t next = subject_chain_next(walk->stream->index, seq, slot);
    if (next)
        ttl_queue_push(&walk->matches.firsts, 0, next);
}

static bool follow_chains(PurgeWalk *walk) {
    TtlQueue *firsts = &walk->matches.firsts;
    for (unsigned n = 0; firsts->len && n < STREAM_DROPS_PER_TURN; n++) {
        const uint64_t seq = firsts->heap[0].seq;
        if (walk->may_wait &&
            !stream_index_may_apply(walk->stream, stream_index_has_message(walk->stream, seq)))
            return false;
        const MsgSlot *slot = msg_index_get(walk->stream->index, seq);
        ttl_queue_pop(firsts);
        if (!slot)
            continue;
        if (!removes(walk, 1, seq)) {
            walk->result.first_kept = seq;
            return true;
        }
        queue_next(walk, seq, slot);
        stream_drop(walk->stream, seq, false);
        note_purged(walk, 1);
    }
    return firsts->len == 0;
}

/* ---- many messages ---- */

static void begin_sweep(PurgeWalk *walk) {
    ttl_queue_done(&walk->matches.firsts);
    if (!stream_all_filter(walk->filter))
        walk->memo = purge_memo_take(walk->stream, walk->filter);
    if (walk->memo && walk->memo->from > walk->matches.from)
        walk->matches.from = walk->memo->from;
    walk->drop = page_drop_new(walk->stream);
    walk->phase = PURGE_SWEEP;
}

static void filter_page(void *cookie) {
    PurgeWalk *walk = cookie;
    MsgBits bits = walk->bits;
    page_filter_apply(walk->memo->pages, &bits, &walk->budget);
    walk->bits = bits;
}

/* False: no message is left to remove. A page that waits for the disk ends the step. */
static bool sweep_page(PurgeWalk *walk) {
    MsgBits *bits = &walk->bits;
    uint64_t first_kept = 0;

    if (!msg_index_bits_from(walk->stream->index, walk->matches.from, bits))
        return false;
    const uint64_t end = msg_bits_last(bits) + 1;
    if (walk->memo && !look_up(walk, filter_page)) {
        walk->budget = 0;
        return true;
    }
    unsigned count = msg_bits_count(bits);
    for (; count && !removes(walk, count, msg_bits_last(bits)); count--) {
        first_kept = msg_bits_last(bits);
        msg_bits_clear(bits, first_kept);
    }
    if (!page_drop_add(walk->drop, bits, walk->may_wait && walk->waits++ < WAITS_MAX,
                       &walk->budget)) {
        (void)stream_index_may_apply(walk->stream, false);
        walk->budget = 0;
        return true;
    }
    walk->waits = 0;
    walk->matches.from = end;
    walk->result.first_kept = first_kept;
    note_purged(walk, count);
    return walk->matches.count && !first_kept;
}

static bool sweep(PurgeWalk *walk) {
    bool has_more = true;
    for (walk->budget = STEP_WORK; has_more && walk->budget > 0;)
        has_more = sweep_page(walk);
    page_drop_flush(walk->drop);
    if (!has_more && walk->memo && !walk->is_counted && walk->result.first_kept) {
        walk->memo->from = walk->result.first_kept;
        purge_memo_keep(walk->memo);
        walk->memo = NULL;
    }
    return !has_more;
}

/* ---- steps ---- */

/* If below is beyond the last message, it becomes the stream's next sequence. */
static bool drop_all_at_once(PurgeWalk *walk) {
    const StreamState *state = &walk->stream->state;
    const uint64_t below = walk->below ? walk->below : state->last_seq + 1;
    if (!stream_all_filter(walk->filter) || walk->keep || below <= state->last_seq)
        return false;
    walk->result = (PurgeResult){.purged = state->messages, .has_dropped_all = true};
    stream_drop_all(walk->stream, below);
    return true;
}

/* A small purge goes through all phases in one step. */
static bool step(PurgeWalk *walk) {
    if (walk->phase == PURGE_NEW) {
        if (drop_all_at_once(walk))
            return true;
        begin_count(walk);
    }
    if (walk->phase == PURGE_COUNT) {
        if (!look_up(walk, count_some) || (!walk->is_counted && !may_be_part(walk)))
            return false;
        if (!walk->is_counted) { /* an upper bound will do */
            walk->matches.count = walk->stream->state.messages;
            walk->matches.from = 0;
            begin_sweep(walk);
            return false;
        }
        if (are_few(walk))
            walk->phase = PURGE_FOLLOW;
        else
            begin_sweep(walk);
    }
    return walk->phase == PURGE_FOLLOW ? follow_chains(walk) : sweep(walk);
}

bool purge_walk_step(PurgeWalk *walk, bool may_wait) {
    walk->may_wait = may_wait && walk->stream->index->base;
    StreamParts *parts = walk->stream->parts;
    parts->paused_walk = NULL;
    if (step(walk))
        return true;
    parts->paused_walk = walk;
    return false;
}

void purge_walk_on_removed(PurgeWalk *walk, uint64_t seq, const MsgSlot *slot) {
    if (!stream_all_filter(walk->filter) &&
        !subject_matches(walk->filter, stream_slot_subject(walk->stream, slot)))
        return;
    if (walk->phase <= PURGE_COUNT) {
        walk->phase = PURGE_NEW;
        return;
    }
    walk->matches.count--;
    walk->matches.beyond -= walk->matches.beyond && seq >= walk->below;
    if (walk->phase == PURGE_FOLLOW)
        queue_next(walk, seq, slot);
}
