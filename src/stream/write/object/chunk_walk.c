#include "stream/write/object/chunk_walk.h"

#include "proto/bucket.h"
#include "stream/index/subject_chain.h"
#include "stream/message/messages.h"
#include "stream/message/stream_index.h"
#include "stream/write/expired.h"
#include "stream/write/object/object_state.h"

enum {
    /* A run may pass over so many chunks, or read so many. */
    SKIPS_PER_RUN = 20000,
    READS_PER_RUN = 64,

    FETCHES_MAX = 8, /* of one chunk; then it counts as damaged */
    PREFETCH_LOOKS = 16,
    /* The log reads so far ahead by itself, and better than several fetches would. */
    LOG_READ_AHEAD_BYTES = 1024 * 1024,

    SKIPS_PER_MARK = 512,
    MARKS = 256, /* of a stream; a new one replaces the oldest */
};

typedef struct ChunkMarks {
    ObjectState state;
    ChunkCursor at[MARKS];
    unsigned next;
} ChunkMarks;

static const ObjectStateOps MARKS_OPS = {.size = sizeof(ChunkMarks)};

/* An end of the walk, or none yet. */
typedef struct Step {
    bool is_last;
    WalkEnd end;
} Step;

static Step last_step(WalkEnd end) {
    return (Step){true, end};
}

/* ---- marks ---- */

static void add_mark(const ChunkWalk *walk) {
    ChunkMarks *marks = object_state_get(walk->stream, &MARKS_OPS);
    marks->at[marks->next++ % MARKS] = walk->cursor;
}

static void jump_to_mark(ChunkWalk *walk) {
    const ChunkMarks *marks = object_state_find(walk->stream, &MARKS_OPS);
    ChunkCursor *cursor = &walk->cursor;
    for (unsigned i = 0; marks && cursor->count > SKIPS_PER_MARK && i < MARKS; i++) {
        const ChunkCursor *mark = &marks->at[i];
        if (mark->last_seq == cursor->last_seq && mark->count == cursor->count &&
            mark->offset > cursor->offset && mark->offset <= walk->offset)
            *cursor = *mark;
    }
}

/* ---- cold chunks ---- */

static void on_prefetched(Wait *wait, WaitEnd end) {
    (void)wait;
    (void)end;
}

static void prefetch(ChunkWalk *walk, uint64_t seq) {
    for (unsigned i = 0; i < CHUNK_PREFETCHES_MAX; i++) {
        if (link_is_listed(&walk->prefetches[i].link))
            continue;
        StoredMsg msg;
        Status status = stream_read(walk->stream, seq, &msg);
        if (status == OK)
            stored_msg_done(&msg);
        else if (status == ERR_AGAIN)
            stream_fetch(walk->stream, seq, &walk->prefetches[i]);
        return;
    }
}

/* The chunk at the cursor is being fetched. The next ones that lie elsewhere come meanwhile. */
static void prefetch_next(ChunkWalk *walk) {
    const MsgIndex *index = walk->stream->index;
    const uint64_t end = walk->offset + walk->left;
    uint64_t seq = walk->cursor.seq, offset = walk->cursor.offset, fetched = 0;
    for (unsigned n = 0; n < PREFETCH_LOOKS && seq && offset < end; n++) {
        if (!stream_index_has_message(walk->stream, seq))
            return;
        const MsgSlot *slot = msg_index_get(index, seq);
        const uint64_t place = slot->place & ~MSG_REF, next = subject_chain_next(index, seq, slot);
        offset += slot->size & MSG_LEN_MASK;
        if (n == 0 || place - fetched >= LOG_READ_AHEAD_BYTES) {
            fetched = place;
            if (n > 0)
                prefetch(walk, seq);
        }
        seq = next;
    }
}

/* ---- the walk ---- */

static bool has_same_chunks(const ChunkWalk *walk) {
    Stream *stream = walk->stream;
    const SubjectId id = subject_index_find(&stream->subjects, buf_slice(&walk->subject));
    if (!id)
        return false;
    const SubjectEntry entry = *subject_index_entry(&stream->subjects, id);
    const uint64_t later = subject_chain_count(stream->index, &stream->subjects, id, &entry,
                                               walk->cursor.last_seq + 1);
    return entry.count - later == walk->cursor.count;
}

/* NULL: the cursor is at no chunk of the object. */
static const MsgSlot *slot_at_cursor(const ChunkWalk *walk) {
    const ChunkCursor *cursor = &walk->cursor;
    const MsgSlot *slot =
        cursor->seq <= cursor->last_seq ? msg_index_get(walk->stream->index, cursor->seq) : NULL;
    return slot && slice_equal(stream_slot_subject(walk->stream, slot), buf_slice(&walk->subject))
               ? slot
               : NULL;
}

