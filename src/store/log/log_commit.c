/* The log thread: packs waiting batches into a block, writes and syncs it, hands them back. With
 * sync_interval a worker does the same for its own batch, when it need not wait for anything. */
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "io/clock.h"
#include "store/log/log_private.h"
#include "store/log/log_space.h"

/* Batches taken for one block. */
typedef struct Commit {
    Mail *first, *last;
    uint64_t body_len;
    uint32_t record_count;
    uint64_t zeros; /* written behind the block */
} Commit;

static void log_commit_block(Log *log);

void log_take_mail(Log *log) {
    if (log->box == NULL)
        return;
    for (Mail *mail = mailbox_take(log->box), *next; mail; mail = next) {
        next = mail->next;
        mail->arrive(NULL, mail);
    }
}

void log_commit_now(Log *log) {
    ASSERT(!log->is_threaded);
    log_take_mail(log);
    log_cipher_consider(log);
    log_consider_resume(log);
    log_wipe_some(log);
    while (log->pending_first)
        log_commit_block(log);
    if (log->sync_due_ns && !log_is_failed(log) && clock_mono_ns() >= log->sync_due_ns)
        log_begin_sync(log);
    log_check_space(log);
}

static uint64_t wait_until(Log *log) {
    uint64_t until = 0;
    if (log_is_failed(log))
        return log->is_resuming ? 0 : log->resume_at_ns;
    if (log_is_wiping_head(log))
        return clock_mono_ns();
    if (log_is_tight(log) || log_is_contended(log))
        until = clock_mono_ns() + (uint64_t)LOG_SPACE_CHECK_MS * NS_PER_MS;
    if (log->sync_due_ns && !log->is_sync_running && (until == 0 || log->sync_due_ns < until))
        until = log->sync_due_ns;
    return until;
}

static void finish(Log *log) {
    if (log->options.sync_interval_ns && log->file && !log_is_failed(log)) {
        if (disk_sync(log->file) != OK)
            log_fail(log, LOG_FAILURE_SYNC);
    }
    log_helper_stop(log);
    if (!log_is_failed(log))
        log->durable = log->number_next - 1;
}

/* Everything there is to do; returns until when to sleep then. */
static uint64_t run_once(Log *log) {
    log_take_mail(log);
    log_cipher_consider(log);
    log_consider_resume(log);
    while (log->pending_first) {
        log_commit_block(log);
        log_check_space(log);
        log_take_mail(log);
        if (log->pending_first)
            log_wipe_some(log);
    }
    log_check_space(log);
    if (log->sync_due_ns && !log->is_sync_running && !log_is_failed(log) &&
        clock_mono_ns() >= log->sync_due_ns)
        log_begin_sync(log);
    log_wipe_some(log);
    return wait_until(log);
}

void log_run(void *cookie) {
    Log *log = cookie;
    try_lock_take(log->try_lock);
    if (log_spare_count(log) == 0)
        log_ask_for_spare(log, 0);
    for (;;) {
        uint64_t until = run_once(log);
        if (log->is_stopping)
            break;
        try_lock_release(log->try_lock);
        mailbox_wait(log->box, until);
        try_lock_take(log->try_lock);
    }
    finish(log);
    try_lock_release(log->try_lock);
}

void log_fail(Log *log, LogFailure why) {
    if (!atomic_count_raise(&log->is_failed, why) || log->resume_at_ns != 0)
        return;
    log->resume_wait_ns = (uint64_t)LOG_RESUME_MS_FIRST * NS_PER_MS;
    log->resume_at_ns = clock_mono_ns() + log->resume_wait_ns;
    if (why == LOG_FAILURE_SPACE)
        LOG_ERR("the volume has no space for overwrites: all writes are refused, deletes too",
                "dir=%s next=\"no data is lost; remove snapshots or other files from the volume, "
                "or enlarge it; no restart is needed\"",
                log->dir);
    else
        LOG_ERR("log failed: all writes are refused until the disk works again",
                "dir=%s at=%s "
                "next=\"check the disk and the kernel log; no restart is needed\"",
                log->dir, log_failure_text(log));
}

