/* Checks the schedule headers of a publish. */
#include <string.h>

#include "base/map.h"
#include "proto/headers.h"
#include "proto/subject.h"
#include "stream/config/schedule.h"
#include "stream/config/zones.h"
#include "stream/message/stream_subjects.h"
#include "stream/write/schedule/schedules_private.h"

static bool is_literal(Slice subject) {
    return subject_is_valid(subject) && subject_is_literal(subject) &&
           slice_find(subject, ' ') == subject.len;
}

static bool ttl_is_valid(Slice ttl) {
    int64_t ns;
    TtlKind kind = ttl_parse(ttl, &ns);
    return kind == TTL_SOME || kind == TTL_FOREVER;
}

static unsigned check_pattern(Stream *stream, const ScheduleAsk *ask) {
    const TimeZone *zone = NULL;
    Schedule schedule;
    int64_t due_ns;
    if (ask->has_zone && zones_get(&schedules_of(stream)->zones, ask->zone, &zone))
        return JSMessageSchedulesTimeZoneInvalidErr;
    if (schedule_parse(ask->pattern, ask->has_zone, zone, &schedule) ||
        schedule_next(&schedule, stream->clock_ns, stream->clock_ns, &due_ns))
        return JSMessageSchedulesPatternInvalidErr;
    return 0;
}

unsigned schedules_check(Stream *stream, Slice subject, Slice headers) {
    ScheduleAsk ask;
    Slice rollup = {0};
    if (!stream->config->allow_msg_schedules)
        return JSMessageSchedulesDisabledErr;
    schedule_ask(headers, &ask);
    unsigned code = check_pattern(stream, &ask);
    if (code)
        return code;
    if (ask.ttl.len && !ttl_is_valid(ask.ttl))
        return JSMessageSchedulesTTLInvalidErr;
    if (ask.ttl.len && !stream->config->allow_msg_ttl)
        return JSMessageTTLDisabledErr;
    if (!is_literal(ask.target) || slice_equal(ask.target, subject) ||
        !stream_takes_subject(stream, ask.target))
        return JSMessageSchedulesTargetInvalidErr;
    if (ask.source.len &&
        (!is_literal(ask.source) || slice_equal(ask.source, subject) ||
         slice_equal(ask.source, ask.target) || !stream_takes_subject(stream, ask.source)))
        return JSMessageSchedulesSourceInvalidErr;
    if (ask.rollup.len && !slice_equal(ask.rollup, LIT("sub")))
        return JSMessageSchedulesRollupInvalidErr;
    if (header_get(headers, LIT("Nats-Rollup"), &rollup) &&
        !slice_equal_ignoring_case(rollup, LIT("sub")))
        return JSMessageSchedulesRollupInvalidErr;
    return 0;
}

Slice schedules_stored_headers(Stream *stream, Slice headers, const PubHeaders *ask) {
    if (ask->rollup.len)
        return headers;
    Buf text = {0};
    buf_append(&text, slice_first(headers, headers.len - 2)); /* without the empty line */
    header_append(&text, LIT("Nats-Rollup"), LIT("sub"));
    header_end(&text);
    Slice stored = arena_copy(stream->group.home->turn, buf_slice(&text));
    buf_done(&text);
    return stored;
}

unsigned schedules_check_request(Stream *stream, Slice subject, const PubHeaders *ask) {
    if (!ask->scheduler.len && !ask->schedule_next.len)
        return 0;
    if (!slice_equal(ask->schedule_next, LIT("purge")) || !is_literal(ask->scheduler) ||
        slice_equal(ask->scheduler, subject))
        return JSMessageSchedulesSchedulerInvalidErr;
    if (!stream->config->allow_msg_schedules)
        return JSMessageSchedulesDisabledErr;
    if (subject_index_live(&stream->subjects, ask->scheduler) &&
        !(stream->parts->schedules && map_get(&stream->parts->schedules->active, ask->scheduler)))
        return JSMessageSchedulesSchedulerInvalidErr;
    return 0;
}
