/* Checks a publish, and appends it to the journal. */
#include <string.h>

#include "base/limits.h"
#include "bus/trace.h"
#include "journal/group_share.h"
#include "journal/store_space.h"
#include "proto/headers.h"
#include "stream/call/restriction.h"
#include "stream/write/batch/stream_batch.h"
#include "stream/write/batch/stream_fast.h"
#include "stream/write/entry_blocks.h"
#include "stream/write/expected_search.h"
#include "stream/write/handoff.h"
#include "stream/write/puback.h"
#include "stream/write/puback_current.h"
#include "stream/write/publish_queue.h"
#include "stream/write/purge/delete_marker.h"
#include "stream/write/stream_author.h"
#include "stream/write/stream_parts.h"
#include "stream/write/sub_set.h"
#include "stream/write/subject_mapping.h"
#include "stream/write/update_race.h"
#include "stream/write/usage.h"

enum { NS_PER_SECOND = 1000000000 };

static Arena *turn_of(const Stream *stream) {
    return stream->group.home->turn;
}

void stream_note_flight(Stream *stream, const Record *record) {
    stream->parts->intake.bytes += record_bytes(record);
    usage_propose(stream, record);
    if (record_is_delete(record))
        delete_marker_note_entry(stream, record, 1);
    if (stream_is_object_store(stream))
        upload_note_entry(stream, record, 1);
    if (stream->parts->race)
        update_race_on_flight(stream, record);
}

void stream_note_completed(Stream *stream, const Record *record) {
    stream->parts->intake.bytes -= record_bytes(record);
    usage_complete(stream, record);
    if (record_is_delete(record))
        delete_marker_note_entry(stream, record, -1);
    if (stream_is_object_store(stream))
        upload_note_entry(stream, record, -1);
    if (stream->parts->race)
        update_race_on_completed(stream, record);
}

uint64_t stream_in_flight_bytes(const Stream *stream) {
    return stream->parts->intake.bytes;
}

/* Headers as they are stored; the result may lie in the turn's arena. */
static Slice stored_headers(const Stream *stream, Slice block, const PubHeaders *ask) {
    int64_t marker_ns = stream->config->subject_delete_marker_ttl_ns;
    int64_t seconds = 0;
    if (ask->ttl_kind == TTL_SOME && ask->ttl_ns < marker_ns &&
        stream->config->max_msgs_per_subject != 1)
        seconds = marker_ns / NS_PER_SECOND;
    if (!seconds && !ask->has_request_info && !pub_headers_have_status(block))
        return block;
    Buf text = {0};
    pub_headers_rewrite(&text, block, seconds);
    if (ask->has_request_info && slice_equal(buf_slice(&text), LIT("NATS/1.0\r\n\r\n")))
        buf_clear(&text); /* it had none before it crossed an import */
    Slice stored = arena_copy(turn_of(stream), buf_slice(&text));
    buf_done(&text);
    return stored;
}

Slice stream_transformed(Stream *stream, Slice subject) {
    if (!stream->parts->intake.transform)
        return subject;
    Buf text = {0};
    bool applies = subject_mapping_apply(stream->parts->intake.transform, subject,
                                         &stream->group.home->rand, &text);
    Slice result = applies ? arena_copy(turn_of(stream), buf_slice(&text)) : subject;
    buf_done(&text);
    return result;
}

void stream_refuse(Stream *stream, Slice reply, const PubHeaders *ask, const PubVerdict *verdict) {
    if (ask && ask->want_current.len && verdict->error.code == JSStreamWrongLastSequenceErrF)
        puback_refuse_current(stream, reply, verdict->error, verdict->current_seq,
                              ask->want_current);
    else
        puback_refuse(stream, reply, verdict->error);
}

static bool has_in_flight(const Stream *stream, uint64_t share) {
    const Intake *intake = &stream->parts->intake;
    return stream->group.in_flight >= intake->max / share ||
           intake->bytes >= intake->bytes_max / share;
}