/* --- handing back --- */

static void on_back(Worker *here, Mail *mail) {
    WriteBatch *batch = (WriteBatch *)mail;
    batch->done(here, batch);
}

void log_skip_wake(LogSource *source, bool skips) {
    (void)atomic_count_swap(&source->skips_wake, skips);
}

/* Takes batch. The swap follows the push, so a home that takes its wish back is woken or finds the
 * mail. A late swap may use up the wish for a later batch, but then the home has seen this one. */
static void mail_home(WriteBatch *batch) {
    Worker *home = batch->home;
    LogSource *source = batch->status == OK ? batch->source : NULL;
    batch->mail.arrive = on_back;
    worker_push(home, &batch->mail);
    if (!source || !atomic_count_swap(&source->skips_wake, false))
        worker_wake(home);
}

/* It was made before its source knew of a refusal. */
static bool is_stale(const WriteBatch *batch) {
    return batch->source && batch->refusals_seen != batch->source->refusals;
}

static void note_refusal(WriteBatch *batch) {
    if (batch->source && !is_stale(batch))
        batch->source->refusals++;
}

/* Before the first one goes home: what was made after it is refused with it there. */
static void mark_unsure(const Commit *commit) {
    for (Mail *mail = commit->first; mail; mail = mail->next)
        ((WriteBatch *)mail)->is_unsure = true;
}

static void give_back(Log *log, Commit *commit, Status status) {
    Mail *mail = commit->first;
    log_count_return(log, commit->body_len);
    while (mail) {
        Mail *next = mail->next;
        WriteBatch *batch = (WriteBatch *)mail;
        (void)atomic_count_sub(&log->submitted_bytes, batch->len);
        batch->status = status;
        if (status != OK)
            note_refusal(batch);
        if (log->is_threaded)
            mail_home(batch);
        else
            batch->done(batch->home, batch);
        mail = next;
    }
    *commit = (Commit){0};
}

/* --- one block --- */

static void take_batch(Log *log, Commit *commit) {
    Mail *mail = log->pending_first;
    WriteBatch *batch = (WriteBatch *)mail;
    log->pending_first = mail->next;
    mail->next = NULL;
    if (commit->first == NULL)
        commit->first = mail;
    else
        commit->last->next = mail;
    commit->last = mail;
    commit->body_len += batch->len;
    commit->record_count += batch->record_count;
}

static void gather(Log *log, Commit *commit) {
    uint64_t room = log_head_segment(log)->bytes - log->offset;
    commit->body_len = log_cipher_overhead(log);
    take_batch(log, commit);
    while (log->pending_first) {
        uint64_t body_len = commit->body_len + ((WriteBatch *)log->pending_first)->len;
        if (body_len > LOG_BLOCK_BYTES_MAX || block_bytes(body_len) > room ||
            is_stale((WriteBatch *)log->pending_first))
            break;
        take_batch(log, commit);
    }
}

/* What one huge batch needed is given back at once. */
static void reserve_block(Log *log, uint64_t bytes) {
    bool is_oversized = log->block_cap > 2 * LOG_BLOCK_BYTES_MAX && bytes <= LOG_BLOCK_BYTES_MAX;
    if (bytes <= log->block_cap && !is_oversized)
        return;
    uint64_t cap = 256 * 1024;
    while (cap < bytes)
        cap *= 2;
    io_memory_free(log->block, log->block_cap);
    log->block = io_memory_new(cap);
    log->block_cap = cap;
}

