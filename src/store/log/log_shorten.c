#include "store/log/log_shorten.h"

#include "base/log.h"
#include "base/mem.h"
#include "store/format/block_find.h"
#include "store/format/path.h"
#include "store/log/log_private.h"

typedef struct ShortenMail {
    Mail mail; /* first */
    Log *log;
    LogPosition last;
} ShortenMail;

/* Also one that is only held for a backup counts. */
static bool may_have_file(const Log *log, uint64_t number) {
    CLEANUP(path_free) char *path = path_numbered(log->log_dir, "", number, ".log");
    return path_file_bytes(path, &(uint64_t){0}) != ERR_NOT_FOUND;
}

/* A successor that was sealed without a block leaves no gap in the block numbers. */
static Segment *find_shortenable(Log *log, uint64_t number) {
    if (log_is_failed(log) || log_keeps_all(log) || may_have_file(log, number + 1) ||
        number + 1 >= log_position_segment(log->super.floor) ||
        super_sealed_at(&log->super, number + 1) == 0)
        return NULL;
    for (size_t i = 0; i + 1 < log->segments.len; i++)
        if (log->segments.at[i].number == number)
            return &log->segments.at[i];
    return NULL;
}

/* The successor must not come back after a power cut, nor the end once its room is used. Other
 * threads learn the size first, so that they do not take the short file for damage. */
static Status truncate_at(Log *log, Segment *segment, DiskFile *file, uint64_t end) {
    Status status = disk_sync_dir(log->log_dir);
    if (status != OK)
        return status;
    atomic_count_set(atomic_count_table_find(log->sizes, segment->number - log->base), end);
    log->closed_bytes -= segment->bytes - end;
    segment->bytes = end;
    status = disk_cut(file, end);
    return status == OK ? disk_sync(file) : status;
}

static Status shorten(Log *log, Segment *segment, LogPosition last) {
    CLEANUP(path_free) char *path = path_numbered(log->log_dir, "", segment->number, ".log");
    DiskFile *file;
    Status status = disk_open(path, DISK_READ | DISK_WRITE, &file);
    if (status != OK)
        return status;
    const uint64_t end =
        block_find_end(file, segment->number, log->super.store_id, log_position_offset(last));
    status = end ? truncate_at(log, segment, file, end) : ERR_CORRUPT;
    disk_close(file);
    atomic_count_set(&log->bytes_used, log->closed_bytes + log->offset);
    log_measure_space(log);
    return status;
}

static void on_shorten(Worker *here, Mail *mail) {
    (void)here;
    ShortenMail *order = (ShortenMail *)mail;
    const uint64_t number = log_position_segment(order->last);
    Segment *segment = find_shortenable(order->log, number);
    const Status status = segment ? shorten(order->log, segment, order->last) : OK;

    if (status != OK)
        LOG_WARNING("log segment not shortened", "dir=%s segment=%llu why=%s", order->log->dir,
                    (unsigned long long)number, status_text(status));
    mem_free(order);
}

void log_shorten(Log *log, LogPosition last) {
    ShortenMail *order = mem_alloc(sizeof *order);
    *order = (ShortenMail){.mail.arrive = on_shorten, .log = log, .last = last};
    mailbox_post(log->box, &order->mail);
}
