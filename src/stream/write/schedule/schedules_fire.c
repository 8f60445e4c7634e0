/* The leader's timer: reads each schedule that is due, and proposes its message. */
#include <string.h>

#include "base/assert.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/sort.h"
#include "io/clock.h"
#include "stream/call/restriction.h"
#include "stream/config/audit.h"
#include "stream/config/schedule.h"
#include "stream/index/packed.h"
#include "stream/write/schedule/schedules_private.h"
#include "stream/write/stream_author.h"
#include "stream/write/stream_parts.h"

enum {
    TICK_NS = 20 * 1000000, /* the shortest sleep, so that schedules fire in batches */
    FIRE_PER_TICK = 256,    /* the rest fire in the next turns */
    FIRE_BYTES_PER_TICK = 4 * 1024 * 1024, /* the same: a small schedule may copy a large source */
    RETRY_NS = 1000000000,                 /* after a refusal, or a read that failed */
};
static const int64_t SLEEP_MAX_NS = 10ll * 1000000000; /* the wall clock may be set meanwhile */

/* A schedule that waits for a read from disk. */
typedef struct Firing {
    Wait wait;
    Link link;
    Stream *stream;
    uint64_t seq;
} Firing;

static void fire(Stream *stream, uint64_t seq);

static void on_ready(Wait *wait, WaitEnd end) {
    if (end != WAIT_READY)
        return;
    Firing *firing = CONTAINER_OF(wait, Firing, wait);
    Stream *stream = firing->stream;
    uint64_t seq = firing->seq;
    list_remove(&firing->link);
    mem_free(firing);
    fire(stream, seq);
    schedules_arm(stream);
}

static void wait_for(Stream *stream, uint64_t seq, uint64_t wanted_seq) {
    Firing *firing = mem_zalloc(sizeof *firing);
    firing->wait.done = on_ready;
    firing->stream = stream;
    firing->seq = seq;
    list_push_back(&schedules_of(stream)->firings, &firing->link);
    stream_fetch(stream, wanted_seq, &firing->wait);
}

/* Reads the source's latest message. ERR_NOT_FOUND: the schedule's own message is sent instead.
 * ERR_IO: the disk or another replica may give it later. */
static Status read_source(Stream *stream, Slice source, StoredMsg *out_msg, uint64_t *out_seq) {
    const SubjectEntry *entry = source.len ? subject_index_live(&stream->subjects, source) : NULL;
    if (!entry)
        return ERR_NOT_FOUND;
    *out_seq = entry->last;
    Status status = stream_read(stream, entry->last, out_msg);
    if (status == ERR_CORRUPT)
        return stream->may_be_repaired ? ERR_IO : ERR_NOT_FOUND;
    return status;
}

static void append_fired(Stream *stream, uint64_t seq, int64_t next_ns, Record *message) {
    Buf payload = {0};
    packed_write_u64(&payload, seq);
    packed_write_i64(&payload, next_ns);
    Record fire_record = {.type = RECORD_SCHEDULE_FIRE,
                          .time_ns = stream_clock(stream),
                          .payload = buf_slice(&payload)};
    ProposalContext nobody = {.kind = PROPOSED_CALL};
    journal_append(stream->js->journal, &stream->group, &fire_record, &nobody, false);
    ProposalContext context = {.kind = PROPOSED_FIRED, .pointer = (void *)(uintptr_t)seq};
    message->time_ns = fire_record.time_ns;
    schedules_of(stream)->fired_bytes += record_bytes(message);
    stream_note_flight(stream, message);
    journal_append(stream->js->journal, &stream->group, message, &context, false);
    buf_done(&payload);
}

static void retry_at(Stream *stream, ActiveSchedule *active, int64_t time_ns) {
    active->is_firing = false;
    ttl_queue_push(&schedules_of(stream)->queue, time_ns, active->seq);
}

static void retry_later(Stream *stream, ActiveSchedule *active) {
    retry_at(stream, active, stream->clock_ns + RETRY_NS);
}

/* The limits of a publish hold for it too. Replicas store it unchecked, so the leader decides. */
static bool may_store(Stream *stream, ActiveSchedule *active, const Record *message) {
    const Message published = {
        .subject = message->subject, .headers = message->headers, .payload = message->payload};
    ApiError error = stream_check_alone(stream, &published);
    if (!api_failed(error))
        error = stream_check_server(stream, message);
    if (api_failed(error) && !active->is_refusal_reported)
        LOG_WARNING("schedule cannot store its message, and waits",
                    "account=%.*s stream=%.*s subject=%.*s why=%.*s",
                    SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)),
                    (int)active->subject_len, active->subject, SLICE_ARG(error.text));
    active->is_refusal_reported = api_failed(error);
    return !api_failed(error);
}

