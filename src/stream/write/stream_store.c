/* Stores an accepted message, and notifies its publisher and the consumers. The result depends only
 * on the entry and the state; recovery does the same without notifying anybody. */
#include "bus/trace.h"
#include "journal/store_memory.h"
#include "proto/subject.h"
#include "stream/message/derived_markers.h"
#include "stream/write/batch/stream_fast.h"
#include "stream/write/expected_search.h"
#include "stream/write/lease_ops.h"
#include "stream/write/object/object_state.h"
#include "stream/write/puback.h"
#include "stream/write/stream_job.h"
#include "stream/write/stream_parts.h"
#include "stream/write/update_race.h"

void stream_remember_msg_id(Stream *stream, const PubHeaders *ask, uint64_t seq, int64_t time_ns) {
    StreamParts *parts = stream->parts;
    int64_t window = stream->config->duplicate_window_ns;
    buf_clear(&parts->last_msg_id);
    if (window > 0 && parts->duplicates.len)
        dup_window_expire(&parts->duplicates, time_ns - window);
    if (!ask || !ask->msg_id.len)
        return;
    buf_append(&parts->last_msg_id, ask->msg_id);
    if (window <= 0)
        return;
    dup_window_add(&parts->duplicates, ask->msg_id, seq, time_ns);
    if (!stream->group.is_memory)
        journal_count_state(stream->js->journal, ask->msg_id.len);
}

/* The next sequence is taken and not stored. */
static void stream_take_sequence(Stream *stream, int64_t time_ns) {
    StreamState *state = &stream->state;
    state->last_seq = stream_next_seq(stream);
    state->last_time_ns = time_ns;
    if (state->messages == 0) {
        state->first_seq = state->last_seq + 1;
        state->first_time_ns = TIME_ZERO;
    }
}

static bool is_unread(Slice payload) {
    return payload.len && !payload.ptr;
}

/* The subject's last message if that is a kept lease; else 0. */
static uint64_t kept_lease_of(Stream *stream, Slice subject) {
    const uint64_t seq = stream->leases ? stream_last_of(stream, subject) : 0;
    return seq && stream_is_kept_lease(stream, seq) ? seq : 0;
}

/* A stream with few changes has their subjects in its checkpoint, and no index file for them. */
static void count_unsaved(Stream *stream, uint64_t subjects_before, Slice subject) {
    Journal *journal = stream->js->journal;
    if (stream->group.is_memory)
        return;
    const bool is_new = stream->subjects.entry_count > subjects_before;
    journal_count_stored(journal, 1);
    if (is_new)
        stream_forecast_note_subject(stream, subject.len);
    if (is_new && subjects_before < journal_inline_max(journal))
        journal_count_state(journal, subject.len);
}

