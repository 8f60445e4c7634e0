/* Removes messages, enforces a stream's limits, and keeps its counts. Nothing here reads the
 * disk. */
#include <string.h>

#include "base/mem.h"
#include "journal/store_memory.h"
#include "stream/index/msg_base.h"
#include "stream/index/packed.h"
#include "stream/message/derived_markers.h"
#include "stream/message/match_scan.h"
#include "stream/write/lease_ops.h"
#include "stream/write/object/object_state.h"
#include "stream/write/purge/purge_memo.h"
#include "stream/write/purge/purge_walk.h"
#include "stream/write/remains.h"
#include "stream/write/stream_parts.h"
#include "stream/write/usage.h"

/* A message whose record never came counts as a message of no bytes. */
void stream_count_live(Stream *stream, Slice subject, uint32_t slot_size, int sign) {
    uint64_t bytes =
        slot_size & MSG_UNSEEN ? 0 : stream_accounted_bytes(stream, subject.len, slot_size);
    stream_forecast_outdate(stream);
    if (sign > 0) {
        stream->state.messages++;
        stream->usage->messages++;
        stream->state.bytes += bytes;
        usage_count(stream, (int64_t)bytes);
    } else {
        stream->state.messages--;
        stream->usage->messages--;
        stream->state.bytes -= bytes;
        usage_count(stream, -(int64_t)bytes);
    }
}

void stream_link(Stream *stream, SubjectId subject, uint64_t seq, MsgSlot *slot) {
    SubjectIndex *subjects = &stream->subjects;
    subject_chain_add(stream->index, subjects, subject, seq, slot);
    if (subject_index_entry(subjects, subject)->count == 1)
        stream->state.num_subjects++;
}

void stream_await_ttl(Stream *stream, uint64_t seq, int64_t due_ns) {
    if (due_ns == INT64_MAX)
        return;
    ttl_queue_push(&stream->parts->expiry.ttls, due_ns, seq);
    stream->parts->expiry.ttl_live++;
}

void stream_note_drop(Stream *stream, LogPosition place, uint64_t bytes) {
    DropList *list = &stream->parts->drops[0];
    size_t low = 0, high = list->len;
    uint64_t segment = log_position_segment(place);
    log_add_dead(journal_log(stream->js->journal), place, bytes);
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (log_position_segment(list->at[middle].place) < segment)
            low = middle + 1;
        else
            high = middle;
    }
    if (low < list->len && log_position_segment(list->at[low].place) == segment) {
        list->at[low].bytes += bytes;
        return;
    }
    if (list->len == list->cap) {
        list->cap = list->cap ? list->cap * 2 : 8;
        list->at = mem_realloc(list->at, list->cap * sizeof *list->at);
    }
    memmove(list->at + low + 1, list->at + low, (list->len - low) * sizeof *list->at);
    list->at[low] = (SegmentDrop){place, bytes};
    list->len++;
}

static void give_back(Stream *stream, DropList *list) {
    Log *log = journal_log(stream->js->journal);
    for (size_t i = 0; i < list->len; i++)
        log_drop_dead(log, list->at[i].place, list->at[i].bytes);
    list->len = 0;
}

void stream_age_drops(Stream *stream) {
    DropList *drops = stream->parts->drops;
    DropList oldest = drops[DROP_AGES - 1];
    give_back(stream, &oldest);
    memmove(drops + 1, drops, (DROP_AGES - 1) * sizeof *drops);
    drops[0] = oldest;
    stream_blobs_age(stream);
}

/* The message's bytes, in the log or on the heap. */
static void drop_bytes(Stream *stream, const MsgSlot *slot, size_t subject_len) {
    if (slot->place & MSG_IN_HEAP) {
        shared_unref(slot_heap(slot));
        stream->parts->heap_count -= slot_has_heap(slot);
    } else if (!(slot->size & MSG_UNSEEN))
        stream_note_drop(stream, slot->place & ~MSG_REF,
                         stream_live_bytes(subject_len, slot->place, slot->size));
}

