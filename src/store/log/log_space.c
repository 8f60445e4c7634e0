/* What takes room in the log: live and dead bytes by segment, spare segments, smaller segments
 * again. */
#include "store/log/log_space.h"

#include "base/arith.h"
#include "base/mem.h"
#include "io/clock.h"
#include "io/disk.h"
#include "store/format/path.h"
#include "store/log/log_private.h"

enum {
    SIZE_GOAL_MIN = 64 * 1024 * 1024,
    /* A smaller log has no segment to give back. */
    WASTEFUL_BYTES_MIN = 2 * LOG_SEGMENT_BYTES,
    RECLAIM_STEPS = 16,
    USUAL_SEGMENT_BYTES_MIN = 2 * LOG_BLOCK_BYTES_MAX,
    /* Longer than the pause between two loans to checkpoints (log_lend.c). */
    CONTENDED_MS = 10 * 1000,
};

/* --- any thread --- */

void log_set_limits(Log *log, const LogLimits *limits) {
    const bool was_tight = log_is_tight(log);
    atomic_count_set(&log->segment_max, limits->segment_bytes);
    atomic_count_set(&log->free_min, limits->free_min);
    atomic_count_set(&log->free_for_spares, limits->free_for_spares);
    atomic_count_set(&log->spare_bytes_min, limits->spare_bytes_min);
    atomic_count_set(&log->tight_room, limits->tight_room);
    if (!was_tight && log_is_tight(log)) /* it watches the free space from now on */
        log_wake(log);
}

uint64_t log_file_bytes(const Log *log) {
    return atomic_count_get(&log->file_bytes);
}

uint64_t log_capacity(const Log *log) {
    return atomic_count_get(&log->capacity);
}

bool log_is_contended(const Log *log) {
    return atomic_count_get(&log->is_contended) != 0;
}

void log_measure_soon(Log *log) {
    log_wake(log);
}

void log_set_size_goal(Log *log, uint64_t bytes) {
    atomic_count_set(&log->size_goal, bytes > SIZE_GOAL_MIN ? bytes : SIZE_GOAL_MIN);
}

uint64_t log_size_goal(const Log *log) {
    uint64_t goal = atomic_count_get(&log->size_goal);
    return goal ? goal : UINT64_MAX;
}

/* Below twice, a stream that only grows would pay for the padding of its blocks with checkpoints
 * that free nothing: cleaning takes only segments that are less than half live. */
void log_note_live(Log *log, uint64_t bytes) {
    atomic_count_set(&log->wasteful_bytes,
                     2 * bytes > WASTEFUL_BYTES_MIN ? 2 * bytes : WASTEFUL_BYTES_MIN);
}

static bool is_wasteful(const Log *log) {
    uint64_t bytes = atomic_count_get(&log->wasteful_bytes);
    return bytes && log_bytes_used(log) >= bytes;
}

bool log_needs_space(const Log *log) {
    return log_bytes_used(log) >= log_size_goal(log) / 2 || is_wasteful(log);
}

/* Replicated memory streams are in the log too, so it can be far larger than its goal. */
static uint64_t step_towards(const Log *log, uint64_t goal) {
    uint64_t half = log_bytes_used(log) / 2;
    return (goal > half ? goal : half) / RECLAIM_STEPS;
}

uint64_t log_reclaim_step(const Log *log) {
    return step_towards(log, is_wasteful(log) ? 0 : log_size_goal(log));
}

uint64_t log_usual_segment_bytes(const Log *log) {
    uint64_t max = least_nonzero(log->options.segment_bytes, atomic_count_get(&log->segment_max));
    uint64_t step = step_towards(log, log_size_goal(log));
    uint64_t bytes = USUAL_SEGMENT_BYTES_MIN;
    while (bytes < max && 2 * bytes <= step)
        bytes *= 2;
    return bytes < max ? bytes : max;
}

