/* Segments of the log: rolling to the next one, and recycling. */
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "store/format/path.h"
#include "store/log/log_private.h"
#include "store/log/log_space.h"

/* A tight log gives back the unused end of a segment if that is larger than this share. Else
 * cleaning would gain nothing from segments of large messages. */
enum { UNUSED_END_SHARE = 64 };

/* --- segments --- */

static void count_in_range(Log *log, uint64_t number, int change) {
    uint64_t index = number - log->base;
    if (atomic_count_table_find(log->sizes, index) != NULL)
        (void)atomic_count_add(atomic_count_table_make(log->ranges, index / LOG_RANGE_SEGMENTS),
                               (uint64_t)change);
}

void log_add_segment(Log *log, uint64_t number, uint64_t bytes) {
    Segment segment = {number, bytes};
    vec_push(&log->segments, segment);
    AtomicCount *size = atomic_count_table_make(log->sizes, number - log->base);
    (void)atomic_count_table_make(log->live, number - log->base);
    (void)atomic_count_table_make(log->dead, number - log->base);
    count_in_range(log, number, 1);
    uint64_t sealed_at = super_sealed_at(&log->super, number);
    if (size != NULL)
        atomic_count_set(size, bytes < sealed_at ? bytes : sealed_at);
    if (sealed_at != UINT64_MAX)
        log_traces_note_leftovers(log, number);
}

static Status open_segment(const Log *log, uint64_t number, DiskFile **out_file) {
    CLEANUP(path_free) char *path = path_numbered(log->log_dir, "", number, ".log");
    int direct = log->options.sync_interval_ns ? 0 : DISK_DIRECT;
    return disk_open(path, DISK_READ | DISK_WRITE | direct, out_file);
}

Status log_open_head(Log *log, DiskFile **out_file) {
    return open_segment(log, log_head_segment(log)->number, out_file);
}

void log_sync_cut(const Log *log, DiskFile *file) {
    if (log_is_tight(log) && disk_sync(file) != OK)
        LOG_DEBUG("size of a log file not synced", "dir=%s", log->dir);
}

void log_cut_head(Log *log, uint64_t bytes) {
    Segment *head = log_head_segment(log);
    if (bytes >= head->bytes || disk_cut(log->file, bytes) != OK)
        return;
    head->bytes = bytes;
    atomic_count_set(atomic_count_table_find(log->sizes, head->number - log->base), bytes);
    if (log->options.sync_interval_ns == 0)
        log_sync_cut(log, log->file);
}

/* A number is never used twice for blocks: what a segment of that number held before would count.
 */
static uint64_t next_number(const Log *log) {
    uint64_t number =
        log->segments.len ? log->segments.at[log->segments.len - 1].number + 1 : log->base;
    if (log_position_of(number, 0) < log->reached) /* the last segments were lost */
        number = log_position_segment(log->reached - 1) + 1;
    if (number <= super_sealed_last(&log->super))
        number = super_sealed_last(&log->super) + 1;
    return number;
}

/* With sync_interval a sync follows anyway, and no other may take the report of a failure. */
static void cut_head_for_good(Log *log) {
    if (log_cut_rest_of_head(log) && log->options.sync_interval_ns == 0 &&
        disk_sync(log->file) != OK)
        log_traces_note_leftovers(log, log_head_segment(log)->number);
}

static bool wastes_end_of_head(Log *log) {
    const uint64_t bytes = log->segments.len ? log_head_segment(log)->bytes : 0;
    return log->offset && log->offset < bytes - bytes / UNUSED_END_SHARE && log_is_tight(log);
}

/* Its old blocks carry their old number, so nothing has to be cleared. When this fails, a file of
 * the new name may be there: it holds no block, and log_undo_roll removes it. */