/* All that the base holds: by segment, as there may be millions. */
static void drop_bytes_of_base(Stream *stream) {
    const MsgBase *base = stream->index->base;
    uint64_t seq;
    void *value;
    if (!base)
        return;
    for (size_t i = 0; i < base->segment_count; i++)
        if (base->segments[i].bytes)
            stream_note_drop(stream, log_position_of(base->segments[i].segment, 0),
                             base->segments[i].bytes);
    for (size_t at = 0; map64_next(&base->edits, &at, &seq, &value);) {
        const MsgSlot *slot = value;
        if (slot->place & MSG_IN_HEAP)
            shared_unref(slot_heap(slot));
    }
}

void stream_set_totals(Stream *stream, uint64_t messages, uint64_t bytes) {
    stream->usage->messages += messages - stream->state.messages;
    usage_count(stream, (int64_t)(bytes - stream->state.bytes));
    stream->state.messages = messages;
    stream->state.bytes = bytes;
    stream_forecast_outdate(stream);
}

void stream_update_first(Stream *stream) {
    StreamState *state = &stream->state;
    uint64_t first = msg_index_next(stream->index, state->first_seq);
    state->first_seq = first ? first : state->last_seq + 1;
    state->first_time_ns = first ? msg_index_get(stream->index, first)->time_ns : TIME_ZERO;
}

static void forget_object(StreamParts *parts, SubjectId subject) {
    for (unsigned i = 0; parts->objects && i < OBJECT_SIZES; i++)
        if (parts->objects[i].subject == subject)
            parts->objects[i] = (ObjectSize){0};
}

static void tell_watches(Stream *stream, uint64_t seq, const MsgSlot *slot, size_t subject_len) {
    LIST_FOR_EACH(link, &stream->watches) {
        RemovalWatch *watch = CONTAINER_OF(link, RemovalWatch, link);
        watch->removed(watch, seq, slot, subject_len);
    }
}

void stream_forget_message(Stream *stream, uint64_t seq, const MsgSlot *slot, size_t subject_len) {
    StreamParts *parts = stream->parts;
    if (parts->expiry.given.len && map64_remove(&parts->expiry.given, seq))
        clock_step_forget_touch(&parts->clock_step, seq);
    tell_watches(stream, seq, slot, subject_len);
    if (parts->object_states)
        object_states_on_removed(stream, slot);
    if (slot->place & MSG_IN_HEAP)
        drop_bytes(stream, slot, subject_len);
    if (slot->place & MSG_REF)
        stream_blob_dropped(stream, seq);
    else
        stream_forget_payload(stream, seq);
    if (slot->size & MSG_HAS_TTL)
        parts->expiry.ttl_live--;
    if (slot->size & MSG_DAMAGED)
        stream->state.damaged--;
}

void stream_on_subject_shrunk(Stream *stream, SubjectId id) {
    if (stream->config->object_value_size_max > 0)
        forget_object(stream->parts, id);
    if (subject_index_entry(&stream->subjects, id)->count == 0) {
        stream->state.num_subjects--;
        subject_index_emptied(&stream->subjects, id);
    }
}

static void drop_one(Stream *stream, uint64_t seq, RemovalKind kind, bool is_by_subject_limit) {
    StreamParts *parts = stream->parts;
    const MsgSlot *found = msg_index_get(stream->index, seq);
    ASSERT(found);
    /* The slot may be a copy, and the subject is to change. */
    MsgSlot slot = *found;
    const uint64_t subjects_before = stream->subjects.entry_count;
    SubjectId id = slot.subject = subject_index_own(&stream->subjects, slot.subject);
    Slice subject = stream_slot_subject(stream, &slot);

    /* A subject that keeps other messages stays on the heap until the next index file. */
    if (stream->subjects.entry_count > subjects_before &&
        subject_index_entry(&stream->subjects, id)->count > 1)
        journal_count_stored(stream->js->journal, 1);
    retained_on_removed(stream, seq, id ? subject_index_entry(&stream->subjects, id)->first : 0,
                        is_by_subject_limit);
    if (stream->leases)
        stream->js->leases->forget(stream, seq);
    if (stream->scan)
        match_scan_on_removed(stream->scan, seq, subject, 1);
    if (parts->paused_walk)
        purge_walk_on_removed(parts->paused_walk, seq, &slot);
    consumer_set_on_removed(stream->consumers, seq, subject, kind);
    if (stream->serving != stream->consumers) /* that set was not asked */
        consumer_set_on_removed(stream->serving, seq, subject,
                                kind == REMOVAL_UNNEEDED ? REMOVAL_SILENT : kind);
    stream_count_live(stream, subject, slot.size, -1);
    stream_forget_message(stream, seq, &slot, subject.len);
    if (!(slot.place & MSG_IN_HEAP) && !(slot.size & MSG_UNSEEN)) {
        const size_t bytes = stream_live_bytes(subject.len, slot.place, slot.size);
        stream_note_drop(stream, slot.place & ~MSG_REF, bytes);
        msg_index_drop_bytes(stream->index, seq, slot.place & ~MSG_REF, bytes);
    }
    if (id) {
        if (stream->config->allow_msg_counter)
            counters_on_removed(stream, id, subject, seq);
        if (parts->schedules)
            schedules_on_removed(stream, subject, seq);
        subject_chain_remove(stream->index, &stream->subjects, seq, &slot);
    }
    msg_index_remove(stream->index, seq);
    if (id)
        stream_on_subject_shrunk(stream, id);
    if (seq == stream->state.first_seq)
        stream_update_first(stream);
}