/* A checkpoint gives up about one step, and one more segment covers the wait for the next. */
size_t log_spares_max(const Log *log) {
    uint64_t count = log_reclaim_step(log) / log_usual_segment_bytes(log) + LOG_SPARES_MAX_IDLE;
    return is_wasteful(log) && count < LOG_SPARES_MAX ? count : LOG_SPARES_MAX;
}

void log_add_dead(Log *log, LogPosition place, uint64_t bytes) {
    AtomicCount *dead = atomic_count_table_find(log->dead, log_position_segment(place) - log->base);
    if (dead != NULL)
        (void)atomic_count_add(dead, bytes);
}

void log_revive(Log *log, LogPosition place, uint64_t bytes) {
    AtomicCount *dead = atomic_count_table_find(log->dead, log_position_segment(place) - log->base);
    if (dead != NULL)
        (void)atomic_count_sub(dead, bytes);
}

void log_drop_dead(Log *log, LogPosition place, uint64_t bytes) {
    log_revive(log, place, bytes);
    log_drop_live(log, place, bytes);
}

static uint64_t count_of(AtomicCountTable *table, uint64_t index) {
    const AtomicCount *counter = atomic_count_table_find(table, index);
    return counter ? atomic_count_get(counter) : 0;
}

bool log_segment_at(const Log *log, uint64_t from, LogSegment *out_segment) {
    uint64_t end = log_position_segment(log_head(log));
    for (uint64_t number = from < log->base ? log->base : from; number <= end; number++) {
        uint64_t index = number - log->base, bytes = count_of(log->sizes, index);
        if (bytes == 0 && count_of(log->ranges, index / LOG_RANGE_SEGMENTS) == 0)
            number += LOG_RANGE_SEGMENTS - 1 - index % LOG_RANGE_SEGMENTS;
        if (bytes == 0)
            continue;
        uint64_t live = count_of(log->live, index), dead = count_of(log->dead, index);
        dead = dead < live ? dead : live; /* one of the two may have been counted first */
        *out_segment = (LogSegment){number, bytes, live - dead, dead};
        return true;
    }
    return false;
}

uint64_t log_spare_bytes(const Log *log) {
    return atomic_count_get(&log->spare_bytes);
}

uint64_t log_room(const Log *log) {
    const uint64_t files = log_file_bytes(log);
    const uint64_t max = minus_or_zero(log_capacity(log), atomic_count_get(&log->free_min));
    return minus_or_zero(max > files ? max : files, log_bytes_used(log) + log_submitted_bytes(log));
}

uint64_t log_room_in_files(const Log *log) {
    const LogPosition head = log_head(log);
    const uint64_t rest =
        minus_or_zero(log_size_of(log, log_position_segment(head)), log_position_offset(head));
    return minus_or_zero(rest + log_spare_bytes(log), log_submitted_bytes(log));
}

bool log_is_tight(const Log *log) {
    return log_is_full(log) || log_room(log) < atomic_count_get(&log->tight_room);
}

Status log_sync_from(const Log *log, LogPosition from) {
    LogSegment segment;
    if (log->options.sync_interval_ns == 0)
        return OK; /* nothing is seen before it is synced */
    for (uint64_t number = log_position_segment(from); log_segment_at(log, number, &segment);
         number = segment.number + 1) {
        CLEANUP(path_free) char *path = path_numbered(log->log_dir, "", segment.number, ".log");
        DiskFile *file;
        Status status = disk_open(path, DISK_READ | DISK_WRITE, &file);
        if (status == ERR_NOT_FOUND)
            continue; /* given up meanwhile */
        if (status == OK) {
            status = disk_sync(file);
            disk_close(file);
        }
        if (status != OK)
            return status;
    }
    return OK;
}

/* --- on the log thread --- */

/* Without any free space nothing shows that the other program has stopped, until a checkpoint gets
 * a loan that stays. It ends early when that program gives space back. */
