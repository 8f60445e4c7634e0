/* The log's helper thread, and the jobs that the log thread gives it. */
#include "base/log.h"
#include "base/mem.h"
#include "io/disk_in_place.h"
#include "store/format/path.h"
#include "store/log/log_private.h"
#include "store/log/log_space.h"

typedef enum JobKind {
    JOB_MAKE,
    JOB_ZEROS,
    JOB_REMOVE,
    JOB_WIPE,
    JOB_SYNC,
    JOB_RESUME,
    JOB_STOP
} JobKind;

typedef struct HelperJob {
    Mail mail;
    Log *log;
    JobKind kind;
    char *path;       /* JOB_MAKE, JOB_ZEROS, JOB_REMOVE, JOB_WIPE */
    Segment spare;    /* JOB_MAKE, JOB_REMOVE, JOB_WIPE */
    DiskZeros zeros;  /* JOB_MAKE */
    ZerosPiece piece; /* JOB_ZEROS; its offset comes back as that of the next one */
    DiskFile *file;   /* JOB_SYNC */
    bool is_last_use; /* JOB_SYNC: close the file */
    uint64_t number;  /* JOB_SYNC: newest block that it makes durable */
    Status status;
} HelperJob;

/* Readers may have it open: only what is cut off comes back at once. Before, its name as a segment
 * must be gone for good: after a power cut it would stand there again, and hold nothing. An erasure
 * counts on the removal, so that is synced too. */
static Status remove_file(const Log *log, const char *path) {
    DiskFile *file;
    if (disk_sync_dir(log->log_dir) == OK && disk_open(path, DISK_WRITE, &file) == OK) {
        if (disk_cut(file, 0) != OK)
            LOG_DEBUG("segment not cut before it is removed", "path=%s", path);
        disk_close(file);
    }
    Status status = disk_remove(path);
    return status == OK || status == ERR_NOT_FOUND ? disk_sync_dir(log->log_dir) : status;
}

/* On btrfs a new file would count as free space for a while, and a removed one as used. That
 * matters when room is tight, or when the error has grown to a good part of it. */
static void refresh_free_bytes(Log *log, uint64_t made_bytes) {
    enum { ROOM_SHARE = 8 };
    log->unrefreshed_bytes += made_bytes;
    if (!log_is_tight(log) && log->unrefreshed_bytes < log_room(log) / ROOM_SHARE)
        return;
    disk_refresh_free_bytes(log->log_dir);
    log->unrefreshed_bytes = 0;
}

static void job_run(HelperJob *job) {
    switch (job->kind) {
    case JOB_MAKE:
        job->status = disk_create_zeroed(job->path, job->spare.bytes, job->zeros);
        /* What was begun only takes space. */
        if (job->status != OK && disk_remove(job->path) != OK)
            LOG_DEBUG("unfinished segment not removed", "path=%s", job->path);
        refresh_free_bytes(job->log, job->spare.bytes);
        break;
    case JOB_ZEROS:
        job->piece.offset = log_zeros_write_piece(job->log, job->path, job->piece);
        break;
    case JOB_REMOVE:
        job->status = remove_file(job->log, job->path);
        refresh_free_bytes(job->log, 0);
        break;
    case JOB_WIPE:
        job->status = log_wipe_file(job->log, job->path, job->spare.bytes);
        break;
    case JOB_SYNC:
        job->status = log_sync_file(job->log, job->file);
        if (job->is_last_use)
            disk_close(job->file);
        break;
    case JOB_RESUME:
        job->status = log_try_resume(job->log);
        break;
    case JOB_STOP:
        job->log->is_helper_stopping = true;
        break;
    }
}

/* On the log thread again. */
static void job_done(Worker *here, Mail *mail) {
    (void)here;
    HelperJob *job = (HelperJob *)mail;
    Log *log = job->log;
    log->jobs_out--;
    log->helper_bytes -= job->spare.bytes;
    if (job->kind == JOB_MAKE)
        log_on_spare_made(log, job->spare, job->status);
    if (job->kind == JOB_ZEROS)
        log_zeros_on_piece(log, job->piece.offset);
    if (job->kind == JOB_REMOVE || job->kind == JOB_WIPE)
        log->wipe.jobs_out--;
    if (job->kind == JOB_REMOVE && job->status != OK)
        log_on_spare_not_removed(log, job->spare, job->status);
    if (job->kind == JOB_WIPE)
        log_on_spare_wiped(log, job->spare, job->status);
    if (job->kind != JOB_SYNC && job->kind != JOB_ZEROS && !log_is_failed(log))
        log_measure_space(log);
    if (job->kind == JOB_RESUME)
        log_tried_resume(log, job->status);
    if (job->kind == JOB_SYNC) {
        if (!job->is_last_use)
            log->is_sync_running = false;
        if (job->status != OK)
            log_fail(log, log_failure_of(job->status, LOG_FAILURE_SYNC));
        else if (job->number > log->durable && !log_is_failed(log))
            log->durable = job->number;
    }
    mem_free(job->path);
    mem_free(job);
}

