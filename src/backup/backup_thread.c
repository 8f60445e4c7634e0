#include "backup/backup_thread.h"

#include <errno.h>
#include <string.h>

#include "backup/earlier_data.h"
#include "backup/plain_backup.h"
#include "backup/repository.h"
#include "base/mem.h"
#include "check/check_command.h"
#include "io/clock.h"
#include "io/disk.h"
#include "io/disk_share.h"
#include "io/path_check.h"
#include "io/thread.h"
#include "proto/json_members.h"
#include "proto/timefmt.h"
#include "store/format/cipher_copy.h"
#include "store/tool/shared_space.h"

enum { END_WAIT_MS = 3000, END_POLL_MS = 5 };

struct BackupThread {
    DiskShare *share; /* a reference: the thread may outlive the store */
    Thread *thread;
    Arena *arena;
    BackupJob job; /* target.to is empty for backup_dir */
    BackupIdentity identity;
    Cipher *cipher;
    AtomicCount is_stopped;
    AtomicCount is_over; /* published: outcome is set */
    BackupOutcome outcome;
};

void backup_thread_write_target(Buf *out, const Options *options) {
    Slice to = options->backup.to.len ? options->backup.to : options->jetstream.backup_dir;
    Buf why = {0};

    if (to.len == 0)
        return;
    while (to.len > 1 && slice_ends_with(to, LIT("/")))
        to.len--;
    if (target_is_s3(options->backup.to))
        buf_append(out, to);
    else if (path_check_local(to, &why) == OK)
        path_write_absolute(out, to);
    else /* a URL, which may have a password */
        buf_printf(out, "%.*s:...", SLICE_ARG(slice_first(to, slice_find(to, ':'))));
    buf_done(&why);
    buf_append_char(out, '/');
    repository_write_folder(out, options->server_name);
}

static void fail(BackupThread *thread, Slice why) {
    BackupOutcome *outcome = &thread->outcome;
    Buf *error = &outcome->status.last_error;
    const Slice to = thread->job.target.to;
    char reason[128];

    if (!target_is_s3(to))
        buf_append(error, to.len ? LIT("backup { to }: ") : LIT("backup_dir: "));
    buf_append(error, why);
    if (strcasestr(buf_text(error), strerror_r(EROFS, reason, sizeof reason)) &&
        !strstr(buf_text(error), "ReadWritePaths="))
        buf_append_lit(error, ". Under systemd, use /var/backups/holdwater, or add the folder to "
                              "ReadWritePaths= with \"systemctl edit holdwater\" and restart");
    outcome->code = STORE_NOT_DONE;
    buf_clear(&outcome->report);
    buf_append_lit(&outcome->report, "{\"done\":false");
    json_add_text(&outcome->report, "error", buf_slice(error));
    buf_append_char(&outcome->report, '}');
}

/* ---- to the target of the backup block ---- */

static void note_reach(BackupThread *thread, const BackupResult *result) {
    BackupStatus *status = &thread->outcome.status;
    const int64_t now_ns = clock_wall_ns();

    thread->outcome.removed_for_room = result->removed_for_room;
    if (result->removed_for_room)
        status->shortened_ns = now_ns;
    if (result->oldest_ns)
        status->oldest_ns = result->oldest_ns;
    if (!status->shortened_ns || now_ns - status->oldest_ns >= thread->job.keep_ns)
        status->shortened_ns = status->oldest_ns = 0;
}

static void back_up_to_block(BackupThread *thread) {
    BackupOutcome *outcome = &thread->outcome;
    BackupResult result;

    backup_job_run(&thread->job, &result);
    note_reach(thread, &result);
    if (result.code == STORE_NOT_DONE) {
        fail(thread, buf_slice(&result.error));
    } else {
        outcome->code = result.code;
        outcome->is_on_same_file_system = result.is_on_same_file_system;
        outcome->status.last_success_ns = result.time_ns;
        outcome->status.last_name = result.name;
        outcome->status.last_segment = result.last_segment;
        buf_append(&outcome->status.last_error, buf_slice(&result.error));
        backup_result_write_json(&outcome->report, &result);
    }
    backup_result_done(&result);
}

/* ---- to backup_dir ---- */

/* No server's folder has a plus sign in its name. */
static bool move_target_aside(BackupOutcome *outcome) {
    const char *target = buf_text(&outcome->status.target);
    Buf *aside = &outcome->previous_target, time = {0};

    buf_printf(aside, "%s+before-", target);
    time_write(&time, outcome->status.last_attempt_ns / NS_PER_MS * NS_PER_MS);
    for (size_t i = 0; i < time.len; i++)
        if (time.ptr[i] != ':') /* some network file systems refuse it */
            buf_append_char(aside, time.ptr[i]);
    buf_done(&time);
    if (disk_rename(target, buf_text(aside)) != OK)
        buf_clear(aside);
    return aside->len > 0;
}

static void back_up_to_dir(BackupThread *thread) {
    BackupOutcome *outcome = &thread->outcome;
    const char *dir = thread->job.dir, *target = buf_text(&outcome->status.target);
    PlainBackup job = {dir, target, .is_json = true, .is_stopped = &thread->is_stopped};

    if (path_check_local(slice_of_text(target), &outcome->report) != OK) {
        fail(thread, buf_slice(&outcome->report));
        return;
    }
    do {
        buf_clear(&outcome->report);
        outcome->code = plain_backup_run(&job, &outcome->report);
    } while (job.is_of_other_store && !outcome->previous_target.len && move_target_aside(outcome));
    if (outcome->code == STORE_NOT_DONE) {
        fail(thread, buf_slice(&outcome->report));
        return;
    }
    outcome->is_on_same_file_system = shared_space_is_evident(dir, target);
    outcome->status.last_success_ns = outcome->status.last_attempt_ns;
    if (outcome->code == STORE_DAMAGED)
        buf_append_lit(&outcome->status.last_error,
                       "the backup has corrupt data: holdwater check-store says where");
}