bool stream_store(Stream *stream, const StoreMsg *msg, StoredMsg *out_msg) {
    StreamParts *parts = stream->parts;
    StreamState *state = &stream->state;
    uint64_t seq = stream_next_seq(stream);
    uint32_t size = (uint32_t)(msg->headers.len + msg->payload.len);
    if (msg->headers.len)
        size |= MSG_HAS_HEADERS;
    if (msg->is_copy && msg->place)
        size |= MSG_IS_COPY;
    int64_t due_ns = stream_ttl_flags(msg->ask, msg->time_ns, &size);
    const uint64_t ended_lease = kept_lease_of(stream, msg->subject);

    *out_msg = (StoredMsg){.seq = seq,
                           .time_ns = msg->time_ns,
                           .subject = msg->subject,
                           .headers = msg->headers,
                           .payload = msg->payload,
                           .owner = msg->owner,
                           .is_unread = is_unread(msg->payload)};
    const uint64_t subjects_before = stream->subjects.entry_count;
    SubjectId id = subject_index_add(&stream->subjects, msg->subject);
    MsgSlot *slot = msg_index_add(stream->index, seq);
    count_unsaved(stream, subjects_before, msg->subject);
    slot->time_ns = msg->time_ns;
    slot->size = size;
    slot->is_tombstone = pub_headers_are_tombstone(msg->ask);
    if (msg->place) {
        slot->place = msg->place;
        log_add_live(journal_log(stream->js->journal), msg->place & ~MSG_REF,
                     stream_live_bytes(msg->subject.len, msg->place, size));
        if (msg->place & MSG_REF)
            stream_blob_stored(stream, seq, msg->blob, msg->headers.len);
        else
            stream_note_payload(stream, seq, msg->payload);
    } else if (msg->is_derived) {
        slot->place = MSG_IN_HEAP;
    } else {
        Shared *heap = heap_msg_new(msg->subject, msg->headers, msg->payload);
        slot->place = heap_place(heap);
        parts->heap_count++;
        heap_msg_get(heap, out_msg);
    }
    stream_link(stream, id, seq, slot);
    if (parts->object_states)
        object_states_on_stored(stream, msg->subject);
    if (stream->config->allow_msg_counter)
        counters_on_stored(stream, msg->subject, seq, msg->headers, msg->payload);
    if (stream->config->allow_msg_schedules)
        schedules_on_stored(stream, seq, msg);
    if (!msg->is_derived ||
        marker_runs_add(stream, seq, due_ns, stream->config->subject_delete_marker_ttl_ns))
        stream_await_ttl(stream, seq, due_ns);
    else /* the queue has its run already */
        parts->expiry.ttl_live += due_ns != INT64_MAX;
    stream_count_live(stream, msg->subject, size, 1);
    state->last_seq = seq;
    state->last_time_ns = msg->time_ns;
    if (state->messages == 1) {
        state->first_seq = seq;
        state->first_time_ns = msg->time_ns;
    }
    /* The heap copy must outlive its own eviction while the caller looks at it. */
    Shared *kept = msg->place || msg->is_derived ? NULL : shared_ref(out_msg->owner);
    if (ended_lease)
        stream_end_kept_lease(stream, ended_lease);
    stream_enforce_limits(stream, id);
    shared_unref(kept);
    return state->messages > 0; /* limits remove the newest message last */
}

/* As nats-server: a subject that was published with wildcards in it rolls up all that they cover.
 */
static void roll_up_pattern(Stream *stream, Slice pattern, uint64_t seq) {
    Filters filters = {&pattern, 1};
    uint64_t found = 0;
    while ((found = stream_next(stream, &filters, found + 1)) && found < seq)
        stream_drop(stream, found, false);
}

/* The subject is taken over first: the entry of one in the index file is a copy, which would not
 * show the removals. id: 0, or as found. */
static void drop_subject_below(Stream *stream, SubjectId id, uint64_t seq) {
    SubjectIndex *subjects = &stream->subjects;
    if (!id || !subject_index_entry(subjects, id)->count)
        return;
    const SubjectEntry *entry = subject_index_entry(subjects, subject_index_own(subjects, id));
    while (entry->count && entry->first < seq)
        stream_drop(stream, entry->first, false);
}

static void roll_up(Stream *stream, const StoreMsg *store, uint64_t seq) {
    bool is_of_all = !slice_equal_ignoring_case(store->ask->rollup, LIT("sub"));
    bool is_of_one = !is_of_all && subject_is_literal(store->subject);
    SubjectId id = is_of_one ? subject_index_find(&stream->subjects, store->subject) : 0;
    const SubjectEntry *entry = id ? subject_index_entry(&stream->subjects, id) : NULL;
    uint64_t first;

    if (store->is_alone && (entry ? entry->count : stream->state.messages) > STREAM_DROPS_PER_TURN)
        stream_job_add_rollup(stream, is_of_all ? (Slice){0} : store->subject, seq);
    else if (is_of_all)
        while ((first = msg_index_next(stream->index, 0)) && first < seq)
            stream_drop(stream, first, false);
    else if (!is_of_one)
        roll_up_pattern(stream, store->subject, seq);
    else
        drop_subject_below(stream, id, seq);
}

void stream_pass_by(Stream *stream, const StoreMsg *msg) {
    if (kept_lease_of(stream, msg->subject)) /* no older value becomes the last one again */
        drop_subject_below(stream, subject_index_find(&stream->subjects, msg->subject), UINT64_MAX);
    stream_take_sequence(stream, msg->time_ns);
    if (msg->rolls_up && msg->ask && msg->ask->rollup.len)
        roll_up(stream, msg, stream->state.last_seq);
}