static void fill_block(Log *log, Commit *commit, BlockHead *out_head) {
    uint64_t bytes = block_bytes(commit->body_len);
    commit->zeros = log_zeros_for_block(log, bytes);
    reserve_block(log, bytes + commit->zeros);
    memset(log->block + bytes, 0, commit->zeros);
    uint64_t segment = log_head_segment(log)->number;
    uint64_t at = BLOCK_HEAD_BYTES + log_cipher_overhead(log) / 2;
    for (Mail *mail = commit->first; mail; mail = mail->next) {
        WriteBatch *batch = (WriteBatch *)mail;
        log_cipher_copy(log, at, shared_bytes(batch->bytes), batch->len);
        batch->place = log_position_of(segment, log->offset + at);
        at += batch->len;
    }
    *out_head = (BlockHead){
        .segment = segment,
        .offset = log->offset,
        .number = log->number_next,
        .durable = log->durable,
        .previous = log->previous,
        .epoch = log->super.epoch,
        .body_len = (uint32_t)commit->body_len,
        .record_count = commit->record_count,
    };
    memcpy(out_head->store_id, log->super.store_id, STORE_ID_BYTES);
    log_cipher_end_body(log, out_head);
    block_seal(out_head, log->block);
}

static Status write_block(Log *log, const BlockHead *head) {
    struct iovec part = {log->block, block_bytes(head->body_len)};
    return disk_write(log->file, &part, 1, log->offset);
}

static void note_sync_due(Log *log) {
    if (log->sync_due_ns == 0)
        log->sync_due_ns = clock_mono_ns() + log->options.sync_interval_ns;
}

/* All that lies before it in the segment was made durable likewise, or by the start. */
static Status write_durably(Log *log, const Commit *commit) {
    struct iovec part = {log->block, block_bytes(commit->body_len) + commit->zeros};
    return log_write_durably(log, &part);
}

/* A try after a failure writes all pages again, so it trusts nothing that the failure touched. */
static bool keep_block(Log *log, const Commit *commit, const BlockHead *head) {
    const bool is_synced_later = log->options.sync_interval_ns != 0;
    Status status;
    do
        status = is_synced_later ? write_block(log, head) : write_durably(log, commit);
    while (status == ERR_FULL && log_give_up_spare(log));
    if (status != OK)
        log_fail(log,
                 log_failure_of(status, is_synced_later ? LOG_FAILURE_WRITE : LOG_FAILURE_COMMIT));
    else if (is_synced_later)
        note_sync_due(log);
    else
        log->durable = log->number_next;
    return status == OK;
}

/* The write of this block has failed for lack of space. True: so much of its body is missing in the
 * file that no start can take it for written. The seal would tell that too, but it needs space. */
static bool is_surely_unwritten(const Log *log, const BlockHead *head) {
    enum { MISSING_BYTES_MIN = 16 }; /* more than a start can repair */
    const uint64_t bytes = block_bytes(head->body_len);
    uint64_t missing = 0;

    if (!log_has_failed_for_space(log))
        return false;
    char *found = io_memory_new(bytes);
    if (disk_read(log->file, found, bytes, log->offset) == OK)
        for (uint64_t at = BLOCK_HEAD_BYTES; at < BLOCK_HEAD_BYTES + head->body_len; at++)
            missing += found[at] != log->block[at];
    io_memory_free(found, bytes);
    return missing >= MISSING_BYTES_MIN;
}

static Status why_failed(const Log *log) {
    return log_has_failed_for_space(log) ? ERR_FULL : ERR_IO;
}

static void advance(Log *log, const BlockHead *head) {
    log_count_commit(log, head, block_bytes(head->body_len));
    (void)atomic_count_add(&log->records, head->record_count);
    log->offset += block_bytes(head->body_len);
    log->previous = head->head_checksum;
    atomic_count_set(&log->last_block, log->number_next++);
}

uint64_t log_last_block(const Log *log) {
    return atomic_count_get(&log->last_block);
}

/* After the batches went home: whoever reads this position and then mails a worker finds them
 * applied there. */
void log_publish_head(Log *log) {
    disk_share_suspend(log->share,
                       log_is_tight(log) || log_bytes_used(log) / 3 * 2 > log_size_goal(log));
    atomic_count_set(&log->bytes_used, log->closed_bytes + log->offset);
    atomic_count_publish(&log->head, log_position_of(log_head_segment(log)->number, log->offset));
}

static bool needs_sync(const Commit *commit) {
    for (const Mail *mail = commit->first; mail; mail = mail->next)
        if (((const WriteBatch *)mail)->needs_sync)
            return true;
    return false;
}