static void note_contention(Log *log, uint64_t capacity, uint64_t free_bytes) {
    const uint64_t before = log_capacity(log), now_ns = clock_mono_ns();
    if (free_bytes == 0 || (capacity < before && free_bytes < log_loan_bytes_min(log) / 2))
        log->contended_until_ns = now_ns + (uint64_t)CONTENDED_MS * NS_PER_MS;
    else if (capacity > before + log_usual_segment_bytes(log))
        log->contended_until_ns = 0;
    atomic_count_set(&log->is_contended, now_ns < log->contended_until_ns);
}

/* The sum does not change when a spare is made or removed. Meanwhile its bytes may count twice, as
 * a file and as free space, so a measurement can only show that another program has taken some. */
void log_measure_space(Log *log) {
    uint64_t free_bytes, total;
    if (log->segments.len == 0)
        return;
    uint64_t files =
        log->closed_bytes + log_head_segment(log)->bytes + atomic_count_get(&log->hold.bytes);
    files += log_spare_bytes(log);
    for (size_t i = 0; i < log->wipe.queue.len; i++)
        files += log->wipe.queue.at[i].bytes;
    files += log->helper_bytes;
    const Status status = disk_free_bytes(log->dir, &free_bytes, &total);
    if (log->helper_bytes && (status != OK || files + free_bytes >= log_capacity(log)))
        return;
    atomic_count_set(&log->file_bytes, files);
    if (status != OK)
        return;
    note_contention(log, files + free_bytes, free_bytes);
    atomic_count_set(&log->capacity, files + free_bytes);
}

typedef struct ShrinkMail {
    Mail mail; /* first */
    Log *log;
    uint64_t bytes;
} ShrinkMail;

static void on_shrink(Worker *here, Mail *mail) {
    (void)here;
    ShrinkMail *shrink = (ShrinkMail *)mail;
    Log *log = shrink->log;
    if (!log_is_failed(log) && log->segments.len && log_head_segment(log)->bytes > shrink->bytes) {
        log->shrink_bytes = shrink->bytes;
        log_remove_spares(log, LOG_SPARES_MAX_IDLE);
        log_ask_for_spare(log, 0);
    }
    mem_free(shrink);
}

static void on_trim(Worker *here, Mail *mail) {
    (void)here;
    ShrinkMail *trim = (ShrinkMail *)mail;
    if (!log_is_failed(trim->log))
        log_remove_spares(trim->log, LOG_SPARES_MAX_IDLE);
    mem_free(trim);
}

static void on_measure(Worker *here, Mail *mail) {
    (void)here;
    Log *log = ((ShrinkMail *)mail)->log;
    if (!log_is_failed(log))
        log_measure_space(log);
    log->space_checked_ns = 0;
    (void)atomic_count_sub(&log->measures_due, 1);
    mem_free(mail);
}

void log_measure_now(Log *log) {
    if (!log->is_threaded)
        return; /* it measures at each step */
    ShrinkMail *measure = mem_zalloc(sizeof *measure);
    (void)atomic_count_add(&log->measures_due, 1);
    measure->mail.arrive = on_measure;
    measure->log = log;
    mailbox_post(log->box, &measure->mail);
}

bool log_awaits_measure(const Log *log) {
    return atomic_count_get(&log->measures_due) != 0;
}

void log_trim_spares(Log *log) {
    ShrinkMail *trim = mem_zalloc(sizeof *trim);
    trim->mail.arrive = on_trim;
    trim->log = log;
    mailbox_post(log->box, &trim->mail);
}

void log_shrink(Log *log, uint64_t segment_bytes) {
    ShrinkMail *shrink = mem_zalloc(sizeof *shrink);
    shrink->mail.arrive = on_shrink;
    shrink->log = log;
    shrink->bytes = (segment_bytes + BLOCK_ALIGN - 1) & ~(uint64_t)(BLOCK_ALIGN - 1);
    mailbox_post(log->box, &shrink->mail);
}
