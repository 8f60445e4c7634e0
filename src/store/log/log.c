#include "store/log/log.h"

#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/sort.h"
#include "io/clock.h"
#include "store/format/path.h"
#include "store/format/restore_mark.h"
#include "store/log/log_hold.h"
#include "store/log/log_private.h"
#include "store/log/log_space.h"

typedef struct WakeMail {
    Mail mail;
    Log *log;
} WakeMail;

static Status open_files(Log *log);

Status log_open_dir(const LogOptions *options, Log **out_log) {
    Log *log = mem_zalloc(sizeof *log);
    log->options = *options;
    log_hold_from(log, options->hold_from, options->hold_bytes_max);
    if (log->options.segment_bytes == 0)
        log->options.segment_bytes = LOG_SEGMENT_BYTES;
    ASSERT(log->options.segment_bytes % BLOCK_ALIGN == 0);
    ASSERT(log->options.segment_bytes <= UINT64_C(1) << LOG_POSITION_OFFSET_BITS);
    log->dir = mem_copy(options->dir, strlen(options->dir));
    log->options.dir = log->dir;
    log->log_dir = path_join(log->dir, "log");
    log->bad_dir = path_join(log->dir, "bad");
    log->share = disk_share_new();
    log->try_lock = try_lock_new();
    log_zeros_init(&log->zeros);
    log->live = atomic_count_table_new();
    log->dead = atomic_count_table_new();
    log->sizes = atomic_count_table_new();
    log->ranges = atomic_count_table_new();
    log->traces = log_traces_new();
    log->wipe.dirty_end = UINT64_MAX;            /* nobody knows what the head was before */
    atomic_count_set(&log->capacity, INT64_MAX); /* until it is measured */
    Status status = open_files(log);
    if (status != OK) {
        log_close(log);
        return status;
    }
    *out_log = log;
    return OK;
}

Status log_open(const LogOptions *options, LogVisitor *visit, void *cookie, LogReport *out_report,
                Log **out_log) {
    Log *log;
    Status status = log_open_dir(options, &log);
    if (status != OK)
        return status;
    LogReport report;
    status = log_recover(log, 0, visit, NULL, cookie, &report);
    if (status != OK) {
        log_report_done(&report);
        log_close(log);
        return status;
    }
    *out_report = report;
    *out_log = log;
    return OK;
}

void log_report_done(LogReport *report) {
    buf_done(&report->text);
}

static bool is_open(const Log *log) {
    return log->file != NULL && log->is_recovered && !log_is_failed(log);
}

/* SUPER is to say which block is certainly there: a start then takes neither damage to it for an
 * unfinished write, nor a log without it for a whole one. False: there is nothing new to say. */
static bool note_end(Log *log) {
    if (log->durable + 1 != log->number_next || log->super.durable == log->durable)
        return false;
    log->super.durable = log->durable;
    log->super.durable_end = log_position_of(log_head_segment(log)->number, log->offset);
    return true;
}

static void close_super(Log *log) {
    if (!is_open(log))
        return;
    if (log->options.sync_interval_ns && disk_sync(log->file) == OK)
        log->durable = log->number_next - 1;
    if (note_end(log) && (super_write(log->dir, &log->super, false) != OK ||
                          super_write(log->dir, &log->super, false) != OK))
        LOG_WARNING("store closed without its last position", "dir=%s", log->dir);
}

void log_close(Log *log) {
    if (log == NULL)
        return;
    ASSERT(!log->is_threaded);
    log_take_mail(log);
    log_drop_waits(log);
    close_super(log);
    if (log->file)
        disk_close(log->file);
    if (log->lock)
        disk_unlock(log->lock);
    if (log->box)
        mailbox_close(log->box);
    log_cipher_close(log);
    disk_share_unref(log->share);
    try_lock_free(log->try_lock);
    log_zeros_done(&log->zeros);
    vec_done(&log->segments);
    log_spares_done(log);
    vec_done(&log->hold.segments);
    vec_done(&log->wipe.queue);
    vec_done(&log->wipe.strays);
    log_traces_free(log->traces);
    atomic_count_table_free(log->live);
    atomic_count_table_free(log->dead);
    atomic_count_table_free(log->sizes);
    atomic_count_table_free(log->ranges);
    io_memory_free(log->block, log->block_cap);
    mem_free(log->bad_dir);
    mem_free(log->log_dir);
    mem_free(log->dir);
    mem_free(log);
}