void stream_drop(Stream *stream, uint64_t seq, bool has_advisory) {
    drop_one(stream, seq, has_advisory ? REMOVAL_ADVISED : REMOVAL_SILENT, false);
}

void stream_drop_unless_needed(Stream *stream, uint64_t seq) {
    Slice subject;
    if (!stream_is_kept_lease(stream, seq) && stream_subject_of(stream, seq, &subject) == OK &&
        !consumer_set_needs(stream->consumers, seq, subject))
        drop_one(stream, seq, REMOVAL_UNNEEDED, false);
}

/* Consumers are not told. */
static void drop_messages(Stream *stream, uint64_t next_seq) {
    StreamParts *parts = stream->parts;
    StreamState *state = &stream->state;
    MsgScan scan;
    uint64_t seq;
    const MsgSlot *slot;

    if (!list_is_empty(&stream->watches)) {
        msg_scan_up(&scan, stream->index, 0);
        while ((slot = msg_scan_next_up(&scan, &seq)))
            tell_watches(stream, seq, slot, stream_slot_subject(stream, slot).len);
    }
    match_scan_end(stream);
    purge_memo_free(parts->purge_memo);
    bool is_put_off = state->messages >= REMAINS_MIN;
    if (!is_put_off) {
        msg_scan_up(&scan, stream->index, msg_index_base_end(stream->index));
        while ((slot = msg_scan_next_up(&scan, &seq)))
            drop_bytes(stream, slot, stream_slot_subject(stream, slot).len);
    }
    drop_bytes_of_base(stream);
    stream_blob_dropped_all(stream);
    stream_set_totals(stream, 0, 0);
    parts->heap_count = 0;
    if (parts->build)
        stream_build_on_drop_all(stream);
    parts->damaged_index_file = 0;
    if (is_put_off)
        remains_new(stream);
    msg_index_done(stream->index);
    subject_index_done(&stream->subjects);
    if (stream->leases)
        stream->js->leases->free(stream);
    ttl_queue_done(&parts->expiry.ttls);
    clock_step_forget_all(&parts->clock_step);
    marker_runs_cut(stream, 0);
    counters_on_removed_all(stream);
    schedules_on_removed_all(stream);
    map64_done(&parts->expiry.given);
    parts->expiry.given = (Map64){0};
    retained_on_removed_all(stream);
    mem_free(parts->objects);
    parts->objects = NULL;
    parts->expiry.ttl_live = parts->evict_seq = 0;
    state->num_subjects = state->damaged = 0;
    state->last_seq = next_seq - 1;
    state->first_seq = next_seq;
    state->first_time_ns = TIME_ZERO;
}

void stream_drop_all(Stream *stream, uint64_t next_seq) {
    consumer_set_on_purged_all(stream->consumers, next_seq - 1);
    if (stream->serving != stream->consumers)
        consumer_set_on_purged_all(stream->serving, next_seq - 1);
    drop_messages(stream, next_seq);
}

