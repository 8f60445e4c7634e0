#include "stream/write/schedule/schedules.h"

#include <string.h>

#include "base/assert.h"
#include "base/log.h"
#include "base/map.h"
#include "base/mem.h"
#include "proto/timefmt.h"
#include "stream/config/schedule.h"
#include "stream/config/zones.h"
#include "stream/index/packed.h"
#include "stream/write/schedule/schedules_private.h"
#include "stream/write/stream_parts.h"

enum { QUEUE_SLACK = 1024 }; /* outdated entries that the queue may hold before it is cleaned */

Schedules *schedules_of(Stream *stream) {
    StreamParts *parts = stream->parts;
    if (!parts->schedules) {
        parts->schedules = mem_zalloc(sizeof *parts->schedules);
        parts->schedules->stream = stream;
        parts->schedules->timer_due_ns = INT64_MAX;
        timer_init(&parts->schedules->timer, schedules_on_timer);
        list_init(&parts->schedules->firings);
    }
    return parts->schedules;
}

ActiveSchedule *schedules_find(Schedules *schedules, uint64_t seq) {
    const MsgSlot *slot = msg_index_get(schedules->stream->index, seq);
    ActiveSchedule *active = NULL;
    if (slot && slot->subject && schedules->active.len)
        active = map_get(&schedules->active, stream_slot_subject(schedules->stream, slot));
    return active && active->seq == seq ? active : NULL;
}

/* The subject must have no active schedule. */
static ActiveSchedule *active_new(Schedules *schedules, Slice subject, uint64_t seq) {
    ActiveSchedule *active = mem_alloc(sizeof *active + subject.len);
    *active = (ActiveSchedule){.seq = seq, .subject_len = (uint16_t)subject.len};
    memcpy(active->subject, subject.ptr, subject.len);
    (void)map_put(&schedules->active, slice_from(active->subject, subject.len), active);
    return active;
}

/* Only the leader's timer pops the queue, so on a follower it keeps the times that have fired. */
static bool is_live(void *cookie, TtlDue due) {
    const ActiveSchedule *active = schedules_find(cookie, due.seq);
    return active && active->due_ns <= due.due_ns;
}

void schedules_set_due(Schedules *schedules, ActiveSchedule *active, int64_t due_ns) {
    active->due_ns = due_ns;
    if (due_ns != INT64_MAX)
        ttl_queue_push(&schedules->queue, due_ns, active->seq);
    if (schedules->queue.len > 2 * schedules->active.len + QUEUE_SLACK)
        ttl_queue_keep(&schedules->queue, is_live, schedules);
}

Status schedules_read_zone(Stream *stream, ActiveSchedule *active, const ScheduleAsk *ask,
                           const TimeZone **out_zone) {
    *out_zone = NULL;
    Status status =
        ask->has_zone ? zones_get(&schedules_of(stream)->zones, ask->zone, out_zone) : OK;
    if (status && !active->is_zone_reported)
        LOG_WARNING("schedule waits for its time zone",
                    "account=%.*s stream=%.*s subject=%.*s zone=%.*s "
                    "next=\"install tzdata on this server\"",
                    SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)),
                    (int)active->subject_len, active->subject, SLICE_ARG(ask->zone));
    active->is_zone_reported = status != OK;
    return status;
}

int64_t schedules_first_due(Stream *stream, ActiveSchedule *active, const ScheduleAsk *ask,
                            int64_t stored_ns) {
    const TimeZone *zone;
    Schedule schedule;
    int64_t due_ns;
    if (schedules_read_zone(stream, active, ask, &zone))
        return DUE_UNKNOWN_NS;
    if (schedule_parse(ask->pattern, ask->has_zone, zone, &schedule) == OK &&
        schedule_next(&schedule, stored_ns, stored_ns, &due_ns) == OK) {
        active->recurs = schedule.kind != SCHEDULE_AT;
        return due_ns;
    }
    LOG_WARNING("schedule is invalid and will not fire",
                "account=%.*s stream=%.*s subject=%.*s pattern=%.*s zone=%.*s "
                "next=\"publish it again with a valid pattern\"",
                SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)),
                (int)active->subject_len, active->subject, SLICE_ARG(ask->pattern),
                SLICE_ARG(ask->zone));
    return INT64_MAX;
}