Status log_start(Log *log) {
    Status status = mailbox_open(&log->helper_box);
    if (status != OK)
        return status;
    log_remove_spares(log, LOG_SPARES_MAX); /* only now does it know how many must stay */
    log_remove_old_segments(log);
    log->is_threaded = true;
    status = thread_start("log-helper", log_helper_run, log, &log->helper);
    if (status == OK)
        status = thread_start("log", log_run, log, &log->thread);
    if (status != OK) {
        log_helper_stop(log);
        log->is_threaded = false;
    }
    return status;
}

static void on_stop(Worker *here, Mail *mail) {
    (void)here;
    WakeMail *stop = (WakeMail *)mail;
    stop->log->is_stopping = true;
    mem_free(stop);
}

void log_stop(Log *log) {
    if (log->thread == NULL)
        return;
    WakeMail *stop = mem_zalloc(sizeof *stop);
    stop->mail.arrive = on_stop;
    stop->log = log;
    mailbox_post(log->box, &stop->mail);
    thread_join(log->thread);
    log->thread = NULL;
    log->is_threaded = false;
}

/* --- any thread --- */

static void on_batch(Worker *here, Mail *mail) {
    (void)here;
    Log *log = ((WriteBatch *)mail)->log;
    mail->next = NULL;
    if (log->pending_first == NULL)
        log->pending_first = mail;
    else
        log->pending_last->next = mail;
    log->pending_last = mail;
}

void log_submit(Log *log, WriteBatch *batch) {
    ASSERT(batch->len > 0 && batch->len % 8 == 0);
    batch->log = log;
    batch->mail.arrive = on_batch;
    log_count_submit(log);
    (void)atomic_count_add(&log->submitted_bytes, batch->len);
    mailbox_post(log->box, &batch->mail);
}

uint64_t log_submitted_bytes(const Log *log) {
    return atomic_count_get(&log->submitted_bytes);
}

DiskShare *log_disk_share(const Log *log) {
    return log->share;
}

bool log_is_full(const Log *log) {
    return atomic_count_get(&log->is_full) != 0;
}

bool log_is_failed(const Log *log) {
    return atomic_count_get(&log->is_failed) != 0;
}

bool log_has_failed_for_space(const Log *log) {
    return atomic_count_get(&log->is_failed) == LOG_FAILURE_SPACE;
}

const char *log_failure_text(const Log *log) {
    static const char *const texts[] = {
        [LOG_FAILURE_NONE] = "nothing",
        [LOG_FAILURE_SPACE] = "no space",
        [LOG_FAILURE_WRITE] = "write",
        [LOG_FAILURE_SYNC] = "sync",
        [LOG_FAILURE_COMMIT] = "commit",
        [LOG_FAILURE_SEGMENT] = "next segment",
        [LOG_FAILURE_TAIL] = "what was acknowledged is not on the disk",
    };
    return texts[atomic_count_get(&log->is_failed)];
}

const char *log_dir(const Log *log) {
    return log->dir;
}

LogPosition log_head(const Log *log) {
    return atomic_count_observe(&log->head);
}

uint64_t log_bytes_used(const Log *log) {
    return atomic_count_get(&log->bytes_used);
}

static void on_wake(Worker *here, Mail *mail) {
    (void)here;
    WakeMail *wake = (WakeMail *)mail;
    Log *log = wake->log;
    mem_free(wake);
    atomic_count_publish(&log->wakes, 0);
    log_recycle(log);
    log->space_checked_ns = 0; /* a checkpoint writes and removes files */
    if (!atomic_count_observe(&log->is_end_asked))
        return;
    atomic_count_set(&log->is_end_asked, false);
    if (is_open(log) && note_end(log) && super_write(log->dir, &log->super, false) != OK)
        LOG_WARNING("log position not saved", "dir=%s", log->dir);
}