void stream_drop_log_bytes(Stream *stream) {
    drop_messages(stream, stream->state.last_seq + 1);
    for (unsigned i = 0; i < DROP_AGES; i++)
        give_back(stream, &stream->parts->drops[i]);
    stream_blobs_give_back(stream);
}

static void enforce_subject(Stream *stream, SubjectId id) {
    int64_t max = stream->config->max_msgs_per_subject;
    if (max <= 0 || subject_index_entry(&stream->subjects, id)->count <= (uint64_t)max)
        return;
    id = subject_index_own(&stream->subjects, id);
    const SubjectEntry *entry = subject_index_entry(&stream->subjects, id);
    while (entry->count > (uint64_t)max)
        drop_one(stream, entry->first, REMOVAL_ADVISED, true);
}

void stream_trim_subject(Stream *stream, uint64_t seq) {
    SubjectId id = msg_index_get(stream->index, seq)->subject;
    if (id && subject_index_entry(&stream->subjects, id)->count >
                  (uint64_t)stream->config->max_msgs_per_subject)
        drop_one(stream, seq, REMOVAL_ADVISED, true);
}

static inline bool is_over_limits(const Stream *stream) {
    const StreamConfig *config = stream->config;
    const StreamState *state = &stream->state;
    return config->discard == DISCARD_OLD &&
           ((config->max_msgs > 0 && state->messages > (uint64_t)config->max_msgs) ||
            (config->max_bytes > 0 && state->bytes > (uint64_t)config->max_bytes &&
             state->messages));
}

uint64_t stream_first_evictable(Stream *stream) {
    StreamParts *parts = stream->parts;
    uint64_t seq;

    if (!parts->keeps_leases)
        return stream->state.first_seq;
    while ((seq = msg_index_next(stream->index, parts->evict_seq)) &&
           stream_is_kept_lease(stream, seq))
        parts->evict_seq = seq + 1;
    return seq == stream->state.last_seq ? 0 : seq;
}

/* False: the stream is within max_msgs and max_bytes, or has nothing that they may remove. */
static inline bool evict_one(Stream *stream) {
    const uint64_t seq = is_over_limits(stream) ? stream_first_evictable(stream) : 0;
    if (seq)
        stream_drop(stream, seq, true);
    return seq != 0;
}

void stream_enforce_limits(Stream *stream, SubjectId just_stored) {
    if (just_stored)
        enforce_subject(stream, just_stored);
    while (evict_one(stream))
        continue;
}

bool stream_trim(Stream *stream, uint64_t max) {
    for (; max; max--)
        if (!evict_one(stream))
            return true;
    return !is_over_limits(stream);
}

/* ---- kept leases ---- */

enum { KEEPING_VERSION = 1 };

bool stream_keeps_leases(const Stream *stream) {
    return stream->parts->keeps_leases;
}

void stream_begin_keeping_leases(Stream *stream) {
    stream->parts->keeps_leases = true;
}

void stream_end_kept_lease(Stream *stream, uint64_t seq) {
    const StreamConfig *config = stream->config;
    StreamParts *parts = stream->parts;
    Slice subject;

    stream->js->leases->forget(stream, seq);
    if (config->max_msgs_per_subject == 1) /* that limit removes it next */
        return;
    if (seq < parts->evict_seq)
        parts->evict_seq = seq;
    if (seq < parts->expiry.age_seq) {
        parts->expiry.age_seq = seq;
        parts->expiry.due_ns = INT64_MAX; /* the timer is set anew */
    }
    /* A work queue keeps what no consumer has had the chance to take. */
    if (config->retention == RETENTION_INTEREST ||
        (config->retention == RETENTION_WORKQUEUE &&
         stream_subject_of(stream, seq, &subject) == OK &&
         consumer_set_wants(stream->consumers, subject)))
        stream_drop_unless_needed(stream, seq);
}

void stream_keeping_save(Stream *stream, Buf *out) {
    if (stream->parts->keeps_leases)
        packed_write_u64(out, KEEPING_VERSION);
}

Status stream_keeping_load(Stream *stream, Slice bytes) {
    uint64_t version;
    if (!packed_read_u64(&bytes, &version))
        return ERR_CORRUPT;
    if (version != KEEPING_VERSION)
        return ERR_VERSION;
    stream_begin_keeping_leases(stream);
    return OK;
}
