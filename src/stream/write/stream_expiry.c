/* Age and TTL. Without markers expiry follows from time: each entry first removes what was due at
 * its time, and a timer does the same in between, when nothing is in flight. With markers
 * (subject_delete_marker_ttl) new messages are made, so it takes an entry; and so it does where
 * other servers have replicas, whose clocks may differ. */
#include "io/clock.h"
#include "journal/store_memory.h"
#include "journal/store_space.h"
#include "stream/index/packed.h"
#include "stream/write/entry_blocks.h"
#include "stream/write/expiry/expiry_entry.h"
#include "stream/write/expiry/marker_store.h"
#include "stream/write/lease_ops.h"
#include "stream/write/stream_jump.h"
#include "stream/write/stream_parts.h"

enum {
    TICK_NS = 20 * 1000000, /* at the earliest after now: what is due together goes together */
    ENTRY_TICK_NS = 100 * 1000000, /* the same where each tick is an entry */
    /* What expires makes a search begin anew, so expiry waits for searches, this long at most. */
    SEARCH_HOLDS_NS_MAX = 1000 * 1000000,
    QUEUE_SLACK = 1024,
    START_SUBJECTS_MAX = 16 * 1024, /* see expire_at_once */
};

/* The wall clock may be set meanwhile. */
static const int64_t SLEEP_MAX_NS = 10ll * 1000000000;

int64_t stream_ttl_flags(const PubHeaders *ask, int64_t time_ns, uint32_t *size) {
    if (!ask)
        return INT64_MAX;
    if (ask->is_purge_operation || ask->is_marker)
        *size |= MSG_NO_MARKER;
    if (ask->ttl_kind == TTL_FOREVER)
        *size |= MSG_NEVER;
    if (ask->ttl_kind != TTL_SOME || time_ns > INT64_MAX - 1 - ask->ttl_ns)
        return INT64_MAX;
    *size |= MSG_HAS_TTL;
    return time_ns + ask->ttl_ns;
}

/* After a step of the clock a later time may keep what an earlier one removes, so a replay has to
 * know each time at which something expired. */
bool stream_expires_by_entry(const Stream *stream) {
    return stream_has_markers(stream) || stream->is_replicated || clock_step_matters(stream) ||
           stream->hold != HOLD_NONE;
}

static bool is_with_ttl(void *cookie, TtlDue due) {
    const Stream *stream = cookie;
    const MsgSlot *slot = msg_index_get(stream->index, due.seq);
    return slot && slot->size & MSG_HAS_TTL && stream_due_is_current(stream, due.seq, due.due_ns);
}

/* The entry of a run of markers stands for all of them. */
static bool is_awaited(void *cookie, TtlDue due) {
    return marker_run_of(cookie, due.seq) || is_with_ttl(cookie, due);
}

/* A key whose newest value is about to expire is gone: no older one becomes its value again. */
static void drop_history(Stream *stream, uint64_t seq) {
    const MsgSlot *slot = msg_index_get(stream->index, seq);

    if (!stream_is_bucket(stream) || !slot->subject)
        return;
    SubjectId id = subject_index_own(&stream->subjects, slot->subject);
    const SubjectEntry *entry = subject_index_entry(&stream->subjects, id);
    while (entry->last == seq && entry->count > 1 && entry->first < seq)
        stream_drop(stream, entry->first, true);
}

static void expire_one(Stream *stream, uint64_t seq, const MsgSlot *slot, int64_t now_ns,
                       bool is_live) {
    bool has_marker = false;
    Buf subject = {0};
    if (stream_has_markers(stream) && slot->subject && !(slot->size & MSG_NO_MARKER)) {
        const SubjectEntry *entry = subject_index_entry(&stream->subjects, slot->subject);
        has_marker = entry->count == 1;
        if (has_marker)
            buf_append(&subject, subject_entry_text(entry));
    }
    stream_drop(stream, seq, true);
    if (has_marker && stream_outcome_has_sequence_left(stream))
        marker_store(stream, buf_slice(&subject), now_ns, is_live);
    buf_done(&subject);
}

void stream_expire_message(Stream *stream, uint64_t seq, int64_t now_ns, bool is_live) {
    drop_history(stream, seq);
    expire_one(stream, seq, msg_index_get(stream->index, seq), now_ns, is_live);
}

/* Mirrors and sources may have messages with times to live that they are not to mind: these count
 * from the moment on when they are. */
static bool minds_ttls(const Stream *stream) {
    return stream->config->allow_msg_ttl;
}

