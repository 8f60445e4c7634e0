#include "store/log/log_continue.h"

#include <string.h>

#include "base/hash.h"
#include "base/rand.h"
#include "io/clock.h"
#include "store/log/log_private.h"

static void make_store_id(Log *log) {
    static const uint8_t nobody[STORE_ID_BYTES];
    if (memcmp(log->super.store_id, nobody, STORE_ID_BYTES) != 0)
        return;
    DiskFile *file;
    if (disk_open("/dev/urandom", DISK_READ, &file) == OK) {
        Status status = disk_read(file, log->super.store_id, STORE_ID_BYTES, 0);
        disk_close(file);
        if (status == OK)
            return;
    }
    Rand rand;
    rand_init(&rand, (uint64_t)clock_wall_ns() ^ hash_u64(clock_mono_ns()));
    for (size_t i = 0; i < STORE_ID_BYTES; i += 8) {
        uint64_t random = rand_u64(&rand);
        memcpy(log->super.store_id + i, &random, sizeof random);
    }
}

/* Raises the epoch before any write, so that no block of an earlier run can pass for the
 * continuation of the log. */
static Status begin_epoch(Log *log, const LogEnd *end) {
    make_store_id(log);
    log->super.epoch = end->epoch_max + 1;
    if (log->is_super_lost && log->segments.len)
        log->super.hole_end = log_head_segment(log)->number;
    /* A seal that recovery read may be in one copy of SUPER only, or only in the page cache. */
    bool is_first = log->is_super_lost || log->is_super_half || log->super.seal_count > 0 ||
                    log->cipher.is_key_changed;
    Status status = super_write(log->dir, &log->super, is_first);
    if (status == OK)
        status = log_cipher_save_key(log);
    /* The directory entries that recovery found may be only in the page cache, too. */
    return status == OK ? disk_sync_dir(log->dir) : status;
}

Status log_continue(Log *log, const LogEnd *end) {
    Status status = begin_epoch(log, end);
    if (status != OK)
        return status;
    uint64_t last = end->has_last ? end->last.number : 0;
    log->number_next = (last > end->durable ? last : end->durable) + 1;
    log->previous = end->has_last ? end->last.head_checksum : 0;
    log->durable = log->number_next - 1;
    atomic_count_set(&log->last_block, log->durable);

    /* With damage at the end nothing is overwritten: the next block goes to a new segment. */
    size_t keep = end->is_rotten ? log->segments.len : 0;
    for (size_t i = 0; i < log->segments.len; i++)
        if ((end->has_last && log->segments.at[i].number <= end->last.segment) ||
            log->segments.at[i].number <= super_sealed_last(&log->super))
            keep = i + 1;
    status = log_retire_empty(log, keep);
    if (status != OK)
        return status;
    log->closed_bytes = 0;
    for (size_t i = 0; i + 1 < log->segments.len; i++)
        log->closed_bytes += log->segments.at[i].bytes;
    if (log->segments.len == 0) {
        status = log_make_room(log, BLOCK_ALIGN);
    } else {
        const Segment *head = log_head_segment(log);
        bool is_over = end->is_rotten || end->last_end < log->reached ||
                       super_sealed_at(&log->super, head->number) != UINT64_MAX;
        status = log_open_head(log, &log->file);
        log->offset = is_over ? head->bytes : log_position_offset(end->last_end);
        /* An encrypted log continues in a new segment too, so that it uses no key stream offset
         * twice. */
        if (status == OK && !is_over && log->cipher.cipher) {
            (void)log_cut_rest_of_head(log);
            log->offset = head->bytes;
        }
        /* Recovery may have read from the page cache: the server must not serve what it can still
         * lose. */
        if (status == OK)
            status = disk_sync(log->file);
    }
    if (status != OK)
        return status;
    log_zeros_on_head(log);
    log->life_from = log_position_of(log_head_segment(log)->number, log->offset);
    log->life_number = log->number_next;
    log_measure_space(log);
    atomic_count_set(&log->bytes_used, log->closed_bytes + log->offset);
    atomic_count_publish(&log->head, log_position_of(log_head_segment(log)->number, log->offset));
    return OK;
}
