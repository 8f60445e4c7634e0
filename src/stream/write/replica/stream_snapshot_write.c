/* The follower stores the chunks of a snapshot. Limits do not apply: the leader has applied them.
 */
#include "base/bytes.h"
#include "journal/maintenance/erase.h"
#include "journal/retire.h"
#include "stream/index/packed.h"
#include "stream/message/derived_markers.h"
#include "stream/message/stream_index.h"
#include "stream/write/batch/txn_state.h"
#include "stream/write/expected_search.h"
#include "stream/write/lease_ops.h"
#include "stream/write/object/write_receipts.h"
#include "stream/write/purge/purge_memo.h"
#include "stream/write/replica/stream_snapshot.h"
#include "stream/write/stream_erase.h"
#include "stream/write/stream_job.h"
#include "stream/write/stream_parts.h"

enum { DROPS_PER_TURN = 4 * STREAM_DROPS_PER_TURN };

Status stream_snapshot_reset(Stream *stream) {
    StreamParts *parts = stream->parts;
    if (parts->build)
        return ERR_BUSY;
    if (stream_index_is_lost(stream)) { /* it may have stopped within an entry */
        if (stream->jobs)
            stream_jobs_free(stream);
        expected_search_free(stream);
        consumer_set_forget_prepared(stream->consumers);
    }
    if (stream->unseen) /* only then: it reads the index files, which may be what is damaged */
        stream_settle_places(stream);
    if (stream->leases)
        stream->js->leases->free(stream);
    parts->keeps_leases = parts->resumes_trim = false;
    purge_memo_free(parts->purge_memo);
    txn_state_free(stream);
    counters_on_removed_all(stream);
    schedules_on_removed_all(stream);
    dup_window_done(&parts->duplicates);
    write_receipts_clear(stream);
    jumps_done(&stream->jumps);
    clock_step_forget_all(&parts->clock_step);
    parts->clock_step = (ClockStep){0};
    return OK;
}

void stream_snapshot_settle(Stream *stream) {
    uint64_t seq;
    void *due_ns;
    for (size_t at = 0; map64_next(&stream->parts->expiry.given, &at, &seq, &due_ns);)
        stream_queue_due(stream, seq, (int64_t)(intptr_t)due_ns);
    marker_runs_cut(stream, stream->state.last_seq + 1);
    stream_settle_places(stream);
}

/* --- chunks --- */

static Status remove_ranges(Stream *stream, const Record *chunk) {
    const bool erases = chunk->flags & SNAPSHOT_ERASES;
    Slice ranges = chunk->payload;
    const StreamState *state = &stream->state;
    unsigned left = DROPS_PER_TURN;
    uint64_t first, count, seq;
    if (erases)
        journal_erase_unapplied(&stream->group);
    while (ranges.len) {
        if (!packed_read_u64(&ranges, &first) || !packed_read_u64(&ranges, &count))
            return ERR_CORRUPT;
        if (!erases && state->messages && first <= state->first_seq &&
            count > state->last_seq - first)
            stream_drop_all(stream, state->last_seq + 1);
        while ((seq = msg_index_next(stream->index, first)) && seq - first < count) {
            if (left-- == 0)
                return ERR_AGAIN;
            if (erases)
                stream_erase_bytes(stream, seq);
            stream_drop(stream, seq, false);
            journal_count_snapshot_messages(stream->js->journal, 1);
        }
    }
    return OK;
}

static uint64_t newest_kept(const Record *chunk) {
    return chunk->subject.len == sizeof(uint64_t) ? bytes_get_u64(chunk->subject.ptr) : 0;
}

/* A chunk of removals names the newest message that stays, and its time. After a majority has lost
 * messages, their sequences belong to others. */
static bool has_same_history(const Stream *stream, const Record *chunk) {
    uint64_t seq = newest_kept(chunk);
    if (!seq)
        return true;
    const MsgSlot *slot = msg_index_get(stream->index, seq);
    return slot && (slot->size & MSG_UNSEEN || slot->time_ns == chunk->time_ns);
}

/* A replica that took itself for the only one may have stored messages on its own, so the leader
 * must have its last one. */
bool stream_snapshot_fits(const JournalGroup *group, const Record *chunk) {
    const Stream *stream = (const Stream *)group;
    return chunk->type == RECORD_DELETE && has_same_history(stream, chunk) &&
           (!journal_is_only_replica(group) ||
            newest_kept(chunk) == msg_index_prev(stream->index, stream->state.last_seq));
}