/* Nats-Schedule-Next: purge. */
static void end_schedule(Stream *stream, const PubHeaders *ask) {
    if (slice_equal(ask->schedule_next, LIT("purge")))
        drop_subject_below(stream, subject_index_find(&stream->subjects, ask->scheduler),
                           UINT64_MAX);
}

/* msg: as consumers see it; NULL: it is not there, or not any more. */
static void notify(Stream *stream, const StoreMsg *store, const StoredMsg *msg, uint64_t before,
                   const ProposalContext *context) {
    uint64_t seq = stream->state.last_seq;
    Slice reply = stream->jobs ? (Slice){0} : context->data; /* a rollup is answered at its end */
    if (stream->parts->republish.transform && !store->is_unwanted) {
        StoredMsg gone = {.seq = seq, /* the bytes of the entry, as a copy of it may be gone */
                          .time_ns = store->time_ns,
                          .subject = store->subject,
                          .headers = store->headers,
                          .payload = store->payload,
                          .owner = store->owner,
                          .is_unread = is_unread(store->payload)};
        republish_stored(stream, msg ? msg : &gone, before);
    }
    if (context->kind == PROPOSED_PUBLISH && stream->config->allow_msg_counter &&
        !store->is_unwanted)
        puback_send_counted(stream, context->data, seq, store->payload);
    else if (context->kind == PROPOSED_PUBLISH &&
             !update_race_on_won(stream, store->subject, reply, seq))
        puback_send(stream, reply, seq, false);
    if (msg)
        consumer_set_on_stored(stream->serving, msg);
}

void stream_store_and_notify(Stream *stream, const StoreMsg *store,
                             const ProposalContext *context) {
    const PubHeaders *ask = store->ask;
    bool has_leases =
        !store->is_copy && !store->is_unwanted && (stream->leases || (ask && ask->lease.len));
    bool needs_before = has_leases || (context && stream->parts->republish.transform);
    uint64_t before = needs_before ? stream_last_of(stream, store->subject) : 0;
    uint64_t seq = stream_next_seq(stream);
    bool is_live = false;
    StoredMsg msg;

    if (store->is_unwanted)
        stream_pass_by(stream, store);
    else
        is_live = stream_store(stream, store, &msg);
    if (is_live && ask && ask->rollup.len)
        roll_up(stream, store, seq);
    stream_remember_msg_id(stream, ask, seq, store->time_ns);
    if (has_leases) /* before a consumer can acknowledge it */
        stream->js->leases->on_stored(stream, store, before, seq);
    if (context)
        notify(stream, store, is_live ? &msg : NULL, before, context);
    else if (is_live) /* a follower may host consumers */
        consumer_set_on_stored(stream->serving, &msg);
    if (!store->is_copy && ask && ask->schedule_next.len && stream->config->allow_msg_schedules)
        end_schedule(stream, ask);
}

StoreMsg stream_msg_of(const Entry *entry, const PubHeaders *ask, bool is_unwanted) {
    const Record *record = entry->record;
    return (StoreMsg){.subject = record->subject,
                      .headers = record->headers,
                      .payload = record->payload,
                      .ask = ask,
                      .time_ns = record->time_ns,
                      .place = entry->place,
                      .owner = entry->owner,
                      .blob = entry->ref ? entry->ref->blob : NULL,
                      .is_unwanted = is_unwanted,
                      .rolls_up = stream_record_rolls_up(record)};
}

/* ---- RECORD_PUBLISH ---- */

void stream_tell_trace(Stream *stream, const ProposalContext *context, const Record *record,
                       const PubHeaders *ask, const PubVerdict *verdict) {
    Trace *trace = NULL;
    if (context && context->kind == PROPOSED_PUBLISH)
        trace = context->pointer;
    else if (context && context->kind == PROPOSED_FAST)
        trace = stream_fast_take_trace(context->pointer);
    if (__builtin_expect(!trace, 1))
        return;
    if (api_failed(verdict->error) || verdict->is_duplicate)
        stream_trace_refused(stream, trace, record->subject, ask, verdict);
    else
        stream_trace_stored(stream, trace, record->subject, verdict->is_unwanted);
    trace_release(trace);
}