/* All streams share the log, and a small put waits for whatever was submitted before it. */
static bool holds_up_log(const Stream *stream) {
    const uint64_t bytes = stream->parts->intake.bytes;
    if (bytes < DISK_QUEUE_BYTES_MIN || !stream_is_file(stream))
        return false;
    const Log *log = journal_log(stream->js->journal);
    if (bytes < stream->group.in_flight * LIMIT_LARGE_MESSAGE_BYTES)
        return bytes >= 2 * DISK_QUEUE_BYTES_MIN &&
               log_submitted_bytes(log) >= DISK_QUEUE_BYTES_MAX;
    return log_submitted_bytes(log) >=
           disk_share_queue_bytes(log_disk_share(log), stream->group.home->now_ns);
}

/* Where the options set a limit, a publish beyond it is refused: that is what it is for. */
static bool pauses_publishers(const Stream *stream) {
    const JetStreamOptions *options = stream->js->options;
    return !options->max_in_flight && !options->max_in_flight_bytes;
}

bool stream_waits_for_room(const Stream *stream) {
    return group_share_waits(&stream->group) ||
           journal_delays_messages(stream->js->journal, &stream->group,
                                   stream->parts->intake.bytes);
}

uint64_t stream_room_due_ns(const Stream *stream) {
    const JournalGroup *group = &stream->group;
    return group_share_waits(group) ? group->turn_ns
                                    : group->home->now_ns + (uint64_t)SPACE_POLL_MS * NS_PER_MS;
}

bool stream_is_congested(Stream *stream) {
    Intake *intake = &stream->parts->intake;
    const bool is_behind = pauses_publishers(stream) &&
                           (has_in_flight(stream, STREAM_CONGESTED_SHARE) || holds_up_log(stream) ||
                            (intake->queue && !publish_queue_is_empty(intake->queue)));
    if (!is_behind && !(intake->handoff && handoff_is_congested(stream)))
        return false;
    intake->is_congested = true;
    return true;
}

/* Publishes that wait in the stream go before the publishers that wait for it. */
void stream_end_congestion(Stream *stream) {
    Intake *intake = &stream->parts->intake;
    if (!intake->is_congested ||
        (pauses_publishers(stream) &&
         (has_in_flight(stream, 2 * STREAM_CONGESTED_SHARE) || holds_up_log(stream))))
        return;
    if (!publish_queue_is_empty(intake->queue)) {
        publish_queue_go_on(intake->queue);
        return;
    }
    if (intake->handoff && handoff_is_congested(stream))
        return;
    intake->is_congested = false;
    if (intake->taking) /* else the subscriptions go, which has the same effect */
        bus_port_drained(&intake->taking->port);
}

/* Without a configured limit there is room for the mail that was under way when publishers paused.
 */
bool stream_is_crowded(const Stream *stream) {
    const uint64_t max = stream->parts->intake.max;
    return (stream->group.in_flight >= max &&
            (stream->js->options->max_in_flight ||
             stream->group.in_flight >= max * STREAM_UNDER_WAY_FACTOR)) ||
           stream->parts->intake.bytes >= stream->parts->intake.bytes_max;
}

Record stream_draft(Stream *stream, const Message *message, const PubHeaders *ask) {
    Record draft = {.type = RECORD_PUBLISH,
                    .time_ns = stream_clock(stream),
                    .subject = stream_transformed(stream, message->subject),
                    .headers =
                        ask ? stored_headers(stream, message->headers, ask) : message->headers,
                    .payload = message->payload};
    if (ask && ask->schedule.len && !schedules_check(stream, draft.subject, draft.headers)) {
        draft.flags = RECORD_SCHEDULED;
        draft.headers = schedules_stored_headers(stream, draft.headers, ask);
    }
    if (ask && ask->rollup.len && stream_may_flag_rules(stream))
        draft.flags |= RECORD_ROLLS_UP;
    if (__builtin_expect(message->trace != NULL, 0))
        draft.headers = stream_trace_headers(stream, draft.headers);
    return draft;
}

void stream_submit(Stream *stream, const Record *draft, const ProposalContext *context) {
    uint64_t index_before = stream->group.index_last;
    const bool is_delete = record_is_delete(draft);
    stream_note_flight(stream, draft);
    if (is_delete || !stream_may_blob(stream, draft->payload.len) ||
        !stream_blob_submit(stream, draft, context))
        journal_append(stream->js->journal, &stream->group, draft, context, is_delete);
    if (stream->parts->race)
        update_race_on_appended(stream, draft, index_before);
}