/* Both messages are in memory. False: the pattern is invalid, or has no next time. */
static bool propose(Stream *stream, ActiveSchedule *active, const StoredMsg *schedule_msg,
                    const ScheduleAsk *ask, const TimeZone *zone, const StoredMsg *from) {
    Schedule schedule;
    int64_t next_ns = INT64_MAX;
    if (schedule_parse(ask->pattern, ask->has_zone, zone, &schedule))
        return false;
    if (schedule.kind != SCHEDULE_AT &&
        schedule_next(&schedule, active->due_ns, stream_clock(stream), &next_ns))
        return false;
    AuthorText author = {0}; /* whoever made the schedule, also if it copies another's message */
    if (schedule_msg->time_ns >= audit_since_ns(stream->config))
        author_text_of_headers(schedule_msg->headers, &author);
    Buf headers = {0};
    schedule_write_headers(&headers, from->headers, ask, schedule_msg->subject, &schedule, next_ns);
    Slice block = buf_slice(&headers);
    if (restriction_is_confined(schedule_msg->headers))
        block = restriction_confine(stream->group.home->turn, block, stream_name(stream));
    Record message = {.type = RECORD_PUBLISH,
                      .flags = RECORD_FIRED,
                      .subject = ask->target,
                      .headers = stream_add_author(stream, block, &author),
                      .payload = from->payload};
    if (may_store(stream, active, &message))
        append_fired(stream, active->seq, next_ns, &message);
    else
        retry_later(stream, active);
    buf_done(&headers);
    return true;
}

/* Publishers pause long before a stream has so much in flight. */
static bool has_fired_enough(Stream *stream) {
    return schedules_of(stream)->fired_bytes >= FIRE_BYTES_PER_TICK ||
           stream_in_flight_bytes(stream) >= STREAM_IN_FLIGHT_BYTES_MAX;
}

static void fire(Stream *stream, uint64_t seq) {
    ActiveSchedule *active = schedules_find(schedules_of(stream), seq);
    StoredMsg schedule_msg, source_msg;
    ScheduleAsk ask;
    const TimeZone *zone;
    uint64_t source_seq = 0;
    if (!active ||
        stream->config->sealed) /* a seal is permanent, so the schedule leaves the queue */
        return;
    if (has_fired_enough(stream)) {
        retry_at(stream, active, active->due_ns);
        return;
    }
    active->is_firing = true;
    Status status = stream_read(stream, seq, &schedule_msg);
    if (status == ERR_AGAIN) {
        wait_for(stream, seq, seq);
        return;
    }
    if (status) {
        retry_later(stream, active);
        return;
    }
    schedule_ask(schedule_msg.headers, &ask);
    status = schedules_read_zone(stream, active, &ask, &zone)
                 ? ERR_IO
                 : read_source(stream, ask.source, &source_msg, &source_seq);
    if (status == ERR_AGAIN) {
        wait_for(stream, seq, source_seq);
    } else if (status == ERR_IO) {
        retry_later(stream, active);
    } else if (ask.has_zone && active->due_ns == DUE_UNKNOWN_NS) {
        active->is_firing = false;
        schedules_set_due(schedules_of(stream), active,
                          schedules_first_due(stream, active, &ask, schedule_msg.time_ns));
    } else if (!propose(stream, active, &schedule_msg, &ask, zone,
                        status == OK ? &source_msg : &schedule_msg)) {
        active->due_ns = INT64_MAX;
        active->is_firing = false;
    }
    if (status == OK)
        stored_msg_done(&source_msg);
    stored_msg_done(&schedule_msg);
}

void schedules_completed(Stream *stream, void *pointer) {
    Schedules *schedules = schedules_of(stream);
    ActiveSchedule *active = schedules_find(schedules, (uint64_t)(uintptr_t)pointer);
    if (!active)
        return;
    active->is_firing = false;
    if (active->due_ns <= stream->clock_ns) /* it was refused */
        retry_later(stream, active);
}

void schedules_on_timer(Timer *timer) {
    Schedules *schedules = CONTAINER_OF(timer, Schedules, timer);
    Stream *stream = schedules->stream;
    int64_t now_ns = stream_clock(stream);
    uint64_t due[FIRE_PER_TICK];
    size_t count = 0;

    schedules->timer_due_ns = INT64_MAX;
    schedules->fired_bytes = 0;
    TtlQueue *queue = &schedules->queue;
    while (queue->len && queue->heap[0].due_ns <= now_ns && count < FIRE_PER_TICK) {
        uint64_t seq = queue->heap[0].seq;
        ttl_queue_pop(queue);
        ActiveSchedule *active = schedules_find(schedules, seq);
        if (!active || active->is_firing || active->due_ns > now_ns)
            continue;
        active->is_firing = true;
        due[count++] = seq;
    }
    sort_array(due, count, compare_u64);
    for (size_t i = 0; i < count; i++)
        fire(stream, due[i]);
    schedules_arm(stream);
}

void schedules_arm(Stream *stream) {
    Schedules *schedules = stream->parts->schedules;
    if (!schedules || !schedules->queue.len || !stream_is_served(stream))
        return;
    int64_t due_ns = schedules->queue.heap[0].due_ns;
    if (due_ns >= schedules->timer_due_ns)
        return;
    schedules->timer_due_ns = due_ns;
    int64_t wait_ns = due_ns - jetstream_now_ns(stream->js);
    if (wait_ns < TICK_NS)
        wait_ns = TICK_NS;
    if (wait_ns > SLEEP_MAX_NS)
        wait_ns = SLEEP_MAX_NS;
    timer_set(stream->group.home, &schedules->timer, clock_mono_ns() + (uint64_t)wait_ns);
}

void schedules_stop(Schedules *schedules) {
    if (!schedules)
        return;
    timer_cancel(schedules->stream->group.home, &schedules->timer);
    schedules->timer_due_ns = INT64_MAX;
    for (Link *link; (link = list_pop_front(&schedules->firings));) {
        Firing *firing = CONTAINER_OF(link, Firing, link);
        wait_cancel(&firing->wait);
        schedules_completed(schedules->stream, (void *)(uintptr_t)firing->seq);
        mem_free(firing);
    }
}