static void advance(ChunkWalk *walk, uint64_t next_seq, uint64_t len) {
    walk->cursor.seq = next_seq;
    walk->cursor.offset += len;
}

static void skip(ChunkWalk *walk, uint64_t next_seq, uint64_t len) {
    advance(walk, next_seq, len);
    if (++walk->skipped % SKIPS_PER_MARK == 0)
        add_mark(walk);
}

static Step read_chunk(ChunkWalk *walk, uint64_t next_seq, ChunkTake *take, Wait *wait) {
    StoredMsg msg;
    Status status = stream_read_unexpired(walk->stream, walk->cursor.seq, &msg);
    if (status == ERR_AGAIN && walk->fetches++ < FETCHES_MAX) {
        stream_fetch(walk->stream, walk->cursor.seq, wait);
        prefetch_next(walk);
        return last_step(WALK_FETCHING);
    }
    if (status != OK)
        return last_step(status == ERR_NOT_FOUND ? WALK_CHANGED : WALK_DAMAGED);
    walk->fetches = 0;

    const Slice rest = slice_from_at(msg.payload, walk->offset - walk->cursor.offset);
    const Slice wanted = slice_first(rest, walk->left);
    bool goes_on = true;
    if (rest.len == 0) {
        skip(walk, next_seq, msg.payload.len);
    } else {
        goes_on = take(walk, wanted, shared_holder(msg.owner, wanted));
        walk->offset += wanted.len;
        walk->left -= wanted.len;
        if (wanted.len == rest.len)
            advance(walk, next_seq, msg.payload.len);
    }
    stored_msg_done(&msg);
    return goes_on || walk->left == 0 ? (Step){0} : last_step(WALK_PAUSED);
}

static WalkEnd wait_for_block(const ChunkWalk *walk, Wait *wait) {
    stream_index_wait(walk->stream, wait);
    return WALK_FETCHING;
}

WalkEnd chunk_walk_run(ChunkWalk *walk, ChunkTake *take, Wait *wait) {
    ASSERT_HOME(&walk->stream->group);
    if (walk->left && !stream_index_has_subject(walk->stream, buf_slice(&walk->subject), 0))
        return wait_for_block(walk, wait);
    if (walk->left && (walk->cursor.offset > walk->offset || !has_same_chunks(walk)))
        return WALK_CHANGED;
    for (unsigned spent = 0; walk->left;) {
        if (spent >= SKIPS_PER_RUN)
            return WALK_PAUSED;
        if (!stream_index_has_message(walk->stream, walk->cursor.seq))
            return wait_for_block(walk, wait);
        const MsgSlot *slot = slot_at_cursor(walk);
        if (!slot)
            return WALK_CHANGED;
        const uint64_t next_seq = subject_chain_next(walk->stream->index, walk->cursor.seq, slot);
        const uint64_t len = slot->size & MSG_LEN_MASK;
        /* With headers, only the message itself tells how long its payload is. */
        if (!(slot->size & (MSG_HAS_HEADERS | MSG_UNSEEN)) &&
            walk->cursor.offset + len <= walk->offset) {
            skip(walk, next_seq, len);
            spent++;
            continue;
        }
        const Step step = read_chunk(walk, next_seq, take, wait);
        if (step.is_last)
            return step.end;
        spent += SKIPS_PER_RUN / READS_PER_RUN + 1;
    }
    return WALK_DONE;
}

void chunk_walk_init(ChunkWalk *walk, Stream *stream, Slice bucket, Slice nuid, uint64_t offset,
                     uint64_t length) {
    SubjectState chunks;
    *walk = (ChunkWalk){.stream = stream, .offset = offset, .left = length};
    object_subject_write(&walk->subject, bucket, OBJECT_CHUNK, nuid);
    stream_subject_state(stream, buf_slice(&walk->subject), &chunks);
    walk->cursor = (ChunkCursor){chunks.last_seq, chunks.count, chunks.first_seq, 0};
    jump_to_mark(walk);
    for (unsigned i = 0; i < CHUNK_PREFETCHES_MAX; i++) {
        link_init(&walk->prefetches[i].link);
        walk->prefetches[i].done = on_prefetched;
    }
}

void chunk_walk_done(ChunkWalk *walk) {
    for (unsigned i = 0; walk->stream && i < CHUNK_PREFETCHES_MAX; i++)
        wait_cancel(&walk->prefetches[i]);
    buf_done(&walk->subject);
    *walk = (ChunkWalk){0};
}