static void on_job(Worker *here, Mail *mail) {
    (void)here;
    HelperJob *job = (HelperJob *)mail;
    Log *log = job->log;
    /* With sync_interval the log's syncs would wait behind a paced job. */
    if (!log->options.sync_interval_ns && (job->kind == JOB_MAKE || job->kind == JOB_WIPE))
        bulk_job_begin(
            (BulkJob){log->share, BULK_WRITES,
                      job->kind == JOB_MAKE ? &log->zeros.is_hurried : &log->is_helper_awaited});
    job_run(job);
    bulk_job_end();
    job->mail.arrive = job_done;
    mailbox_post(log->box, &job->mail);
}

static void job_submit(Log *log, HelperJob *job) {
    job->log = log;
    log->jobs_out++;
    log->helper_bytes += job->spare.bytes;
    if (log->is_threaded) {
        job->mail.arrive = on_job;
        mailbox_post(log->helper_box, &job->mail);
        return;
    }
    job_run(job);
    job_done(NULL, &job->mail);
}

void log_helper_run(void *cookie) {
    Log *log = cookie;
    while (!log->is_helper_stopping) {
        mailbox_wait(log->helper_box, 0);
        for (Mail *mail = mailbox_take(log->helper_box), *next; mail; mail = next) {
            next = mail->next;
            mail->arrive(NULL, mail);
        }
    }
}

/* Nobody is there to do them any more. */
static void drop_jobs(Log *log) {
    for (Mail *mail = mailbox_take(log->helper_box), *next; mail; mail = next) {
        next = mail->next;
        HelperJob *job = (HelperJob *)mail;
        if (job->kind == JOB_SYNC && job->is_last_use)
            disk_close(job->file);
        log->jobs_out--;
        mem_free(job->path);
        mem_free(job);
    }
}

void log_hurry_helper(Log *log, bool is_hurried) {
    atomic_count_set(&log->is_helper_awaited, is_hurried);
    atomic_count_set(&log->zeros.is_hurried, is_hurried);
}

void log_helper_stop(Log *log) {
    log_hurry_helper(log, true);
    if (log->helper != NULL) {
        HelperJob *job = mem_zalloc(sizeof *job);
        job->kind = JOB_STOP;
        job->log = log;
        job->mail.arrive = on_job;
        log->jobs_out++;
        mailbox_post(log->helper_box, &job->mail);
        thread_join(log->helper);
        log->helper = NULL;
        log_take_mail(log);
        drop_jobs(log); /* what these answers asked for */
    }
    mailbox_close(log->helper_box);
    log->helper_box = NULL;
}

static void submit_sync(Log *log, DiskFile *file, bool is_last_use) {
    HelperJob *job = mem_zalloc(sizeof *job);
    job->kind = JOB_SYNC;
    job->file = file;
    job->is_last_use = is_last_use;
    job->number = log->number_next - 1;
    job_submit(log, job);
}

void log_submit_resume(Log *log) {
    HelperJob *job = mem_zalloc(sizeof *job);
    job->kind = JOB_RESUME;
    job_submit(log, job);
}

void log_begin_sync(Log *log) {
    log->sync_due_ns = 0;
    log->is_sync_running = true;
    submit_sync(log, log->file, false);
}

void log_retire_file(Log *log, DiskFile *file) {
    if (log->options.sync_interval_ns == 0 || log_is_failed(log)) {
        disk_close(file);
        return;
    }
    submit_sync(log, file, true);
}

void log_submit_make(Log *log, Segment spare, DiskZeros zeros) {
    HelperJob *job = mem_zalloc(sizeof *job);
    job->kind = JOB_MAKE;
    job->spare = spare;
    job->zeros = zeros;
    log_hurry_helper(log, false);
    job->path = path_numbered(log->log_dir, "spare.", spare.number, "");
    job_submit(log, job);
}

void log_submit_zeros(Log *log, ZerosPiece piece) {
    HelperJob *job = mem_zalloc(sizeof *job);
    job->kind = JOB_ZEROS;
    job->piece = piece;
    job->path = path_numbered(log->log_dir, "spare.", piece.spare, "");
    job_submit(log, job);
}

static void submit_clearing(Log *log, JobKind kind, Segment spare) {
    HelperJob *job = mem_zalloc(sizeof *job);
    job->kind = kind;
    job->spare = spare;
    job->path = path_numbered(log->log_dir, "spare.", spare.number, "");
    log->wipe.jobs_out++;
    job_submit(log, job);
}

void log_submit_remove(Log *log, Segment spare) {
    submit_clearing(log, JOB_REMOVE, spare);
}

void log_submit_wipe(Log *log, Segment spare) {
    log_hurry_helper(log, false);
    submit_clearing(log, JOB_WIPE, spare);
}