static bool may_age(const Stream *stream, uint64_t seq, const MsgSlot *slot) {
    return !(slot->size & MSG_NEVER && minds_ttls(stream)) && !stream_is_kept_lease(stream, seq);
}

static bool has_aged(const Stream *stream, uint64_t seq, const MsgSlot *slot, int64_t now_ns) {
    return clock_step_stored_ns(stream, seq, slot->time_ns, now_ns) <=
           now_ns - stream->config->max_age_ns;
}

bool stream_is_aged(const Stream *stream, uint64_t seq, int64_t now_ns) {
    const MsgSlot *slot = msg_index_get(stream->index, seq);
    return stream->config->max_age_ns > 0 && may_age(stream, seq, slot) &&
           has_aged(stream, seq, slot, now_ns);
}

/* The first that max_age may take; moves the mark over those that never go. 0 when there is none.
 */
static uint64_t first_by_age(Stream *stream, const MsgSlot **out_slot) {
    StreamParts *parts = stream->parts;
    if (stream->config->max_age_ns <= 0)
        return 0;
    uint64_t seq;
    while ((seq = msg_index_next(stream->index, parts->expiry.age_seq))) {
        *out_slot = msg_index_get(stream->index, seq);
        if (may_age(stream, seq, *out_slot))
            return seq;
        parts->expiry.age_seq = seq + 1;
    }
    return 0;
}

/* The message counts as stored when the clock went back. */
static bool is_ahead(const Stream *stream, uint64_t seq, int64_t now_ns) {
    int64_t time_ns = msg_index_get(stream->index, seq)->time_ns;
    return clock_step_stored_ns(stream, seq, time_ns, now_ns) != time_ns;
}

/* The entry has left the queue. If it was that of a run, the next marker takes its place. */
static void follow_run(Stream *stream, TtlDue due) {
    const uint64_t next = marker_run_next(stream, due.seq);

    if (next)
        ttl_queue_push(&stream->parts->expiry.ttls, due.due_ns, next);
    else
        marker_run_remove(stream, due.seq);
}

/* Replicas differ in the entries of removed messages that their queues hold, so those do not count
 * towards *left. */
static bool expire_due(Stream *stream, TtlQueue *queue, int64_t now_ns, uint64_t *max,
                       uint64_t *left, bool is_live) {
    const bool is_stepped = queue != &stream->parts->expiry.ttls;

    while (*left && queue->len && queue->heap[0].due_ns <= now_ns) {
        if ((*max)-- == 0)
            return false;
        TtlDue due = queue->heap[0];
        ttl_queue_pop(queue);
        if (is_with_ttl(stream, due) && (!is_stepped || is_ahead(stream, due.seq, now_ns))) {
            --*left;
            stream_expire_message(stream, due.seq, now_ns, is_live);
        }
        if (!is_stepped)
            follow_run(stream, due);
    }
    return true;
}

bool stream_expire_some(Stream *stream, int64_t now_ns, uint64_t max, uint64_t *left,
                        bool is_live) {
    StreamParts *parts = stream->parts;
    const MsgSlot *slot;
    uint64_t seq;

    while (*left && (seq = first_by_age(stream, &slot)) && has_aged(stream, seq, slot, now_ns)) {
        if (max-- == 0)
            return false;
        --*left;
        parts->expiry.age_seq = seq + 1;
        expire_one(stream, seq, slot, now_ns, is_live);
    }
    if (minds_ttls(stream) &&
        (!expire_due(stream, &parts->expiry.ttls, now_ns, &max, left, is_live) ||
         !expire_due(stream, &parts->clock_step.dues, now_ns, &max, left, is_live)))
        return false;
    if (parts->expiry.ttls.len > 2 * parts->expiry.ttl_live + QUEUE_SLACK)
        ttl_queue_keep(&parts->expiry.ttls, is_awaited, stream);
    return true;
}

bool stream_expire(Stream *stream, int64_t now_ns, uint64_t max, bool is_live) {
    return stream_expire_some(stream, now_ns, max, &(uint64_t){UINT64_MAX}, is_live);
}

void stream_expire_quietly(Stream *stream, int64_t now_ns) {
    if (stream_expires_by_entry(stream) || stream->group.in_flight)
        return;
    stream->clock_ns = now_ns;
    stream_expire(stream, now_ns, STREAM_EXPIRE_PER_TICK, true);
}

static bool has_ttls(const Stream *stream) {
    return minds_ttls(stream) && stream->parts->expiry.ttls.len;
}

/* A sealed stream takes no marker. */
bool stream_never_expires(const Stream *stream) {
    return stream->config->sealed && stream_has_markers(stream);
}

