#include "redis/commands/key_walk.h"

#include <stdlib.h>

#include "proto/redis/redis_key.h"
#include "stream/index/subject_order.h"
#include "stream/message/stream_index.h"

enum {
    BATCH_BYTES = 32 * 1024, /* A batch ends with the subject that passes this. */
    BYTES_PER_MICROSECOND = 128,
    SUBJECTS_PER_MICROSECOND = 2,
    /* No more of a pattern narrows the walk. */
    LITERAL_BYTES_MAX = 1024,
};

/* The encoding of a '=' and of an empty piece depends on what follows, so they are left out of the
 * literal's last piece. */
static void encode_prefix(Buf *out, Slice literal) {
    size_t piece = literal.len;

    while (piece && literal.ptr[piece - 1] != ':')
        piece--;
    const size_t certain = slice_find(slice_from_at(literal, piece), '=');
    redis_key_encode(out, slice_first(literal, piece + certain));
    if (!certain)
        out->len--;
}

static int compare_subjects(const void *a, const void *b) {
    return subject_order_compare(*(const Slice *)a, *(const Slice *)b);
}

static void collect_written(KeyWalk *walk) {
    const size_t count = unit_written_count(walk->unit);

    for (size_t i = 0; i < count; i++) {
        const Slice subject = unit_written_subject(walk->unit, i);
        if (slice_starts_with(subject, buf_slice(&walk->prefix)) &&
            subject_order_compare(subject, walk->subject) > 0)
            vec_push(&walk->written, subject);
    }
    if (walk->written.len)
        qsort(walk->written.at, walk->written.len, sizeof(Slice), compare_subjects);
    size_t kept = 0; /* A key may have several revisions. */
    for (size_t i = 0; i < walk->written.len; i++)
        if (!kept || !slice_equal(walk->written.at[kept - 1], walk->written.at[i]))
            walk->written.at[kept++] = walk->written.at[i];
    walk->written.len = kept;
    unit_count_work(walk->unit, count);
}

void key_walk_init(KeyWalk *walk, Unit *unit, Slice pattern, Slice after) {
    *walk =
        (KeyWalk){.batch_max = KEY_WALK_BATCH_MAX, .unit = unit, .pattern = pattern_of(pattern)};
    walk->is_last_batch = !unit_stream(unit);
    buf_append(&walk->after, after);
    walk->subject = buf_slice(&walk->after);
    buf_append(&walk->prefix, unit_subject_prefix(unit));
    walk->key_at = walk->prefix.len;
    encode_prefix(&walk->prefix, redis_pattern_prefix(slice_first(pattern, LITERAL_BYTES_MAX)));
    collect_written(walk);
}

void key_walk_done(KeyWalk *walk) {
    buf_done(&walk->after);
    buf_done(&walk->key);
    buf_done(&walk->prefix);
    buf_done(&walk->batch);
    vec_done(&walk->written);
}

/* This leaves the batch empty if the stream has dropped its order meanwhile. */
static void look_up_batch(void *cookie) {
    KeyWalk *walk = cookie;
    const SubjectIndex *subjects = &unit_stream(walk->unit)->subjects;
    const Slice prefix = buf_slice(&walk->prefix), after = buf_slice(&walk->after);
    const bool has_begun = subject_order_compare(after, prefix) >= 0;

    buf_clear(&walk->batch);
    walk->batch_len = walk->batch_at = 0;
    if (!subjects->order || !subject_order_is_built(subjects->order))
        return;
    OrderCursor cursor = subject_order_seek(subjects->order, has_begun ? after : prefix, has_begun);
    while (walk->batch_len < walk->batch_max && walk->batch.len < BATCH_BYTES) {
        const SubjectId id = subject_order_next(subjects->order, &cursor);
        const SubjectEntry *entry = id ? subject_index_entry(subjects, id) : NULL;
        const Slice subject = entry ? subject_entry_text(entry) : LIT("");
        walk->is_last_batch = !entry || !slice_starts_with(subject, prefix);
        if (walk->is_last_batch)
            return;
        walk->batch_seqs[walk->batch_len] = entry->count ? entry->last : 0;
        buf_append(&walk->batch, subject);
        walk->batch_ends[walk->batch_len++] = walk->batch.len;
    }
    walk->batch_max = KEY_WALK_BATCH_MAX;
}

