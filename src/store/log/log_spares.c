/* The list of a log's spare segments: finding one for a block, and making, cutting and removing
 * them as spare_plan.h says. */
#include "base/arith.h"
#include "base/log.h"
#include "io/clock.h"
#include "store/format/path.h"
#include "store/log/log_private.h"
#include "store/log/log_space.h"
#include "store/log/spare_plan.h"

/* --- the list --- */

static void count_bytes(Log *log) {
    uint64_t bytes = 0;
    for (size_t i = 0; i < log->spares.len; i++)
        bytes += log->spares.at[i].bytes;
    atomic_count_set(&log->spare_bytes, bytes);
}

size_t log_spare_count(const Log *log) {
    return log->spares.len;
}

const Segment *log_spare_at(const Log *log, size_t index) {
    ASSERT(index < log->spares.len);
    return &log->spares.at[index];
}

static size_t index_of(const Log *log, const Segment *spare) {
    const size_t index = (size_t)(spare - log->spares.at);
    ASSERT(index < log->spares.len);
    return index;
}

void log_keep_spare(Log *log, Segment spare) {
    vec_push(&log->spares, spare);
    count_bytes(log);
}

Segment log_take_spare(Log *log, const Segment *spare) {
    const size_t index = index_of(log, spare);
    const Segment taken = *spare;
    log_zeros_leave_spare(log, spare->number);
    vec_remove_unordered(&log->spares, index);
    count_bytes(log);
    return taken;
}

void log_spares_done(Log *log) {
    vec_done(&log->spares);
}

const Segment *log_find_spare(const Log *log, uint64_t bytes) {
    const size_t i = spare_smallest(log->spares.at, log->spares.len, bytes);
    return i < log->spares.len ? &log->spares.at[i] : NULL;
}

/* Size of the segment after the head. */
static uint64_t log_next_bytes(const Log *log) {
    uint64_t max = log_usual_segment_bytes(log);
    if (log->shrink_bytes)
        return log->shrink_bytes < max ? log->shrink_bytes : max;
    uint64_t last = log->segments.len ? log->segments.at[log->segments.len - 1].bytes : 0;
    uint64_t next = log->wipe.is_head_early ? last : last * 4;
    if (next < LOG_SEGMENT_BYTES_FIRST) /* the last one may have been cut at a start */
        next = LOG_SEGMENT_BYTES_FIRST;
    return next < max ? next : max;
}

/* As last measured. */
static uint64_t free_space(const Log *log) {
    return minus_or_zero(log_capacity(log), log_file_bytes(log));
}

/* They ask for nothing yet. */
static SpareFacts facts_of(const Log *log) {
    return (SpareFacts){.spares = log->spares.at,
                        .count = log->spares.len,
                        .next_bytes = log_next_bytes(log),
                        .usual_bytes = log_usual_segment_bytes(log),
                        .bytes_min = atomic_count_get(&log->spare_bytes_min),
                        .awaited_bytes = log->awaited_spare_bytes,
                        .is_shrinking = log->shrink_bytes != 0};
}

/* --- cutting and removing --- */

void log_cut_spare(Log *log, const Segment *spare, uint64_t bytes) {
    CLEANUP(path_free) char *path = path_numbered(log->log_dir, "spare.", spare->number, "");
    DiskFile *file;
    log_zeros_leave_spare(log, spare->number);
    /* A segment that a power cut renames back must be whole. */
    if (disk_sync_dir(log->log_dir) != OK || disk_open(path, DISK_WRITE, &file) != OK)
        return;
    if (disk_cut(file, bytes) == OK)
        log->spares.at[index_of(log, spare)].bytes = bytes;
    log_sync_cut(log, file);
    disk_close(file);
    count_bytes(log);
}

void log_remove_spares(Log *log, size_t max) {
    for (bool goes_on = true; goes_on;) {
        SpareFacts facts = facts_of(log);
        facts.count_max = max;
        const SpareStep step = spare_plan(&facts);
        if (step.action == SPARE_REMOVE) {
            log_submit_remove(log, log_take_spare(log, &log->spares.at[step.index]));
        } else if (step.action == SPARE_CUT) {
            log_cut_spare(log, &log->spares.at[step.index], step.bytes);
            goes_on = log->spares.at[step.index].bytes == step.bytes;
        } else {
            goes_on = false;
        }
    }
}

/* --- making --- */

static bool may_try_to_make(const Log *log) {
    return !log->is_threaded || log->spare_failed_ns == 0 ||
           clock_mono_ns() - log->spare_failed_ns > (uint64_t)LOG_SPACE_CHECK_MS * NS_PER_MS;
}

/* On a volume that is nearly full, a segment leaves half of the space to index files. 0: not even
 * need fits. */
static uint64_t bytes_that_fit(const Log *log, uint64_t want, uint64_t need) {
    uint64_t free_bytes, total;
    if (disk_free_bytes(log->dir, &free_bytes, &total) != OK)
        return want;
    const uint64_t usable = minus_or_zero(free_bytes, atomic_count_get(&log->free_min));
    const uint64_t half = usable / 2 & ~(uint64_t)(BLOCK_ALIGN - 1);
    if (want > half)
        want = half > need ? half : need;
    return want <= usable ? want : 0;
}