void log_wake(Log *log) {
    if (atomic_count_get(&log->wakes) != 0 || atomic_count_add(&log->wakes, 1) != 1)
        return;
    WakeMail *wake = mem_zalloc(sizeof *wake);
    wake->mail.arrive = on_wake;
    wake->log = log;
    mailbox_post(log->box, &wake->mail);
}

void log_set_floor(Log *log, LogPosition floor) {
    if (atomic_count_raise(&log->floor, floor))
        log_wake(log);
}

void log_save_end(Log *log) {
    atomic_count_publish(&log->is_end_asked, true);
    log_wake(log);
}

void log_has_reached(Log *log, LogPosition position) {
    if (position > log->reached)
        log->reached = position;
}

void log_keep_all(Log *log) {
    (void)atomic_count_add(&log->keepers, 1);
}

void log_end_keeping(Log *log) {
    (void)atomic_count_sub(&log->keepers, 1);
}

bool log_keeps_all(const Log *log) {
    return atomic_count_observe(&log->keepers) > 0;
}

void log_add_live(Log *log, LogPosition place, uint64_t bytes) {
    AtomicCount *live = atomic_count_table_find(log->live, log_position_segment(place) - log->base);
    if (live != NULL)
        (void)atomic_count_add(live, bytes);
}

void log_drop_live(Log *log, LogPosition place, uint64_t bytes) {
    uint64_t segment = log_position_segment(place);
    AtomicCount *live = atomic_count_table_find(log->live, segment - log->base);
    if (live == NULL)
        return;
    if (atomic_count_sub(live, bytes) == 0 &&
        segment < log_position_segment(atomic_count_get(&log->floor)))
        log_wake(log);
}

const uint8_t *log_store_id(const Log *log) {
    return log->super.store_id;
}

bool log_is_complete(const Log *log) {
    for (size_t i = 0; i < log->segments.len; i++)
        if (log->segments.at[i].number != i + 1)
            return false;
    return log->segments.len != 0;
}

bool log_may_have_had_floor(const Log *log) {
    return log_floor(log) > 0 || log->super.hole_end > 0 || (log->is_super_lost && !log->is_new);
}

LogPosition log_floor(const Log *log) {
    return atomic_count_get(&log->floor);
}

uint64_t log_lost_end_bytes(const Log *log, uint64_t file_bytes, uint64_t offset) {
    uint64_t whole = log->options.segment_bytes;
    uint64_t end = file_bytes > whole ? file_bytes : whole;
    return end > offset ? end - offset : BLOCK_ALIGN;
}

uint64_t log_segment_bytes(const Log *log) {
    return log->options.segment_bytes;
}

uint64_t log_size_of(const Log *log, uint64_t segment) {
    const AtomicCount *size = atomic_count_table_find(log->sizes, segment - log->base);
    return size ? atomic_count_get(size) : 0;
}

uint64_t log_live_bytes(const Log *log, uint64_t segment) {
    const AtomicCount *live = atomic_count_table_find(log->live, segment - log->base);
    return live ? atomic_count_get(live) : 0;
}

uint64_t log_records(const Log *log) {
    return atomic_count_get(&log->records);
}

uint64_t log_bytes_after(const Log *log, LogPosition after) {
    LogPosition head = log_head(log);
    uint64_t bytes = 0;
    LogSegment segment;
    for (uint64_t n = log_position_segment(after);
         log_segment_at(log, n, &segment) && segment.number < log_position_segment(head);
         n = segment.number + 1)
        bytes += segment.bytes;
    bytes += log_position_offset(head);
    uint64_t skipped = log_position_segment(after) < log->base ? 0 : log_position_offset(after);
    return bytes > skipped ? bytes - skipped : 0;
}

/* --- files at start --- */

typedef struct Listing {
    Log *log;
    VEC(uint64_t) numbers;
    VEC(uint64_t) spares;
    VEC(char *) strangers;
} Listing;

