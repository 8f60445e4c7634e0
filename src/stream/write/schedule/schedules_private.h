/* What schedules.c (state), schedules_check.c (publishes) and schedules_fire.c (the leader's timer)
 * share. */
#pragma once

#include "base/map.h"
#include "stream/config/schedule.h"
#include "stream/config/zones.h"
#include "stream/write/schedule/schedules.h"
#include "stream/write/stream_parts.h"

/* The time zone was unreadable when the schedule was stored. The leader works out the first time
 * when it can read the zone. */
static const int64_t DUE_UNKNOWN_NS = 0;

/* A schedule that is the last message of its subject. */
typedef struct ActiveSchedule {
    uint64_t seq;
    int64_t due_ns; /* INT64_MAX: never */
    bool is_firing; /* being read, or its entries are in flight */
    bool recurs; /* due_ns follows from the previous firing or the clock, not from a fixed time */
    bool is_zone_reported;    /* the log has said that its time zone is unreadable */
    bool is_refusal_reported; /* or that its message cannot be stored */
    uint16_t subject_len;
    char subject[];
} ActiveSchedule;

struct Schedules {
    Stream *stream;
    Map active;    /* by subject text, as subject ids change with each index file */
    Buf unsettled; /* recovery: loaded schedules whose records have not been replayed yet */
    Buf unsettled_recurring;
    TtlQueue queue; /* (due, seq); may hold outdated entries */
    Timer timer;
    int64_t timer_due_ns; /* what the timer is set for; INT64_MAX = not set */
    Zones zones;
    List firings;
    size_t fired_bytes;            /* since the last tick began */
    uint64_t fire_index, fire_seq; /* replicated state: only that entry may fire that schedule */
    int64_t fire_next_ns;          /* INT64_MAX: that firing is the last */
};

/* Makes them at the first call. */
Schedules *schedules_of(Stream *stream);
/* NULL: message seq is no active schedule. */
ActiveSchedule *schedules_find(Schedules *schedules, uint64_t seq);
void schedules_set_due(Schedules *schedules, ActiveSchedule *active, int64_t due_ns);
/* When a schedule that was stored at stored_ns fires first. INT64_MAX: never; or DUE_UNKNOWN_NS. */
int64_t schedules_first_due(Stream *stream, ActiveSchedule *active, const ScheduleAsk *ask,
                            int64_t stored_ns);
/* *out_zone is NULL when ask names none. Logs a failure once. */
Status schedules_read_zone(Stream *stream, ActiveSchedule *active, const ScheduleAsk *ask,
                           const TimeZone **out_zone);

void schedules_on_timer(Timer *timer);