static Status roll(Log *log, const Segment *next) {
    bool is_leaving = log_is_leaving_head(log);
    bool is_cut = log->shrink_bytes || is_leaving || wastes_end_of_head(log);
    Status status = is_cut ? OK : log_wipe_rest_of_head(log);
    if (status != OK)
        return status;
    const Segment spare = log_take_spare(log, next);
    uint64_t number = next_number(log);
    CLEANUP(path_free) char *from = path_numbered(log->log_dir, "spare.", spare.number, "");
    CLEANUP(path_free) char *to = path_numbered(log->log_dir, "", number, ".log");
    DiskFile *file;
    status = disk_rename(from, to);
    if (status != OK)
        log_note_stray(log, spare);
    if (status == OK)
        status = disk_sync_dir(log->log_dir);
    if (status == OK)
        status = open_segment(log, number, &file);
    if (status != OK)
        return status;
    /* A commit syncs only its own bytes, and the helper has not synced its pieces of zeros. */
    status = log->options.sync_interval_ns ? OK : disk_sync(file);
    if (status == OK)
        status = log_cipher_begin_segment(log, number);
    if (status != OK) {
        disk_close(file);
        return status;
    }

    /* Before the new head is told: a thread that reads the size after it reads no further. */
    if (log->file && is_cut)
        cut_head_for_good(log);
    if (log->segments.len)
        log->closed_bytes += log_head_segment(log)->bytes;
    if (log->file)
        log_retire_file(log, log->file);
    log->file = file;
    log_add_segment(log, number, spare.bytes);
    log->offset = 0;
    log_zeros_on_head(log);
    log->shrink_bytes = 0;
    log->wipe.is_head_early = is_leaving;
    log->wipe.dirty_end = spare.is_dirty ? spare.bytes : 0;
    return OK;
}

Status log_undo_roll(Log *log) {
    CLEANUP(path_free) char *path = path_numbered(log->log_dir, "", next_number(log), ".log");
    Status status = disk_remove(path);
    return status == ERR_NOT_FOUND ? OK : status;
}

/* The next segment is there, and is smaller if that was asked for. One without blocks is not left:
 * a start would miss them. */
static bool is_early_roll_due(const Log *log, uint64_t need) {
    if (log_is_leaving_head(log))
        return log_find_spare(log, need) != NULL;
    const Segment *spare = log->shrink_bytes && log->offset ? log_find_spare(log, need) : NULL;
    return spare && spare->bytes <= log->shrink_bytes;
}

Status log_make_room(Log *log, uint64_t need) {
    if (log->segments.len && log->offset + need <= log_head_segment(log)->bytes &&
        log_cipher_may_write(log) && !is_early_roll_due(log, need))
        return OK;
    if (need > log->options.segment_bytes)
        return ERR_FULL;
    const Segment *spare = log_get_spare(log, need);
    if (!spare) {
        atomic_count_set(&log->is_full, true);
        return ERR_FULL;
    }
    Status status = roll(log, spare);
    if (status != OK) {
        log_fail(log, LOG_FAILURE_SEGMENT);
        return ERR_IO;
    }
    log_recycle(log);
    log->space_checked_ns = 0; /* fast writers would use up all spares before the next check */
    if (log_spare_count(log) == 0 && log->is_threaded)
        log_ask_for_spare(log, 0);
    return OK;
}

Status log_retire_empty(Log *log, size_t keep) {
    while (log->segments.len > keep) {
        Segment segment = vec_pop(&log->segments);
        Segment spare = {++log->spare_number_last, segment.bytes, .is_dirty = true};
        CLEANUP(path_free) char *from = path_numbered(log->log_dir, "", segment.number, ".log");
        CLEANUP(path_free) char *to = path_numbered(log->log_dir, "spare.", spare.number, "");
        Status status = disk_rename(from, to);
        if (status != OK)
            return status;
        atomic_count_set(atomic_count_table_find(log->sizes, segment.number - log->base), 0);
        count_in_range(log, segment.number, -1);
        log_keep_spare(log, spare);
    }
    return OK;
}

uint64_t log_number_after(const Log *log, const Segment *segment) {
    const Segment *end = log->segments.at + log->segments.len;
    uint64_t number = 0;
    char *page = mem_alloc(BLOCK_ALIGN);
    for (const Segment *next = segment + 1; next < end && number == 0; next++) {
        CLEANUP(path_free) char *path = path_numbered(log->log_dir, "", next->number, ".log");
        DiskFile *file;
        BlockHead head;
        if (disk_open(path, DISK_READ, &file) != OK)
            continue;
        if (disk_read(file, page, BLOCK_ALIGN, 0) == OK && block_head_parse(page, &head) &&
            head.segment == next->number && head.offset == 0 &&
            memcmp(head.store_id, log->super.store_id, STORE_ID_BYTES) == 0)
            number = head.number;
        disk_close(file);
    }
    mem_free(page);
    return number;
}

/* --- recycling --- */

static bool is_recyclable(const Log *log, size_t i, LogPosition floor) {
    const Segment *segment = &log->segments.at[i];
    if (i + 1 == log->segments.len || segment->number >= log_position_segment(floor))
        return false;
    const AtomicCount *live = atomic_count_table_find(log->live, segment->number - log->base);
    return live != NULL && atomic_count_observe(live) == 0;
}

