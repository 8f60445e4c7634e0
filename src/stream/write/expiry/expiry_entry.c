/* The headers of a RECORD_EXPIRE have packed numbers. With RECORD_EXPIRES_SOME: how many messages
 * expire at most. With RECORD_EXPIRES_ONE: a sequence, then 1 if max_age ends it, or 0 if its TTL
 * does. */
#include "stream/write/expiry/expiry_entry.h"

#include "base/arith.h"
#include "base/bytes.h"
#include "io/block_cache.h"
#include "io/clock.h"
#include "journal/store_memory.h"
#include "journal/store_space.h"
#include "store/log/log_space.h"
#include "stream/index/msg_base.h"
#include "stream/index/packed.h"
#include "stream/write/expired.h"
#include "stream/write/stream_parts.h"

enum {
    /* A marker takes about so much in an index file, beside its subject. */
    INDEXED_BYTES = 32,
    /* Markers are in no record, so the log does not make a checkpoint due for them. They do that
     * themselves when they take this share of the room, within these limits. */
    ROOM_SHARE = 8,
    UNSAVED_BYTES_MIN = 64 * 1024,
    UNSAVED_BYTES_MAX = 64 * 1024 * 1024,
    /* A checkpoint may fail, so a large expiry waits only so long for it. */
    CHECKPOINT_WAIT_MS = 5000,
    /* An entry counts as so many bytes in flight, which is more than a slow server allows. */
    WINDOW_BYTES = 16 * 1024,
    /* The block cache keeps this share of the memory, and grows into what is free. */
    CACHE_SHARE_MIN = 32,
    CACHE_SHARE_OF_FREE = 4,
    /* A step of an expiry leaves half of it to others. */
    STEP_SHARE = 2,
    STEP_MESSAGES_MIN = 16,
    /* The look-up of a subject reads the texts of so many, and about so many other bytes. */
    LOOKUP_TEXTS = 32,
    LOOKUP_BYTES = 2 * BLOCK_CACHE_BLOCK_BYTES,
};

/* ---- pacing ---- */

void expiry_count_marker(Stream *stream, size_t subject_len) {
    Expiry *expiry = &stream->parts->expiry;
    Journal *journal = stream->js->journal;

    if (!stream_is_file(stream) || !stream->js->api)
        return;
    expiry->unsaved_bytes += INDEXED_BYTES + subject_len;
    if (expiry->unsaved_bytes < UNSAVED_BYTES_MIN ||
        (expiry->unsaved_bytes < UNSAVED_BYTES_MAX &&
         expiry->unsaved_bytes < log_room(journal_log(journal)) / ROOM_SHARE))
        return;
    expiry->unsaved_bytes = 0;
    expiry->checkpoint = journal_want_checkpoint(journal);
    expiry->checkpoint_ns = clock_mono_ns();
}

static bool awaits_checkpoint(const Stream *stream) {
    const Expiry *expiry = &stream->parts->expiry;

    return !journal_has_checkpoint(stream->js->journal, expiry->checkpoint) &&
           clock_mono_ns() - expiry->checkpoint_ns < (uint64_t)CHECKPOINT_WAIT_MS * NS_PER_MS;
}

/* A follower tells its window only in replies, and an idle stream gets none. So after a pause an
 * entry goes as the first publish would, and the replies to it bring the present windows. */
static uint64_t window_bytes(const Stream *stream) {
    const int64_t idle_ns = jetstream_now_ns(stream->js) - stream->applied_ns;
    return idle_ns >= 0 && idle_ns < (int64_t)CHECKPOINT_WAIT_MS * NS_PER_MS ? WINDOW_BYTES : 0;
}

/* A full server goes on, since expiry may be what frees it. */
bool expiry_is_delayed(const Stream *stream) {
    const Journal *journal = stream->js->journal;

    if (!stream_has_markers(stream) || !stream_is_file(stream))
        return false;
    return journal_awaits_memory(journal) ||
           (stream->parts->expiry.is_cut_short &&
            (awaits_checkpoint(stream) ||
             journal_delays_messages(journal, &stream->group, window_bytes(stream))));
}

/* A leader goes by its own memory and that of a majority, so a follower minds its own. */
static bool is_expiry_on_follower(const Stream *stream, const Record *record) {
    return record->type == RECORD_EXPIRE && stream->group.replica && !stream->is_started &&
           stream_has_markers(stream);
}

/* Each part of a large purge brings the subjects that keep other messages onto the heap. */
static bool is_growing_purge(const Stream *stream, const Record *record) {
    if (record->type != RECORD_PURGE || record->payload.len < sizeof(uint64_t))
        return false;
    const uint64_t below_seq = bytes_get_u64(record->payload.ptr);
    return below_seq && below_seq <= stream->state.last_seq && stream->index->base &&
           stream->state.messages > stream->state.num_subjects &&
           stream->subjects.entry_count > journal_inline_max(stream->js->journal);
}