int64_t stream_first_due(Stream *stream) {
    if (stream_never_expires(stream))
        return INT64_MAX;
    StreamParts *parts = stream->parts;
    const MsgSlot *slot;
    const TtlQueue *stepped = &parts->clock_step.dues;
    int64_t due_ns = has_ttls(stream) ? parts->expiry.ttls.heap[0].due_ns : INT64_MAX;
    if (has_ttls(stream) && stepped->len && stepped->heap[0].due_ns < due_ns)
        due_ns = stepped->heap[0].due_ns;
    uint64_t seq = first_by_age(stream, &slot);
    if (seq) {
        int64_t max_age_ns = stream->config->max_age_ns;
        int64_t stored_ns = clock_step_stored_ns(stream, seq, slot->time_ns, stream->clock_ns);
        int64_t age_due_ns =
            stored_ns > INT64_MAX - max_age_ns ? INT64_MAX : stored_ns + max_age_ns;
        if (age_due_ns < due_ns)
            due_ns = age_due_ns;
    }
    return due_ns;
}

void stream_expiry_arm(Stream *stream) {
    StreamParts *parts = stream->parts;
    if (!stream->is_started || parts->expiry.is_in_flight || stream_index_is_lost(stream) ||
        (stream->config->max_age_ns <= 0 && !has_ttls(stream)))
        return;
    /* What is set for ages only grows later; a new TTL may be sooner. */
    if (parts->expiry.due_ns != INT64_MAX &&
        (!has_ttls(stream) || parts->expiry.ttls.heap[0].due_ns >= parts->expiry.due_ns))
        return;
    /* The timer looks again if the first message is not in memory. */
    int64_t due_ns = expiry_has_blocks(stream, 0, 0) ? stream_first_due(stream) : 0;
    if (due_ns >= parts->expiry.due_ns)
        return;

    parts->expiry.due_ns = due_ns;
    int64_t wait_ns = due_ns - jetstream_now_ns(stream->js);
    int64_t least_ns = stream_expires_by_entry(stream) ? ENTRY_TICK_NS : TICK_NS;
    if (parts->expiry.is_cut_short)
        least_ns = expiry_is_delayed(stream) ? (int64_t)SPACE_POLL_MS * NS_PER_MS : 0;
    if (wait_ns < least_ns)
        wait_ns = least_ns;
    if (wait_ns > SLEEP_MAX_NS)
        wait_ns = SLEEP_MAX_NS;
    timer_set(stream->group.home, &parts->expiry.timer, clock_mono_ns() + (uint64_t)wait_ns);
}

void stream_propose_expiry(Stream *stream, int64_t now_ns, uint8_t flags, Slice headers) {
    Buf position = {0};
    (void)stream_jump_retry(stream); /* a marker takes a sequence */
    republish_write_position(stream, &position);
    Record draft = {.type = RECORD_EXPIRE,
                    .flags = flags,
                    .time_ns = now_ns,
                    .headers = headers,
                    .payload = buf_slice(&position)};
    if (stream->is_replicated && jetstream_has_level(stream->js, KEEPS_TIMES_LEVEL))
        draft.flags |= RECORD_KEEPS_TIMES;
    if (jetstream_has_level(stream->js, CAPACITY_LEVEL))
        draft.flags |= RECORD_KEEPS_TOUCHES;
    ProposalContext context = {.kind = PROPOSED_EXPIRE};
    journal_append(stream->js->journal, &stream->group, &draft, &context, true);
    buf_done(&position);
}

static void propose_with(Stream *stream, int64_t now_ns, uint8_t flags) {
    Buf bound = {0};
    if (stream_has_markers(stream) && jetstream_has_level(stream->js, CAPACITY_LEVEL)) {
        flags |= RECORD_EXPIRES_SOME;
        packed_write_u64(&bound, journal_markers_per_entry(stream->js->journal));
    }
    stream->parts->expiry.is_in_flight = true;
    stream_propose_expiry(stream, now_ns, flags, buf_slice(&bound));
    buf_done(&bound);
}

static void propose_expire(Stream *stream, int64_t now_ns) {
    propose_with(stream, now_ns, 0);
}