/* The floor goes to disk first: recovery must know which segments may be missing. */
static bool save_floor(Log *log, LogPosition floor) {
    if (log->floor_saved == floor)
        return true;
    log->super.floor = floor;
    /* Both copies: with the newer one damaged, what was recycled must still not look like a loss.
     */
    if (super_write(log->dir, &log->super, false) == OK &&
        super_write(log->dir, &log->super, false) == OK) {
        log->floor_saved = floor;
        return true;
    }
    LOG_WARNING("log position not saved", "dir=%s", log->dir);
    return false;
}

static bool exists(const char *path) {
    DiskFile *file;
    if (disk_open(path, DISK_READ, &file) != OK)
        return false;
    disk_close(file);
    return true;
}

/* Its file is gone, is held, or has another name. */
static DeadSegment forget_segment(Log *log, size_t i) {
    Segment segment = log->segments.at[i];
    vec_remove_ordered(&log->segments, i);
    SegmentRemains remains = log_traces_give_up(log, segment.number);
    atomic_count_set(atomic_count_table_find(log->sizes, segment.number - log->base), 0);
    atomic_count_set(atomic_count_table_find(log->dead, segment.number - log->base), 0);
    count_in_range(log, segment.number, -1);
    log->closed_bytes -= segment.bytes;
    /* An earlier life may have given it up already, and held it or lost the rename in a power cut.
     */
    if (remains == REMAINS_NONE && segment.number < log_position_segment(log->life_from))
        remains = REMAINS_DIRTY;
    return (DeadSegment){segment.number, segment.bytes, remains};
}

bool log_rename_to_spare(Log *log, uint64_t segment) {
    CLEANUP(path_free) char *from = path_numbered(log->log_dir, "", segment, ".log");
    CLEANUP(path_free)
    char *to = path_numbered(log->log_dir, "spare.", ++log->spare_number_last, "");
    return disk_rename(from, to) == OK || exists(to); /* a rename that fails may have happened */
}

void log_add_spare(Log *log, DeadSegment dead) {
    const Segment spare = {log->spare_number_last, dead.bytes, dead.remains != REMAINS_NONE};
    (void)atomic_count_raise(&log->hold.last_recycled, dead.number);
    if (!log_may_reuse_spare(log, spare))
        log_submit_remove(log, spare);
    else if (dead.remains == REMAINS_DUE)
        vec_push(&log->wipe.queue, spare);
    else
        log_keep_spare(log, spare);
}

static bool recycle_one(Log *log, size_t i) {
    if (!log_rename_to_spare(log, log->segments.at[i].number))
        return false;
    log_add_spare(log, forget_segment(log, i));
    return true;
}

static bool remove_one(Log *log, size_t i) {
    CLEANUP(path_free)
    char *path = path_numbered(log->log_dir, "", log->segments.at[i].number, ".log");
    if (disk_remove(path) != OK && exists(path))
        return false;
    (void)forget_segment(log, i);
    return true;
}

/* False: there is none to give up. */
static bool give_up_dead_segments(Log *log, bool (*give_up)(Log *log, size_t i)) {
    if (!log->is_recovered || log_keeps_all(log) || log_is_failed(log))
        return false;
    LogPosition floor = atomic_count_get(&log->floor); /* once: it may rise while it is saved */
    bool is_any = false;
    for (size_t i = 0; i < log->segments.len && !is_any; i++)
        is_any = is_recyclable(log, i, floor);
    if (!is_any || !save_floor(log, floor))
        return false;
    for (size_t i = 0; i < log->segments.len;) {
        const bool is_dead = is_recyclable(log, i, floor);
        if (is_dead && log_hold_wants(log, log->segments.at[i].number))
            log_hold_add(log, forget_segment(log, i));
        else if (!is_dead || !give_up(log, i))
            i++;
    }
    atomic_count_set(&log->bytes_used, log->closed_bytes + log->offset);
    return true;
}

void log_recycle(Log *log) {
    if (give_up_dead_segments(log, recycle_one))
        log_remove_spares(log, log_spares_max(log));
    log_hold_review(log);
}

void log_remove_old_segments(Log *log) {
    if (log_spare_count(log) || log_has_pending_erasures(log))
        return;
    if (give_up_dead_segments(log, remove_one) && disk_sync_dir(log->log_dir) != OK)
        LOG_WARNING("removal of old segments not synced", "dir=%s", log->dir);
}