static void look_up_presences(void *cookie) {
    KeyWalk *walk = cookie;

    for (size_t *at = &walk->batch_known; *at < walk->batch_len; ++*at)
        walk->batch_presences[*at] = unit_presence_of(walk->unit, walk->batch_seqs[*at]);
}

/* The presences get only one try, as the blocks for all of them may not fit into the cache. */
static void take_batch(KeyWalk *walk) {
    Unit *unit = walk->unit;

    if (walk->subject.ptr != buf_slice(&walk->after).ptr) {
        buf_clear(&walk->after);
        buf_append(&walk->after, walk->subject);
        walk->subject = buf_slice(&walk->after);
    }
    walk->batch_known = 0;
    if (!unit_wait_for_order(unit) || !unit_look_up(unit, look_up_batch, walk))
        return;
    (void)stream_index_try(unit_stream(unit), look_up_presences, walk);
    unit_count_work(unit, 1 + walk->batch_len / SUBJECTS_PER_MICROSECOND +
                              walk->batch.len / BYTES_PER_MICROSECOND);
}

bool key_walk_has_more(KeyWalk *walk) {
    while (!unit_has_failed(walk->unit)) {
        if (walk->batch_at < walk->batch_len)
            return true;
        if (walk->is_last_batch)
            return walk->written_at < walk->written.len;
        take_batch(walk);
    }
    return false;
}

static Presence take_written(KeyWalk *walk) {
    walk->subject = walk->written.at[walk->written_at++];
    unit_count_work(walk->unit, 1 + walk->subject.len / BYTES_PER_MICROSECOND);
    return PRESENCE_UNKNOWN;
}

/* *out_seq gets the subject's last sequence if the round has not written it. */
static Presence take_subject(KeyWalk *walk, uint64_t *out_seq) {
    if (walk->batch_at == walk->batch_len)
        return take_written(walk);
    const size_t at = walk->batch_at, begin = at ? walk->batch_ends[at - 1] : 0;
    const Slice stored = slice_from(walk->batch.ptr + begin, walk->batch_ends[at] - begin);
    const int order = walk->written_at < walk->written.len
                          ? subject_order_compare(stored, walk->written.at[walk->written_at])
                          : -1;

    walk->batch_at += order <= 0;
    if (order >= 0)
        return take_written(walk);
    walk->subject = stored;
    *out_seq = walk->batch_seqs[at];
    return at < walk->batch_known ? walk->batch_presences[at] : PRESENCE_UNKNOWN;
}

static bool is_matching_key(KeyWalk *walk) {
    buf_clear(&walk->key);
    return redis_key_decode(&walk->key, slice_from_at(walk->subject, walk->key_at)) &&
           pattern_matches(walk->unit, &walk->pattern, buf_slice(&walk->key));
}

bool key_walk_visit(KeyWalk *walk) {
    uint64_t seq = 0;
    const Presence presence = take_subject(walk, &seq);

    return presence != PRESENCE_DELETED && is_matching_key(walk) &&
           (presence == PRESENCE_CERTAIN || unit_has_subject(walk->unit, walk->subject, seq));
}

bool key_walk_count(KeyWalk *walk) {
    uint64_t seq = 0;
    const Presence presence = take_subject(walk, &seq);

    return presence != PRESENCE_DELETED && is_matching_key(walk) &&
           (presence != PRESENCE_UNKNOWN || unit_counts_subject(walk->unit, walk->subject, seq));
}