/* Sends the answers that follow from the verdict alone, before the message is stored. */
static void answer_decided(Stream *stream, const Record *record, const PubHeaders *ask,
                           const PubVerdict *verdict, const ProposalContext *context) {
    if (context->kind == PROPOSED_FAST)
        stream_fast_applied(stream, context->pointer, verdict);
    else if (api_failed(verdict->error))
        stream_refuse(stream, context->data, ask, verdict);
    else if (verdict->is_duplicate)
        puback_send(stream, context->data, verdict->duplicate_seq, true);
    stream_tell_trace(stream, context, record, ask, verdict);
}

bool stream_apply_publish(Stream *stream, const Entry *entry, bool may_take_steps) {
    const Record *record = entry->record;
    const ProposalContext *context = entry->context;
    PubHeaders headers, *ask = NULL;
    PubVerdict verdict;

    if (pub_headers_need_parsing(record->headers)) {
        pub_headers_parse(record->headers, &headers);
        ask = &headers;
        if (ask->expected_subject.len && may_take_steps &&
            !expected_search_prepare(stream, record->index, ask))
            return false;
    }
    if (context)
        stream_note_completed(stream, record);
    stream_decide(&(PubCase){.stream = stream,
                             .message = record,
                             .ask = ask,
                             .texts = context ? stream->group.home->turn : NULL},
                  &verdict);
    if (ask && ask->expected_subject.len)
        expected_search_free(stream);
    bool is_stored = !api_failed(verdict.error) && !verdict.is_duplicate;
    const bool is_stale = is_stored && !verdict.is_unwanted && stream->config->allow_msg_counter &&
                          !counters_fit(stream, record, context != NULL);
    if (!is_stored) /* the decision has not come that far */
        verdict.is_unwanted = !context && stream_is_unwanted(stream, record->subject, ask);
    is_stored = stream_outcome_settle(stream, record, is_stored && !is_stale);
    if (is_stale && !is_stored) {
        if (context)
            counters_again(stream, record, context);
    } else {
        if (context)
            answer_decided(stream, record, ask, &verdict, context);
        if (is_stored) {
            StoreMsg msg = stream_msg_of(entry, ask, verdict.is_unwanted);
            msg.is_alone = !context || context->kind == PROPOSED_PUBLISH;
            stream_store_and_notify(stream, &msg, context);
        }
    }
    if (context && record->flags & RECORD_COUNTED)
        counters_completed(stream, record);
    if (context && context->kind == PROPOSED_FAST)
        stream_fast_drain(stream);
    if (context)
        update_race_on_refused(stream, record->subject, record->index);
    return true;
}

void stream_apply_fired(Stream *stream, const Entry *entry) {
    const Record *record = entry->record;
    PubHeaders ask;
    if (entry->context)
        stream_note_completed(stream, record);
    if (stream_outcome_settle(stream, record, schedules_take_fired(stream, record))) {
        pub_headers_parse(record->headers, &ask);
        StoreMsg msg = stream_msg_of(entry, &ask, stream_passes_by(stream, record->subject));
        stream_store_and_notify(stream, &msg, entry->context);
        schedules_on_fired(stream, &ask);
    }
    if (entry->context)
        schedules_completed(stream, entry->context->pointer);
}

void stream_refuse_unbacked(Stream *stream, const Entry *entry) {
    const Record *record = entry->record;
    PubHeaders headers, *ask = NULL;
    (void)stream_outcome_settle(stream, record, false);
    if (!entry->context)
        return;
    if (record->headers.len) {
        pub_headers_parse(record->headers, &headers);
        ask = &headers;
    }
    stream_note_completed(stream, record);
    PubVerdict verdict = {.error = api_error(JSStorageResourcesExceededErr)};
    stream_refuse(stream, entry->context->data, ask, &verdict);
    stream_tell_trace(stream, entry->context, record, ask, &verdict);
    update_race_on_refused(stream, record->subject, record->index);
}