void schedules_on_stored(Stream *stream, uint64_t seq, const StoreMsg *msg) {
    if (!stream->config->allow_msg_schedules)
        return;
    bool is_schedule = msg->ask && msg->ask->schedule.len;
    Schedules *schedules = stream->parts->schedules;
    if (!is_schedule && !schedules)
        return;
    if (!is_schedule && msg->ask && msg->ask->scheduler.len)
        return; /* a message that a schedule fires does not end the schedule of its target */
    schedules = schedules_of(stream);
    mem_free(map_remove(&schedules->active, msg->subject));
    if (!is_schedule)
        return;
    ActiveSchedule *active = active_new(schedules, msg->subject, seq);
    ScheduleAsk ask;
    schedule_ask(msg->headers, &ask);
    schedules_set_due(schedules, active, schedules_first_due(stream, active, &ask, msg->time_ns));
}

void schedules_on_removed(Stream *stream, Slice subject, uint64_t seq) {
    Schedules *schedules = stream->parts->schedules;
    ActiveSchedule *active = schedules ? map_get(&schedules->active, subject) : NULL;
    if (active && active->seq == seq)
        mem_free(map_remove(&schedules->active, subject));
}

void schedules_on_removed_all(Stream *stream) {
    Schedules *schedules = stream->parts->schedules;
    if (!schedules)
        return;
    map_done_with_values(&schedules->active);
    buf_done(&schedules->unsettled);
    buf_done(&schedules->unsettled_recurring);
    ttl_queue_done(&schedules->queue);
}

void schedules_apply_fire(Stream *stream, const Record *record) {
    Slice rest = record->payload;
    uint64_t seq;
    int64_t next_ns;
    if (!packed_read_u64(&rest, &seq) || !packed_read_i64(&rest, &next_ns))
        return;
    Schedules *schedules = schedules_of(stream);
    schedules->fire_index = record->index + 1;
    schedules->fire_seq = seq;
    schedules->fire_next_ns = next_ns;
}

/* Recovery: the disk has lost the RECORD_SCHEDULE_FIRE of this message. Its headers say the same,
 * to the second. */
static void infer_fire(Schedules *schedules, const Record *record) {
    PubHeaders ask;
    int64_t next_ns;
    pub_headers_parse(record->headers, &ask);
    const ActiveSchedule *active = map_get(&schedules->active, ask.scheduler);
    schedules->fire_index = record->index;
    schedules->fire_seq = active ? active->seq : 0;
    schedules->fire_next_ns = time_parse(ask.schedule_next, &next_ns) == OK ? next_ns : INT64_MAX;
}

bool schedules_take_fired(Stream *stream, const Record *record) {
    Schedules *schedules = schedules_of(stream);
    if (stream->lost_index && stream->lost_index + 1 == record->index && !stream->is_started)
        infer_fire(schedules, record);
    return schedules->fire_index == record->index &&
           schedules_find(schedules, schedules->fire_seq) != NULL;
}

void schedules_on_fired(Stream *stream, const PubHeaders *ask) {
    Schedules *schedules = schedules_of(stream);
    ActiveSchedule *active = subject_index_live(&stream->subjects, ask->scheduler)
                                 ? map_get(&schedules->active, ask->scheduler)
                                 : NULL;
    if (active && active->seq == schedules->fire_seq) {
        active->recurs = schedules->fire_next_ns != INT64_MAX;
        schedules_set_due(schedules, active, schedules->fire_next_ns);
    }
}

void schedules_set_back(Stream *stream, int64_t from_ns, int64_t now_ns) {
    Schedules *schedules = stream->parts->schedules;
    Slice subject;
    void *value;
    for (size_t at = 0; map_next(&schedules->active, &at, &subject, &value);) {
        ActiveSchedule *active = value;
        if (active->recurs && active->due_ns != INT64_MAX && active->due_ns > from_ns)
            schedules_set_due(schedules, active, active->due_ns - (from_ns - now_ns));
    }
    schedules->timer_due_ns = INT64_MAX;
}