/* ---- the thread ---- */

static void run(void *cookie) {
    BackupThread *thread = cookie;

    bulk_job_begin((BulkJob){thread->share, BULK_READS, &thread->is_stopped});
    if (thread->job.target.to.len)
        back_up_to_block(thread);
    else
        back_up_to_dir(thread);
    bulk_job_end();
    if (!atomic_count_get(&thread->is_stopped))
        thread->outcome.saved = backup_status_save(&thread->outcome.status, thread->job.dir);
    atomic_count_publish(&thread->is_over, true);
}

static void make_room(void *cookie) {
    BackupThread *thread = cookie;
    BackupOutcome *outcome = &thread->outcome;
    BackupResult result;

    outcome->may_free_more = backup_job_make_room(&thread->job, &result);
    buf_append(&outcome->report, buf_slice(&result.error));
    note_reach(thread, &result);
    if (result.removed_for_room && !atomic_count_get(&thread->is_stopped))
        outcome->saved = backup_status_save(&outcome->status, thread->job.dir);
    backup_result_done(&result);
    atomic_count_publish(&thread->is_over, true);
}

static void search(void *cookie) {
    BackupThread *thread = cookie;
    BackupStatus *status = &thread->outcome.status;

    earlier_data_search(&thread->job, buf_text(&status->target), &status->last_error);
    atomic_count_publish(&thread->is_over, true);
}

static BackupThread *backup_thread_new(const Options *options, const char *store_dir,
                                       BackupIdentity identity) {
    const BackupBlock *block = &options->backup;
    BackupThread *thread = mem_zalloc(sizeof *thread);
    Arena *arena = thread->arena = arena_new_small();

    thread->identity = identity;
    thread->identity.members = arena_copy(arena, identity.members);
    thread->identity.left_out = arena_copy(arena, identity.left_out);
    thread->job =
        (BackupJob){.dir = arena_copy(arena, slice_of_text(store_dir)).ptr,
                    .target = {.to = arena_copy(arena, block->to),
                               .endpoint = arena_copy(arena, block->endpoint),
                               .region = arena_copy(arena, block->region),
                               .ca_file = arena_copy(arena, block->ca_file),
                               .access_key = arena_copy(arena, block->access_key),
                               .secret_key = arena_copy(arena, block->secret_key),
                               .credentials_file = arena_copy(arena, block->credentials_file),
                               .source = identity.source,
                               .is_of_block = true},
                    .server = arena_copy(arena, options->server_name),
                    .keep_ns = block->keep_ns,
                    .every_ns = block->every_ns,
                    .identity = &thread->identity,
                    .is_stopped = &thread->is_stopped};
    return thread;
}

static BackupThread *launch(BackupThread *thread, void (*work)(void *cookie)) {
    if (thread_start("backup", work, thread, &thread->thread) != OK) {
        fail(thread, LIT("the system gives the server no further thread"));
        atomic_count_publish(&thread->is_over, true);
    }
    return thread;
}

BackupThread *backup_thread_start(const Options *options, const char *store_dir, DiskShare *share,
                                  const Cipher *cipher, BackupIdentity identity,
                                  const BackupStatus *status) {
    BackupThread *thread = backup_thread_new(options, store_dir, identity);

    thread->share = disk_share_ref(share);
    thread->job.cipher = thread->cipher = cipher_copy(cipher);
    thread->job.last = status->last_name;
    thread->job.is_retry = status->last_attempt_ns > status->last_success_ns;
    backup_status_copy(&thread->outcome.status, status);
    thread->outcome.status.last_attempt_ns = clock_wall_ns();
    buf_clear(&thread->outcome.status.last_error);
    return launch(thread, run);
}

BackupThread *backup_thread_make_room(const Options *options, const char *store_dir,
                                      BackupIdentity identity, const BackupStatus *status) {
    BackupThread *thread = backup_thread_new(options, store_dir, identity);

    thread->job.last = status->last_name;
    backup_status_copy(&thread->outcome.status, status);
    return launch(thread, make_room);
}

BackupThread *backup_thread_search(const Options *options, const char *store_dir,
                                   BackupIdentity identity) {
    BackupThread *thread = backup_thread_new(options, store_dir, identity);

    backup_thread_write_target(&thread->outcome.status.target, options);
    return launch(thread, search);
}

const BackupOutcome *backup_thread_outcome(const BackupThread *thread) {
    return atomic_count_observe(&thread->is_over) ? &thread->outcome : NULL;
}

void backup_thread_stop(BackupThread *thread) {
    if (thread)
        atomic_count_set(&thread->is_stopped, true);
}

bool backup_thread_free(BackupThread *thread) {
    if (!thread)
        return true;
    for (int waited_ms = 0; !backup_thread_outcome(thread); waited_ms += END_POLL_MS) {
        if (waited_ms >= END_WAIT_MS)
            return false;
        thread_sleep((uint64_t)END_POLL_MS * NS_PER_MS);
    }
    thread_join(thread->thread);
    buf_done(&thread->outcome.report);
    buf_done(&thread->outcome.previous_target);
    backup_status_done(&thread->outcome.status);
    if (thread->share) /* a search has none */
        disk_share_unref(thread->share);
    cipher_free(thread->cipher);
    arena_free(thread->arena);
    mem_free(thread);
    return true;
}