Status stream_snapshot_write(JournalGroup *group, const Record *chunk) {
    Stream *stream = (Stream *)group;
    if (chunk->type == RECORD_DELETE)
        return has_same_history(stream, chunk) ? remove_ranges(stream, chunk) : ERR_CORRUPT;
    if (chunk->type != RECORD_MOVED || chunk->subject.len != sizeof(uint64_t))
        return ERR_CORRUPT;
    /* A note that is held back would come after the rest of the snapshot. */
    if (journal_health(stream->js->journal) != OK || journal_is_paused(group))
        return ERR_BUSY;
    journal_note(stream->js->journal, group, chunk, &(ProposalContext){.kind = PROPOSED_SNAPSHOT},
                 false);
    return OK;
}

/* --- messages --- */

bool stream_snapshot_is_message(const Stream *stream, const Record *record) {
    return record->type == RECORD_PUBLISH && !record->flags && record->subject.len &&
           record->group == stream->group.id &&
           record->headers.len + record->payload.len <= MSG_LEN_MASK;
}

static void describe(Stream *stream, const MovedMember *member, MsgSlot *slot) {
    const Record *record = &member->record;
    PubHeaders ask;
    slot->size = (uint32_t)(record->headers.len + record->payload.len);
    if (!record->headers.len)
        return;
    uint32_t size = slot->size | MSG_HAS_HEADERS;
    pub_headers_parse(record->headers, &ask);
    stream_await_ttl(stream, member->seq, stream_ttl_flags(&ask, record->time_ns, &size));
    slot->size = size;
    slot->is_tombstone = pub_headers_are_tombstone(&ask);
}

static void describe_damaged(Stream *stream, const Record *record, MsgSlot *slot) {
    uint32_t size = (uint32_t)record->index & ~(uint32_t)(MSG_IS_COPY | MSG_UNSEEN);
    slot->size = MSG_DAMAGED | (record->subject.len ? size : MSG_UNSEEN);
    slot->is_tombstone = record->index >> 32 & 1;
    stream->parts->expiry.ttl_live += (slot->size & MSG_HAS_TTL) != 0;
    stream->state.damaged++;
}

static void add_message(Stream *stream, const MovedMember *member) {
    const Record *record = &member->record;
    StreamState *state = &stream->state;
    const uint64_t subjects_before = stream->subjects.entry_count;
    SubjectId id = record->subject.len ? subject_index_add(&stream->subjects, record->subject) : 0;
    if (stream->subjects.entry_count > subjects_before)
        stream_forecast_note_subject(stream, record->subject.len);
    MsgSlot *slot = msg_index_add(stream->index, member->seq);
    slot->time_ns = record->time_ns;
    if (record->type == RECORD_PUBLISH)
        describe(stream, member, slot);
    else
        describe_damaged(stream, record, slot);
    stream_count_live(stream, record->subject, slot->size, 1);
    if (id) {
        slot->place = member->place;
        log_add_live(journal_log(stream->js->journal), member->place, member->bytes);
        stream_link(stream, id, member->seq, slot);
    }
    if (record->type == RECORD_PUBLISH)
        stream_note_payload(stream, member->seq, record->payload);
    state->last_seq = member->seq;
    if (state->messages == 1)
        state->first_seq = member->seq;
}

static bool is_damaged_message(const Record *record) {
    return record->type == RECORD_SKIP && !record->headers.len &&
           record->payload.len == (record->index & MSG_LEN_MASK);
}

void stream_snapshot_apply(Stream *stream, const Record *note, LogPosition place) {
    const uint64_t before = stream->state.messages;
    MovedScan scan;
    MovedMember member;
    if (!stream->group.snapshot_index || bytes_get_u64(note->subject.ptr) != stream->state.last_seq)
        return; /* the log refused one before it */
    moved_scan(&scan, note, place);
    while (
        moved_next(&scan, false, &member) && member.seq > stream->state.last_seq &&
        (stream_snapshot_is_message(stream, &member.record) || is_damaged_message(&member.record)))
        add_message(stream, &member);
    journal_count_work(stream->js->journal, stream->state.messages - before);
    journal_count_snapshot_messages(stream->js->journal, stream->state.messages - before);
}