void stream_propose(Stream *stream, const Record *draft, const PubHeaders *ask,
                    const ProposalContext *context) {
    if (stream->config->allow_msg_counter && !counter_check(ask, true, draft->payload.len > 0))
        counters_publish(stream, draft, context);
    else
        stream_submit(stream, draft, context);
}

static bool is_fast_batch(Slice reply) {
    return reply.len > 4 && memcmp(reply.ptr + reply.len - 4, ".$FI", 4) == 0;
}

static void refuse_one(Stream *stream, const Message *message, Slice subject, const PubHeaders *ask,
                       const PubVerdict *verdict) {
    if (message->trace)
        stream_trace_refused(stream, message->trace, subject, ask, verdict);
    if (verdict->is_duplicate)
        puback_send(stream, message->reply, verdict->duplicate_seq, true);
    else
        stream_refuse(stream, message->reply, ask, verdict);
}

/* Nats-Trace-Only: what would become of it, as far as it is known before it is stored. */
static void decide_one(Stream *stream, const Message *message, const Record *draft,
                       const PubHeaders *ask) {
    PubVerdict verdict;
    if (stream_would_store(stream, draft, ask, &verdict))
        stream_trace_stored(stream, message->trace, draft->subject, verdict.is_unwanted);
    else
        refuse_one(stream, message, (Slice){0}, ask, &verdict);
}

/* An entry that this leader appended now would meet the state as it is. */
static bool has_final_state(Stream *stream, const Record *draft) {
    const JournalGroup *group = &stream->group;
    return group->in_flight == 0 && group->index_applied == group->index_last && !group->pause &&
           stream->hold == HOLD_NONE && !group->offline && draft_has_blocks(stream, draft) &&
           stream_first_due(stream) > draft->time_ns;
}

/* Refuses a compare-and-swap like a linearizable read, with a round trip and no sync. False: it
 * takes an entry. So do those that compete with others, those that need the time or the disk for
 * their answer, and all during a step-down, which waits for entries only. */
static bool refuse_without_entry(Stream *stream, const Message *message, const Record *draft,
                                 const PubHeaders *ask) {
    if (!stream->group.replica || !(ask->expected_subject_seq.len || ask->expected_last_seq.len) ||
        stream->parts->race || ask->lease.len || ask->lease_ended.len || ask->want_current.len ||
        message->trace || map64_get(&stream->js->step_downs, stream->group.id) ||
        !has_final_state(stream, draft) || expected_search_is_needed(stream, ask))
        return false;
    PubVerdict verdict;
    /* Without texts, it does not count a refusal that the entry would count again. */
    stream_decide(&(PubCase){.stream = stream, .message = draft, .ask = ask}, &verdict);
    if (verdict.error.code != JSStreamWrongLastSequenceErrF)
        return false;
    return puback_refuse_when_confirmed(
        stream, message->reply,
        api_error_with_u64(turn_of(stream), JSStreamWrongLastSequenceErrF, verdict.current_seq));
}

static void publish_one(Stream *stream, const Message *message, const PubHeaders *ask) {
    Slice reply = message->reply;
    PubVerdict verdict = {.error = stream_check_alone(stream, message)};
    if (api_failed(verdict.error)) {
        if (verdict.error.code != HWBucketVersionedF ||
            (message->trace && message->trace->is_only) ||
            !stream->js->commit_description(stream, message))
            refuse_one(stream, message, (Slice){0}, NULL, &verdict);
        return;
    }
    if (stream_is_crowded(stream)) {
        puback_too_many(stream, reply);
        return;
    }
    Record draft = stream_draft(stream, message, ask);
    if (ask)
        draft.flags |= delete_marker_flag_of(stream, &draft, ask);
    if (__builtin_expect(message->trace != NULL, 0) && message->trace->is_only) {
        decide_one(stream, message, &draft, ask);
        return;
    }
    if (!stream_admit(stream, &draft, ask, &verdict)) {
        if (message->trace || !update_race_stands_in_line(stream, &draft, ask, reply, &verdict))
            refuse_one(stream, message, draft.subject, ask, &verdict);
        return;
    }
    if (ask && refuse_without_entry(stream, message, &draft, ask))
        return;
    ProposalContext context = {.kind = PROPOSED_PUBLISH,
                               .data = stream->config->no_ack ? (Slice){0} : reply};
    if (__builtin_expect(message->trace != NULL, 0)) {
        trace_hold(message->trace);
        context.pointer = message->trace;
    }
    if (ask && update_race_is_lost(stream, &draft, ask, &context))
        return;
    bool is_certain = ask && update_race_is_certain(stream, &draft, ask);
    stream->parts->outcomes.proposed_headers = draft.headers.ptr;
    stream->parts->outcomes.proposed_ask = ask;
    stream_propose(stream, &draft, ask, &context);
    stream->parts->outcomes.proposed_ask = NULL;
    if (is_certain)
        update_race_follow(stream, &draft, ask);
}