uint64_t log_next_spare_bytes(const Log *log, uint64_t bytes_min) {
    uint64_t want = log_next_bytes(log);
    if (want < bytes_min)
        want = log_usual_segment_bytes(log);
    while (want < bytes_min)
        want *= 2;
    if (want > log->options.segment_bytes)
        want = log->options.segment_bytes;
    return bytes_that_fit(log, want, bytes_min);
}

/* The space for a spare is in files that the helper has yet to remove or to hand back. */
static bool awaits_helper_for_space(const Log *log, uint64_t bytes_min) {
    return log->wipe.jobs_out && log_next_spare_bytes(log, bytes_min) == 0;
}

void log_ask_for_spare(Log *log, uint64_t bytes_min) {
    if (log->is_spare_coming || awaits_helper_for_space(log, bytes_min))
        return;
    uint64_t want = log_next_spare_bytes(log, bytes_min);
    if (want == 0) {
        log->spare_failed_ns = clock_mono_ns();
        atomic_count_set(&log->is_full, true);
        return;
    }
    log->is_spare_coming = true;
    Segment spare = {++log->spare_number_last, want, .is_new = true};
    log_submit_make(log, spare, log_zeros_for_spare(log));
}

void log_on_spare_made(Log *log, Segment spare, Status status) {
    log->is_spare_coming = false;
    if (status == OK) {
        log->spare_failed_ns = log->space_checked_ns = 0;
        log_keep_spare(log, spare);
        return;
    }
    LOG_WARNING("no next log segment", "dir=%s bytes=%llu why=%s", log->dir,
                (unsigned long long)spare.bytes, status_text(status));
    log->spare_failed_ns = clock_mono_ns();
    atomic_count_set(&log->is_full, true);
}

static bool wants_spare(const Log *log, bool was_full) {
    SpareFacts facts = facts_of(log);
    facts.is_full = was_full;
    if (log->is_threaded && !log->is_stopping && log->wipe.queue.len == 0)
        facts.free_bytes = minus_or_zero(free_space(log), atomic_count_get(&log->free_for_spares));
    return spare_plan(&facts).action == SPARE_MAKE;
}

void log_check_space(Log *log) {
    uint64_t now = clock_mono_ns();
    if (log_is_failed(log))
        return; /* the helper may have the spares */
    if (log->is_threaded && now - log->space_checked_ns < (uint64_t)LOG_SPACE_CHECK_MS * NS_PER_MS)
        return;
    log->space_checked_ns = now;
    const bool was_full = log_is_full(log);
    if (was_full)
        log_recycle(log);
    else
        log_hold_review(log);
    log_measure_space(log);
    const uint64_t free_bytes = free_space(log);
    if (free_bytes < atomic_count_get(&log->free_for_spares) && log->spares.len > 1)
        log_remove_spares(log, log->spares.len / 2);
    if (wants_spare(log, was_full) && may_try_to_make(log))
        log_ask_for_spare(log, 0);
    atomic_count_set(&log->is_full, free_bytes < atomic_count_get(&log->free_min) ||
                                        (was_full && log->spares.len == 0));
}

/* --- for a block --- */

static void wait_for_helper(Log *log) {
    log_hurry_helper(log, log->segments.len > 0);
    mailbox_wait(log->box, 0);
    log_take_mail(log);
}

/* Waits only when the helper is late or was never asked for one so large. */
static void wait_for_spare(Log *log, uint64_t need) {
    log->awaited_spare_bytes = need;
    log_recycle(log);
    for (int tries = 0; tries < 2 && !log_find_spare(log, need); tries++) {
        while (!log_find_spare(log, need) && awaits_helper_for_space(log, need))
            wait_for_helper(log);
        if (log_find_spare(log, need))
            break;
        if (!log->is_spare_coming && may_try_to_make(log)) {
            log_free_space_for_block(log, need);
            log_ask_for_spare(log, need);
        }
        while (log->is_spare_coming)
            wait_for_helper(log);
    }
    log->awaited_spare_bytes = 0;
}

/* A spare may be older than the limits. And segments grow only when they are full, or each erasure
 * would make a larger one. */
static void cut_to_size(Log *log, const Segment *spare, uint64_t need) {
    uint64_t bytes = atomic_count_get(&log->segment_max);
    if (log_is_leaving_head(log)) {
        const uint64_t head = log_head_segment(log)->bytes;
        bytes =
            least_nonzero(bytes, head > LOG_SEGMENT_BYTES_FIRST ? head : LOG_SEGMENT_BYTES_FIRST);
    }
    /* Another program may take what is cut off. A little free space does not rule that out: it may
     * be what the last segment has just given back. */
    if (bytes && (log_is_full(log) || free_space(log) < atomic_count_get(&log->free_for_spares))) {
        const SpareFacts facts = facts_of(log);
        bytes += spare_needed_bytes(&facts, index_of(log, spare), BLOCK_ALIGN);
    }
    if (need <= bytes && bytes < spare->bytes)
        log_cut_spare(log, spare, bytes);
}

const Segment *log_get_spare(Log *log, uint64_t need) {
    log_measure_space(log); /* before a cut hides that another program has taken the free space */
    if (!log_find_spare(log, need))
        wait_for_spare(log, need);
    const Segment *spare = log_find_spare(log, need);
    if (spare)
        cut_to_size(log, spare, need);
    return spare;
}