static void on_name(void *cookie, const char *name, bool is_dir) {
    Listing *listing = cookie;
    uint64_t number;
    if (!is_dir && path_number_of(name, "", ".log", &number) && number > 0 &&
        number < UINT64_C(1) << (64 - LOG_POSITION_OFFSET_BITS))
        vec_push(&listing->numbers, number);
    else if (!is_dir && path_number_of(name, "spare.", "", &number))
        vec_push(&listing->spares, number);
    else
        vec_push(&listing->strangers, mem_copy(name, strlen(name)));
}

static void move_to_bad(Log *log, const char *name) {
    CLEANUP(path_free) char *from = path_join(log->log_dir, name);
    CLEANUP(path_free) char *to = path_join(log->bad_dir, name);
    if (disk_rename(from, to) == OK)
        LOG_WARNING("unknown file set aside", "from=%s to=%s", from, to);
}

static Status add_spare(Log *log, uint64_t number) {
    CLEANUP(path_free) char *path = path_numbered(log->log_dir, "spare.", number, "");
    uint64_t bytes;
    Status status = path_file_bytes(path, &bytes);
    if (status != OK)
        return status;
    if (number > log->spare_number_last)
        log->spare_number_last = number;
    Segment spare = {number, bytes & ~(uint64_t)(BLOCK_ALIGN - 1), .is_dirty = true};
    log_keep_spare(log, spare);
    return OK;
}

static Status add_files(Log *log, Listing *listing) {
    sort_vec(&listing->numbers, compare_u64);
    uint64_t floor_segment = log_position_segment(log->super.floor);
    log->base = listing->numbers.len ? listing->numbers.at[0] : floor_segment ? floor_segment : 1;
    for (size_t i = 0; i < listing->numbers.len; i++) {
        CLEANUP(path_free)
        char *path = path_numbered(log->log_dir, "", listing->numbers.at[i], ".log");
        uint64_t bytes;
        Status status = path_file_bytes(path, &bytes);
        if (status != OK)
            return status;
        log_add_segment(log, listing->numbers.at[i], bytes & ~(uint64_t)(BLOCK_ALIGN - 1));
    }
    for (size_t i = 0; i < listing->spares.len; i++) {
        Status status = add_spare(log, listing->spares.at[i]);
        if (status != OK)
            return status;
    }
    for (size_t i = 0; i < listing->strangers.len; i++)
        move_to_bad(log, listing->strangers.at[i]);
    return OK;
}

static Status list_files(Log *log) {
    Listing listing = {.log = log};
    Status status = disk_list(log->log_dir, on_name, &listing);
    if (status == OK)
        status = add_files(log, &listing);
    for (size_t i = 0; i < listing.strangers.len; i++)
        mem_free(listing.strangers.at[i]);
    vec_done(&listing.strangers);
    vec_done(&listing.numbers);
    vec_done(&listing.spares);
    return status;
}

static Status open_files(Log *log) {
    Status status = mailbox_open(&log->box);
    if (status != OK)
        return status;
    status = restore_mark_find(log->dir);
    if (status == OK) {
        LOG_ERR("store not opened: a restore did not finish; run it again", "dir=%s", log->dir);
        return ERR_CORRUPT;
    }
    if (status == ERR_NOT_FOUND)
        status = disk_make_dirs(log->dir);
    if (status != OK)
        return status;
    CLEANUP(path_free) char *lock = path_join(log->dir, "LOCK");
    status = disk_lock(lock, &log->lock);
    if (status != OK)
        return status;
    status = super_read(log->dir, &log->super, &log->is_super_half);
    if (status == ERR_NOT_FOUND || status == ERR_CORRUPT)
        log->is_super_lost = true;
    else if (status != OK)
        return status;
    status = log_cipher_open(log);
    log->options.cipher = (CipherOptions){0}; /* the keys are the caller's */
    if (status == OK)
        status = disk_make_dirs(log->log_dir);
    if (status == OK)
        status = disk_make_dirs(log->bad_dir);
    if (status == OK)
        status = list_files(log);
    if (status != OK)
        return status;
    log_prepare_overwrites(log);
    log->is_new = log->is_super_lost && log->segments.len == 0;
    atomic_count_set(&log->floor, log->super.floor);
    log_has_reached(log, log->super.floor);
    return OK;
}
