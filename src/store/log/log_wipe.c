#include "store/log/log_wipe.h"

#include "base/log.h"
#include "store/log/log_private.h"

/* A commit may have to wait for one such write. */
enum { PIECE_BYTES = 256 * 1024 };

/* --- any thread --- */

void log_leave_segment(Log *log, uint64_t segment) {
    (void)atomic_count_raise(&log->wipe.left_segment, segment);
}

uint64_t log_wipe(Log *log) {
    uint64_t wipe = atomic_count_add(&log->wipe.asked, 1);
    log_wake(log);
    return wipe;
}

bool log_is_wiped(const Log *log, uint64_t wipe) {
    return atomic_count_observe(&log->wipe.done) >= wipe;
}

uint64_t log_unwiped_files(const Log *log) {
    return atomic_count_get(&log->wipe.stray_count);
}

uint64_t log_wiped_bytes(const Log *log) {
    return atomic_count_get(&log->wipe.bytes);
}

/* --- spares --- */

/* On the helper. Its name as a segment must be gone for good first, as when it is removed. */
Status log_wipe_file(Log *log, const char *path, uint64_t bytes) {
    DiskFile *file;
    Status status = disk_sync_dir(log->log_dir);
    if (status == OK)
        status = disk_open(path, DISK_WRITE | DISK_DIRECT, &file);
    if (status != OK)
        return status;
    char *zeros = io_memory_new(PIECE_BYTES);
    for (uint64_t at = 0; at < bytes && status == OK; at += PIECE_BYTES) {
        struct iovec part = {zeros, bytes - at < PIECE_BYTES ? bytes - at : PIECE_BYTES};
        status = disk_write(file, &part, 1, at);
    }
    io_memory_free(zeros, PIECE_BYTES);
    if (status == OK)
        status = disk_sync(file);
    disk_close(file);
    (void)atomic_count_add(&log->wipe.bytes, bytes);
    return status;
}

void log_on_spare_wiped(Log *log, Segment spare, Status status) {
    log->is_spare_coming = false;
    if (status == OK) {
        spare.is_dirty = false;
        log_keep_spare(log, spare);
    } else {
        LOG_WARNING("spare segment not overwritten: it is removed", "dir=%s why=%s", log->dir,
                    status_text(status));
        log_submit_remove(log, spare);
    }
    log_remove_spares(log, LOG_SPARES_MAX);
    if (log_spare_count(log) == 0 && log->wipe.queue.len == 0 && log->is_threaded &&
        !log_is_failed(log))
        log_ask_for_spare(log, 0);
}

void log_note_stray(Log *log, Segment spare) {
    if (spare.is_dirty)
        vec_push(&log->wipe.strays, spare);
}

void log_on_spare_not_removed(Log *log, Segment spare, Status status) {
    LOG_WARNING("spare segment not removed", "dir=%s spare=%llu why=%s", log->dir,
                (unsigned long long)spare.number, status_text(status));
    log_note_stray(log, spare);
}

static void queue_dirty_spares(Log *log) {
    log_hold_release_dirty(log);
    while (log->wipe.strays.len)
        vec_push(&log->wipe.queue, vec_pop(&log->wipe.strays));
    for (size_t i = log_spare_count(log); i-- > 0;)
        if (log_spare_at(log, i)->is_dirty) {
            const Segment spare = log_take_spare(log, log_spare_at(log, i));
            vec_push(&log->wipe.queue, spare);
        }
}

/* --- the head --- */

static uint64_t dirty_end(Log *log) {
    uint64_t bytes = log_head_segment(log)->bytes;
    return log->wipe.dirty_end < bytes ? log->wipe.dirty_end : bytes;
}

static uint64_t dirty_bytes(Log *log) {
    uint64_t end = log->file ? dirty_end(log) : 0;
    return end > log->offset ? end - log->offset : 0;
}

/* Wipes the last bytes of the dirty part. With sync_interval the next sync covers them. */
static Status wipe_in_head(Log *log, uint64_t bytes) {
    uint64_t from = dirty_end(log) - bytes;
    char *zeros = io_memory_new(bytes);
    struct iovec part = {zeros, bytes};
    Status status = log->options.sync_interval_ns ? disk_write(log->file, &part, 1, from)
                                                  : disk_write_durably(log->file, &part, 1, from);
    io_memory_free(zeros, bytes);
    if (status == OK)
        log->wipe.dirty_end = from;
    return status;
}

Status log_wipe_rest_of_head(Log *log) {
    uint64_t bytes = dirty_bytes(log);
    if (bytes <= LOG_BLOCK_BYTES_MAX)
        return bytes ? wipe_in_head(log, bytes) : OK;
    /* Commits would wait too long. The next pass takes the whole segment instead. */
    log_traces_note_leftovers(log, log_head_segment(log)->number);
    return OK;
}

bool log_cut_rest_of_head(Log *log) {
    bool is_dirty = dirty_bytes(log) != 0;
    log_cut_head(log, log->offset);
    if (dirty_bytes(log) == 0)
        return is_dirty;
    log_traces_note_leftovers(log, log_head_segment(log)->number);
    return false;
}

bool log_is_leaving_head(const Log *log) {
    return log->segments.len && log->offset &&
           log->segments.at[log->segments.len - 1].number <=
               atomic_count_get(&log->wipe.left_segment);
}

bool log_is_wiping_head(Log *log) {
    return log->wipe.taken != atomic_count_get(&log->wipe.done) && dirty_bytes(log) != 0;
}

static void wipe_piece_of_head(Log *log) {
    uint64_t bytes = dirty_bytes(log) < PIECE_BYTES ? dirty_bytes(log) : PIECE_BYTES;
    (void)atomic_count_add(&log->wipe.bytes, bytes);
    if (wipe_in_head(log, bytes) != OK)
        log_fail(log, LOG_FAILURE_WRITE);
}

/* --- steps --- */

static bool is_wipe_over(Log *log) {
    return log->wipe.queue.len == 0 && log->wipe.jobs_out == 0 && dirty_bytes(log) == 0;
}

void log_wipe_some(Log *log) {
    LogWipe *wipe = &log->wipe;
    if (log_is_failed(log) || log->is_stopping)
        return; /* the helper may have the spares */
    uint64_t asked = atomic_count_observe(&wipe->asked);
    if (asked != wipe->taken)
        queue_dirty_spares(log);
    wipe->taken = asked;
    while (wipe->queue.len && !log->is_spare_coming) {
        log->is_spare_coming = true;
        log_submit_wipe(log, vec_pop(&wipe->queue));
    }
    if (log_spare_count(log) == 0 && log_is_leaving_head(log) && !log_is_full(log))
        log_ask_for_spare(log, 0);
    if (log_is_wiping_head(log))
        wipe_piece_of_head(log);
    if (asked != atomic_count_get(&wipe->done) && is_wipe_over(log)) {
        atomic_count_set(&wipe->stray_count, wipe->strays.len + log_hold_count_due(log));
        atomic_count_publish(&wipe->done, asked);
    }
}