static bool must_wait(const Stream *stream, const Record *record) {
    const Journal *journal = stream->js->journal;

    if (stream->group.is_resumable && awaits_checkpoint(stream))
        return true;
    if (!journal_awaits_memory(journal))
        return false;
    return stream->group.is_resumable ||
           (!stream->parts->outcomes.current.index && !stream->jobs &&
            (is_expiry_on_follower(stream, record) || is_growing_purge(stream, record)));
}

bool expiry_holds_entry(Stream *stream, const Record *record) {
    JournalGroup *group = &stream->group;

    if (group->is_memory || group->is_retired || !must_wait(stream, record))
        return false;
    group->is_resumable = true; /* also if it has not begun: the checkpoint must not wait for it */
    group->awaits_disk = true;
    timer_set(group->home, &stream->parts->expiry.hold,
              clock_mono_ns() + (uint64_t)SPACE_POLL_MS * NS_PER_MS);
    return true;
}

static void on_hold_ended(Timer *timer) {
    journal_wake(&CONTAINER_OF(timer, StreamParts, expiry.hold)->stream->group);
}

void expiry_entry_init(Stream *stream) {
    timer_init(&stream->parts->expiry.hold, on_hold_ended);
}

void expiry_entry_done(Stream *stream) {
    timer_cancel(stream->group.home, &stream->parts->expiry.hold);
}

/* ---- one message ---- */

void expiry_propose_one(Stream *stream, uint64_t seq, bool is_aged, int64_t now_ns) {
    Buf headers = {0};

    packed_write_u64(&headers, seq);
    packed_write_u64(&headers, is_aged);
    stream_propose_expiry(stream, now_ns, RECORD_EXPIRES_ONE, buf_slice(&headers));
    buf_done(&headers);
}

/* The leader has read the TTL from the message. An entry that was in flight then may have given it
 * a later time, or the stream a longer max_age. */
static void apply_one(Stream *stream, const Record *record, bool is_live) {
    Slice headers = record->headers;
    uint64_t seq, is_aged;

    if (!packed_read_u64(&headers, &seq) || !packed_read_u64(&headers, &is_aged))
        return;
    const MsgSlot *slot = msg_index_get(stream->index, seq);
    if (!slot)
        return;
    if (is_aged ? stream_is_aged(stream, seq, record->time_ns)
                : slot->size & MSG_HAS_TTL &&
                      stream_given_due(stream, seq, 0, &(uint32_t){0}) <= record->time_ns)
        stream_expire_message(stream, seq, record->time_ns, is_live);
}

/* ---- many messages ---- */

/* A step waits until all its blocks are in memory together, and messages of the same age seldom
 * share the blocks of their subjects. If these do not fit, each try evicts what the next one needs,
 * and the stream's later entries wait for hundreds of tries. */
uint64_t expiry_step_messages(const Stream *stream) {
    if (!stream->index->base || !stream_may_expire(stream) ||
        stream->state.num_subjects <= MSG_PAGE_SLOTS)
        return STREAM_DROPS_PER_TURN;
    const MemoryRoom room = journal_memory_room(stream->js->journal);
    const uint64_t cache_bytes =
        room.limit / CACHE_SHARE_MIN + room.for_reads / CACHE_SHARE_OF_FREE;
    const uint64_t text_bytes = index_stack_estimate(stream->index->base->stack, 0).subject_bytes;
    const uint64_t messages = cache_bytes / STEP_SHARE / (LOOKUP_TEXTS * text_bytes + LOOKUP_BYTES);
    return least(most(messages, STEP_MESSAGES_MIN), STREAM_DROPS_PER_TURN);
}

static bool take_bounded_step(Stream *stream, const Record *record, uint64_t max, bool is_live) {
    Expiry *expiry = &stream->parts->expiry;
    Slice headers = record->headers;

    if (expiry->bounded_index != record->index && !packed_read_u64(&headers, &expiry->left))
        expiry->left = 0;
    const uint64_t before = expiry->left;
    const bool is_done = stream_expire_some(stream, record->time_ns, max, &expiry->left, is_live);
    journal_count_work(stream->js->journal, before - expiry->left);
    expiry->bounded_index = is_done ? 0 : record->index;
    expiry->is_cut_short = is_done && !expiry->left;
    return is_done;
}

bool expiry_apply(Stream *stream, const Record *record, bool is_live) {
    const uint8_t flags =
        record->type == RECORD_EXPIRE && stream_has_markers(stream) ? record->flags : 0;
    const bool is_bounded = flags & RECORD_EXPIRES_SOME;
    const uint64_t max = is_live ? expiry_step_messages(stream) : STREAM_DROPS_PER_TURN;
    bool is_done;

    if (flags & RECORD_EXPIRES_ONE) {
        apply_one(stream, record, is_live);
        return true;
    }
    do {
        is_done = is_bounded ? take_bounded_step(stream, record, max, is_live)
                             : stream_expire(stream, record->time_ns, max, is_live);
        if (!is_live && (!is_done || record->type == RECORD_EXPIRE))
            journal_relieve_start(stream->js->journal);
    } while (!is_done && !is_live);
    stream->group.is_resumable = !is_done && !is_bounded;
    return is_done;
}