void stream_forget_ids(JournalGroup *group) {
    Stream *stream = (Stream *)group;
    const DupWindow *ids = &stream->parts->duplicates;

    if (!ids->len || !jetstream_has_level(stream->js, LIMITS_LEVEL))
        return;
    const int64_t oldest_ns = jetstream_now_ns(stream->js) - stream->config->duplicate_window_ns;
    if (!dup_window_has_expired(ids, oldest_ns))
        return;
    if (!stream_is_served(stream)) /* ids take their size again in each checkpoint */
        journal_report_expired(group, ids->newest_ns < oldest_ns ? 2 * (ids->end - ids->begin) : 0);
    else if (!stream->parts->expiry.is_in_flight)
        propose_with(stream, stream_clock(stream), RECORD_FORGETS_IDS);
}

void stream_apply_forget_ids(Stream *stream, const Record *record) {
    if (record->flags & RECORD_FORGETS_IDS)
        dup_window_expire(&stream->parts->duplicates,
                          record->time_ns - stream->config->duplicate_window_ns);
}

/* What expired by the wrong time is gone: replay shall see that too. Then an entry says which time
 * it is, before anything is decided by it. */
void stream_set_clock_back(Stream *stream, int64_t now_ns) {
    int64_t before_ns = clock_step_reached_ns(stream);
    if (now_ns < CLOCK_UNSET_NS_MAX && before_ns >= CLOCK_UNSET_NS_MAX)
        return; /* the stream's time stands still until the clock is set */
    if (before_ns - now_ns > CLOCK_STEP_NS_MIN &&
        before_ns - cluster_clock_latest_ns(stream->js->clock) <= CLOCK_STEP_NS_MIN)
        return; /* or until a majority of the cluster's clocks is for the step */
    if (before_ns - now_ns <= CLOCK_STEP_NS_MIN) { /* no message has met the wrong time */
        stream->clock_ns = before_ns > now_ns ? before_ns : now_ns;
        return;
    }
    bool is_proposed = stream->clock_ns - now_ns <= CLOCK_STEP_NS_MIN;
    stream->clock_ns = now_ns;
    if (stream->parts->expiry.is_in_flight && is_proposed)
        return;
    if (before_ns > stream->applied_ns)
        propose_expire(stream, before_ns);
    propose_expire(stream, now_ns);
}

void stream_log_expiry(Stream *stream) {
    propose_expire(stream, stream_clock(stream));
}

/* A subject that loses only some of its messages comes from the index files onto the heap. False:
 * so many have come that the rest needs checkpoints between its steps. */
static bool expire_at_once(Stream *stream, int64_t now_ns) {
    const uint64_t subjects_max = stream->subjects.entry_count + START_SUBJECTS_MAX;

    while (!stream_expire(stream, now_ns, STREAM_EXPIRE_PER_TICK, true))
        if (stream->subjects.entry_count > subjects_max)
            return false;
    return true;
}

void stream_expire_overdue(Stream *stream) {
    int64_t now_ns = stream_clock(stream);
    if (stream_expires_by_entry(stream)
            ? expiry_has_blocks(stream, now_ns, 0) && stream_first_due(stream) <= now_ns
            : !expire_at_once(stream, now_ns))
        propose_expire(stream, now_ns);
}

static void on_timer(Timer *timer) {
    StreamParts *parts = CONTAINER_OF(timer, StreamParts, expiry.timer);
    Stream *stream = parts->stream;
    int64_t now_ns = stream_clock(stream);
    /* Also if a block was missing when the timer was set. It may never stay in the cache so long.
     */
    const bool may_be_due = parts->expiry.due_ns <= now_ns;

    parts->expiry.due_ns = INT64_MAX;
    if (stream_index_is_lost(stream))
        return;
    if (expiry_is_delayed(stream)) {
        stream_expiry_arm(stream);
        return;
    }
    parts->expiry.is_cut_short = false;
    /* An entry can wait for the disk. */
    if (!expiry_has_blocks(stream, now_ns, 0)) {
        if (!parts->expiry.is_in_flight && may_be_due)
            propose_expire(stream, now_ns);
    } else if (stream_expires_by_entry(stream) ||
               !expiry_has_blocks(stream, now_ns, STREAM_EXPIRE_PER_TICK)) {
        if (!parts->expiry.is_in_flight && stream_first_due(stream) <= now_ns)
            propose_expire(stream, now_ns);
    } else if (!stream->is_searched || stream_first_due(stream) < now_ns - SEARCH_HOLDS_NS_MAX) {
        stream_expire_quietly(stream, now_ns);
    }
    stream_expiry_arm(stream);
}

void stream_expire_completed(Stream *stream) {
    stream->parts->expiry.is_in_flight = false;
}

void stream_expiry_init(Stream *stream) {
    timer_init(&stream->parts->expiry.timer, on_timer);
    stream->parts->expiry.due_ns = INT64_MAX;
}