static void await_sync(Log *log) {
    while (log->is_sync_running) {
        mailbox_wait(log->box, 0);
        log_take_mail(log);
    }
}

/* The helper syncs in order, earlier segments first. After a failure log_resume.c writes the blocks
 * again, as after any sync of the interval. */
static void sync_now(Log *log) {
    await_sync(log);
    if (!log_is_failed(log))
        log_begin_sync(log);
    await_sync(log);
}

static void refuse_first(Log *log, Status status) {
    Commit commit = {0};
    take_batch(log, &commit);
    give_back(log, &commit, status);
}

static void log_commit_block(Log *log) {
    if (log_is_failed(log)) {
        refuse_first(log, why_failed(log));
        return;
    }
    if (is_stale((WriteBatch *)log->pending_first)) {
        refuse_first(log, ERR_FULL);
        return;
    }
    uint64_t body_len = ((WriteBatch *)log->pending_first)->len + log_cipher_overhead(log);
    Status status = log_make_room(log, block_bytes(body_len));
    if (status == OK && log_is_failed(log))
        status = ERR_IO; /* a sync failed while we waited for a segment */
    if (status != OK) {
        refuse_first(log, status);
        return;
    }
    Commit commit = {0};
    BlockHead head;
    gather(log, &commit);
    fill_block(log, &commit, &head);
    if (!keep_block(log, &commit, &head)) {
        if (!is_surely_unwritten(log, &head))
            mark_unsure(&commit);
        give_back(log, &commit, why_failed(log));
        return;
    }
    advance(log, &head);
    if (log->options.sync_interval_ns && needs_sync(&commit))
        sync_now(log);
    give_back(log, &commit, OK);
    log_publish_head(log);
    log_zeros_keep_step(log, block_bytes(head.body_len));
}

/* --- on a worker --- */

static bool write_one(Log *log, WriteBatch *batch) {
    Commit commit = {.first = &batch->mail,
                     .last = &batch->mail,
                     .body_len = batch->len + log_cipher_overhead(log),
                     .record_count = batch->record_count};
    BlockHead head;
    batch->mail.next = NULL;
    fill_block(log, &commit, &head);
    uint64_t before_ns = clock_mono_ns();
    const Status status = write_block(log, &head);
    if (status != OK) {
        log_fail(log, log_failure_of(status, LOG_FAILURE_WRITE));
        batch->is_unsure = !is_surely_unwritten(log, &head);
        return false;
    }
    uint64_t now_ns = clock_mono_ns();
    if (now_ns - before_ns > (uint64_t)LOG_SLOW_WRITE_MS * NS_PER_MS)
        log->write_here_from_ns = now_ns + (uint64_t)LOG_SLOW_WRITE_PAUSE_MS * NS_PER_MS;
    bool is_first = log->sync_due_ns == 0;
    note_sync_due(log);
    /* Both are the log thread's to do. */
    if (is_first || now_ns - log->space_checked_ns > (uint64_t)LOG_SPACE_CHECK_MS * NS_PER_MS)
        log_wake(log);
    advance(log, &head);
    return true;
}

static bool may_write_here(const Log *log, const WriteBatch *batch) {
    return !batch->needs_sync && !log_is_failed(log) && log->segments.len != 0 &&
           log_cipher_may_write(log) &&
           log->offset + block_bytes(batch->len + log_cipher_overhead(log)) <=
               log->segments.at[log->segments.len - 1].bytes &&
           (log->write_here_from_ns == 0 || clock_mono_ns() >= log->write_here_from_ns);
}

bool log_write_here(Log *log, WriteBatch *batch) {
    if (log->options.sync_interval_ns == 0 || !log->is_threaded || !try_lock_try(log->try_lock))
        return false;
    bool may = may_write_here(log, batch);
    if (may) {
        batch->status = write_one(log, batch) ? OK : why_failed(log);
        if (batch->status != OK) {
            note_refusal(batch);
            log_wake(log); /* going on is the log thread's to do */
        }
        log_publish_head(log);
    }
    try_lock_release(log->try_lock);
    return may;
}