/* A server sends a publish to all that want its subject. If it did so before this lead began, the
 * leader of that time may have stored it. Of the leaders that had begun, only the last can commit.
 * A leader that stepped down has said which ones it left to this one (handoff.h). */
static bool precedes_lead(const Stream *stream, const Message *message) {
    const Intake *intake = &stream->parts->intake;
    if (!(message->via & (VIA_PEER | VIA_HUB)) || message->sent_after_ns >= intake->lead_ns)
        return false;
    return !intake->first_generation || message->generation < intake->first_generation ||
           message->sent_after_ns < intake->standby_ns;
}

static bool is_expected_stream(Slice name, void *cookie) {
    (void)cookie;
    return slice_equal(name, LIT("Nats-Expected-Stream"));
}

/* The message comes from a stored key (RESTRICT_EXPECTED). The result lacks that header and lasts
 * for the turn. NULL means that it is refused. */
static const Message *lift_restriction(Stream *stream, const Message *message, Slice expected) {
    const Slice lack =
        restriction_check_expected(stream->group.home, expected, stream_name(stream));
    Buf text = {0};

    if (lack.len) {
        restriction_log(stream->account, message->subject, lack);
        refuse_one(stream, message, (Slice){0}, NULL,
                   &(PubVerdict){.error = restriction_error(lack)});
        return NULL;
    }
    Message *lifted = arena_alloc(turn_of(stream), sizeof *lifted);
    *lifted = *message;
    header_copy_with_status(&text, message->headers, is_expected_stream, NULL);
    if (restriction_removes_other_subjects(message->headers))
        header_append(&text, LIT("Nats-Expected-Stream"), stream_name(stream));
    header_end(&text);
    lifted->headers = arena_copy(turn_of(stream), buf_slice(&text));
    buf_done(&text);
    return lifted;
}

static void take_publish(Stream *stream, const Message *message) {
    PubHeaders headers, *ask = NULL;

    if (pub_headers_need_parsing(message->headers)) {
        pub_headers_parse(message->headers, &headers);
        ask = &headers;
    }
    if (ask && __builtin_expect(restriction_is_expected(ask->expected_stream), 0)) {
        message = lift_restriction(stream, message, ask->expected_stream);
        if (!message)
            return;
        pub_headers_parse(message->headers, ask);
    }
    if (is_fast_batch(message->reply)) {
        stream_fast_on_publish(stream, message, ask);
        return;
    }
    stream->parts->intake.is_checking = true;
    if (ask && ask->batch_id.len)
        stream_batch_on_publish(stream, message, ask);
    else
        publish_one(stream, message, ask);
    stream->parts->intake.is_checking = false;
}

void stream_take_publish(Stream *stream, const Message *message) {
    Message with_author;
    AuthorText author;

    if (stream_wants_author(stream, message->subject)) {
        author_text_write(&author, message_author(message));
        with_author = *message;
        with_author.headers = stream_add_author(stream, message->headers, &author);
        message = &with_author;
    }
    take_publish(stream, message);
}

void stream_on_publish(Stream *stream, const Message *message) {
    if (precedes_lead(stream, message))
        return;
    if (__builtin_expect(stream->parts->intake.handoff != NULL, 0) &&
        handoff_takes(stream, message))
        return;
    if (__builtin_expect(stream_waits_for_room(stream), 0))
        publish_queue_open(stream);
    if (__builtin_expect(stream->parts->intake.queue != NULL, 0))
        publish_queue_take(stream, message);
    else
        stream_take_publish(stream, message);
}