void schedules_save(Stream *stream, Buf *out) {
    Schedules *schedules = stream->parts->schedules;
    Slice subject;
    void *at;
    if (!schedules)
        return;
    packed_write_u64(out, schedules->fire_index);
    packed_write_u64(out, schedules->fire_seq);
    packed_write_i64(out, schedules->fire_next_ns);
    for (size_t i = 0; map_next(&schedules->active, &i, &subject, &at);) {
        const ActiveSchedule *active = at;
        packed_write_u64(out, active->seq);
        packed_write_i64(out, active->due_ns);
    }
}

static Status load_active(Stream *stream, Slice bytes) {
    Schedules *schedules = schedules_of(stream);
    uint64_t seq;
    int64_t due_ns;
    while (bytes.len) {
        if (!packed_read_u64(&bytes, &seq) || !packed_read_i64(&bytes, &due_ns))
            return ERR_CORRUPT;
        const MsgSlot *slot = msg_index_get(stream->index, seq);
        Slice subject = slot ? stream_slot_subject(stream, slot) : (Slice){0};
        if (subject.len && !map_get(&schedules->active, subject)) {
            schedules_set_due(schedules, active_new(schedules, subject, seq), due_ns);
        } else if (slot && !subject.len && stream->unseen) {
            packed_write_u64(&schedules->unsettled, seq);
            packed_write_i64(&schedules->unsettled, due_ns);
        }
    }
    return OK;
}

/* A section of its own: the sequences of the recurring schedules. */
void schedules_save_recurring(Stream *stream, Buf *out) {
    const Schedules *schedules = stream->parts->schedules;
    Slice subject;
    void *at;
    for (size_t i = 0; schedules && map_next(&schedules->active, &i, &subject, &at);)
        if (((const ActiveSchedule *)at)->recurs)
            packed_write_u64(out, ((const ActiveSchedule *)at)->seq);
}

Status schedules_load_recurring(Stream *stream, Slice bytes) {
    Schedules *schedules = schedules_of(stream);
    uint64_t seq;
    while (bytes.len) {
        if (!packed_read_u64(&bytes, &seq))
            return ERR_CORRUPT;
        ActiveSchedule *active = schedules_find(schedules, seq);
        if (active)
            active->recurs = true;
        else if (stream->unseen)
            packed_write_u64(&schedules->unsettled_recurring, seq);
    }
    return OK;
}

void schedules_settle(Stream *stream) {
    Schedules *schedules = stream->parts->schedules;
    if (!schedules || !schedules->unsettled.len)
        return;
    Buf unsettled = schedules->unsettled;
    schedules->unsettled = (Buf){0};
    Status status = load_active(stream, buf_slice(&unsettled));
    ASSERT(status == OK);
    buf_done(&unsettled);
    unsettled = schedules->unsettled_recurring;
    schedules->unsettled_recurring = (Buf){0};
    status = schedules_load_recurring(stream, buf_slice(&unsettled));
    ASSERT(status == OK);
    buf_done(&unsettled);
}

Status schedules_load(Stream *stream, Slice bytes) {
    Schedules *schedules = schedules_of(stream);
    if (!packed_read_u64(&bytes, &schedules->fire_index) ||
        !packed_read_u64(&bytes, &schedules->fire_seq) ||
        !packed_read_i64(&bytes, &schedules->fire_next_ns))
        return ERR_CORRUPT;
    return load_active(stream, bytes);
}

size_t schedules_queue_len(const Stream *stream) {
    return stream->parts->schedules ? stream->parts->schedules->queue.len : 0;
}

void schedules_free(Schedules *schedules) {
    if (!schedules)
        return;
    schedules_stop(schedules);
    schedules_on_removed_all(schedules->stream);
    zones_done(&schedules->zones);
    mem_free(schedules);
}
