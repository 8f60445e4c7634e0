#include "store/log/log_hold.h"

#include "base/arith.h"
#include "base/log.h"
#include "store/log/log_private.h"
#include "store/log/log_space.h"

enum { SIZE_GOAL_SHARE = 4 };

/* --- any thread --- */

void log_hold_from(Log *log, uint64_t segment, uint64_t bytes_max) {
    atomic_count_set(&log->hold.from, segment);
    atomic_count_set(&log->hold.bytes_max, bytes_max);
    if (log_held_bytes(log))
        log_wake(log);
}

void log_hold_note_corrupt(Log *log, uint64_t segment) {
    if (atomic_count_raise(&log->hold.last_corrupt, segment))
        log_wake(log);
}

bool log_hold_is_broken(const Log *log) {
    return atomic_count_get(&log->hold.last_recycled) >= atomic_count_get(&log->hold.from);
}

uint64_t log_held_bytes(const Log *log) {
    return atomic_count_get(&log->hold.bytes);
}

bool log_hold_is_near_room(const Log *log) {
    const uint64_t held = log_held_bytes(log);
    const uint64_t free_bytes = minus_or_zero(log_capacity(log), log_file_bytes(log));
    const uint64_t kept_free =
        atomic_count_get(&log->tight_room) + atomic_count_get(&log->free_for_spares);

    /* Each further byte that is held takes one of the free space, and needs another. */
    return held >= log_size_goal(log) / SIZE_GOAL_SHARE / 2 || free_bytes < 3 * held + kept_free;
}

bool log_hold_wants(const Log *log, uint64_t segment) {
    return atomic_count_get(&log->hold.bytes_max) && !log_hold_is_broken(log) &&
           segment >= atomic_count_get(&log->hold.from);
}

void log_hold_delay_erasures(Log *log, bool is_delaying) {
    atomic_count_set(&log->hold.delays_erasures, is_delaying);
}

bool log_hold_delays_erasures(const Log *log) {
    return atomic_count_get(&log->hold.delays_erasures) && log_hold_wants(log, UINT64_MAX);
}

bool log_hold_has_kept_from_wipe(const Log *log) {
    return atomic_count_get(&log->hold.has_kept_from_wipe);
}

/* --- on the log thread --- */

static size_t count_due(const Log *log) {
    size_t count = 0;
    for (size_t i = 0; i < log->hold.segments.len; i++)
        count += log->hold.segments.at[i].remains == REMAINS_DUE;
    return count;
}

void log_hold_add(Log *log, DeadSegment dead) {
    vec_push(&log->hold.segments, dead);
    (void)atomic_count_add(&log->hold.bytes, dead.bytes);
}

/* As much stays free as is held, above the level at which cleaning begins to hurry. */
static bool is_space_short(const Log *log, uint64_t held_bytes) {
    uint64_t free_bytes, total;
    return log_is_tight(log) || disk_free_bytes(log->dir, &free_bytes, &total) != OK ||
           free_bytes < held_bytes + atomic_count_get(&log->tight_room) +
                            atomic_count_get(&log->free_for_spares);
}

/* NULL: the hold may go on. */
static const char *reason_to_break(const Log *log) {
    const LogHold *hold = &log->hold;

    if (!log_hold_delays_erasures(log) && log_has_pending_erasures(log) && count_due(log))
        return "a message is erased, and the next backup is late";
    if (atomic_count_get(&hold->last_corrupt) >= atomic_count_get(&hold->from))
        return "a segment is corrupt";
    if (log_held_bytes(log) > atomic_count_get(&hold->bytes_max))
        return "it exceeds backup { max_unsent_log }";
    if (log_held_bytes(log) > log_size_goal(log) / SIZE_GOAL_SHARE)
        return "it exceeds a quarter of max_file_store";
    return is_space_short(log, log_held_bytes(log)) ? "the volume needs the space" : NULL;
}

/* One that cannot be renamed stays for the next try. */
static void release_unwanted(Log *log) {
    LogHold *hold = &log->hold;
    const size_t before = hold->segments.len;

    for (size_t i = before; i-- > 0;) {
        const DeadSegment dead = hold->segments.at[i];
        if (log_hold_wants(log, dead.number) || !log_rename_to_spare(log, dead.number))
            continue;
        log_add_spare(log, dead);
        vec_remove_ordered(&hold->segments, i);
        (void)atomic_count_sub(&hold->bytes, dead.bytes);
    }
    if (hold->segments.len < before)
        log_remove_spares(log, LOG_SPARES_MAX_IDLE);
}

void log_hold_review(Log *log) {
    LogHold *hold = &log->hold;

    if (log_is_failed(log))
        return; /* the helper may have the spares */
    release_unwanted(log);
    const char *why = hold->segments.len && !log_hold_is_broken(log) ? reason_to_break(log) : NULL;
    if (!why)
        return;
    LOG_INFO("log is recycled before a backup has it: restore --at will lack the times between the "
             "last backup and the next",
             "bytes=%llu why=\"%s\"", (unsigned long long)log_held_bytes(log), why);
    (void)atomic_count_raise(&hold->last_recycled, atomic_count_get(&hold->from));
    release_unwanted(log);
}

void log_hold_release_dirty(Log *log) {
    for (size_t i = 0; i < log->hold.segments.len; i++)
        if (log->hold.segments.at[i].remains == REMAINS_DIRTY)
            log->hold.segments.at[i].remains = REMAINS_DUE;
    log_hold_review(log);
    atomic_count_set(&log->hold.has_kept_from_wipe, count_due(log) > 0);
}

size_t log_hold_count_due(const Log *log) {
    size_t count = 0;
    for (size_t i = 0; i < log->hold.segments.len; i++) {
        const DeadSegment *dead = &log->hold.segments.at[i];
        count += dead->remains == REMAINS_DUE && !log_hold_wants(log, dead->number);
    }
    return count;
}
