#include "backup/download.h"

#include <errno.h>

#include "backup/backup_key.h"
#include "backup/left_out_streams.h"
#include "backup/repository_index.h"
#include "io/disk.h"
#include "io/folder_claim.h"
#include "proto/timefmt.h"
#include "store/format/path.h"
#include "store/format/restore_mark.h"
#include "store/tool/store_scan.h"

static void add_line(Buf *out, const char *before, int64_t time_ns, const char *after) {
    buf_append(out, slice_of_text(before));
    time_write(out, time_ns);
    buf_printf(out, "%s\n", after);
}

/* Passes the target's failures on, and notes its damages. */
static Status tolerate(Download *download, Status status) {
    const char *error = target_error(download->repository->target);
    if (repository_is_damage(status))
        buf_printf(&download->damages, "%s\n", error);
    else if (status != OK)
        download->fetch.has_target_failed = true;
    return repository_is_damage(status) ? OK : status;
}

/* ---- the temporary folder ---- */

static const char folder_name[] = "download";

static void count_other(void *count, const char *name, bool is_dir) {
    *(size_t *)count += is_dir ? strcmp(name, folder_name) != 0 &&
                                     strcmp(name, "lost+found") != 0 && strcmp(name, "idx") != 0
                               : strcmp(name, "RESTORING") != 0;
}

/* A server that was started meanwhile, as by a reboot, has left an empty idx. */
bool download_can_resume(const char *dir) {
    CLEANUP(path_free) char *idx = path_join(dir, "idx");
    size_t others = 0;
    const Status listed = disk_list(idx, count_other, &others);
    return (listed == OK || listed == ERR_NOT_FOUND) && restore_mark_find(dir) == OK &&
           disk_list(dir, count_other, &others) == OK && others == 0;
}

static Status rewrap(Download *download, WrappedKey *wrapped) {
    const CipherOptions keys = {.key = download->key, .key_before = download->key_before};
    if (wrapped->kind == CIPHER_NONE || !keys.key.len)
        return OK;
    const Status status = backup_key_rewrap(download->repository, &keys, wrapped);
    if (status == ERR_DENIED)
        download->report.why = "the key is not the backup's";
    download->fetch.has_target_failed = status != OK && status != ERR_DENIED;
    return status;
}

/* 0: it has none. */
static uint64_t newest_checkpoint(const Manifest *manifest) {
    uint64_t newest = 0, generation;

    for (size_t i = 0; i < manifest->files.len; i++)
        if (path_number_of(manifest->files.at[i].path, "checkpoint.", "", &generation) &&
            generation > newest)
            newest = generation;
    return newest;
}

/* A plain backup has the file BACKUP, and a SUPER that calls no block durable. */
static Status mark_as_backup(Download *download, const Manifest *manifest, const char *folder) {
    BackupMark mark = {.time_ns = manifest->name.time_ns,
                       .last_block = manifest->last_block,
                       .checkpoint = newest_checkpoint(manifest)};
    Super super;
    Status status = super_read(folder, &super, &(bool){0});
    if (status != OK) {
        download->report.why = "the backup's SUPER is corrupt, or of a later release";
        return status;
    }
    for (size_t i = 0; i < manifest->files.len; i++) {
        const ManifestFile *file = &manifest->files.at[i];
        if (manifest_file_segment(file))
            vec_push(&mark.segments, ((MarkedSegment){manifest_file_segment(file), file->bytes}));
    }
    super.durable = super.durable_end = 0;
    status = rewrap(download, &super.key);
    if (status == OK)
        status = super_write(folder, &super, true);
    if (status == OK)
        status = backup_mark_write(folder, &mark);
    if (status == OK && manifest->name.history.id)
        status = history_file_write(folder, manifest->name.history);
    backup_mark_done(&mark);
    return status;
}

Status download_fetch(Download *download, const Manifest *part) {
    Status status = fetch_begin(&download->fetch, part);
    if (status == OK)
        status = fetch_files(&download->fetch, part, &(Manifest){0});
    return status == OK ? mark_as_backup(download, part, download->fetch.folder) : status;
}

static void note_lacking(Download *download, const Manifest *manifest) {
    for (size_t i = 0; i < manifest->left_out.len; i++)
        left_out_add(&download->lacking, manifest->left_out.at[i]);
}

static Status fetch(Download *download, const Manifest *manifest) {
    vec_clear(&download->lacking);
    note_lacking(download, manifest);
    return download_fetch(download, manifest);
}

/* ---- restoring ---- */

static Status restore_to(Download *download, const char *folder, RestorePoint point) {
    point.key = download->key;
    point.needs_key = download->needs_key || download->lacking.len;
    point.cluster_ns = download->choice.is_shared ? download->choice.time_ns : 0;
    point.is_latest = !download->choice.is_time_given;
    point.is_download = true;
    point.out_next_indexes = point.has_time ? download->out_next_indexes : NULL;
    point.damaged_segments = download->fetch.damaged_segments.at;
    point.damaged_count = download->fetch.damaged_segments.len;
    return backup_restore(folder, download->dir, &point, &download->report);
}

/* Adds what the store has recycled since that backup, and its older checkpoints. If they do not
 * fit, the latest point does without them. */
static Status add_previous(Download *download, const Manifest *manifest, const Manifest *previous) {
    const Status status = fetch_files(&download->fetch, previous, manifest);

    note_lacking(download, previous);
    if (status != ERR_FULL || download->fetch.has_target_failed)
        return status;
    if (download->choice.is_latest)
        return fetch(download, manifest);
    download->report.why = "that time lies between two backups, and needs room for both. Use a "
                           "larger volume, or the time of a backup from `holdwater backup --list`";
    return status;
}

/* previous may be empty. */
static Status restore_to_time(Download *download, const Manifest *manifest,
                              const Manifest *previous, const char *folder) {
    RestorePoint point = {.has_time = true, .time_ns = download->choice.time_ns};
    const bool continues = manifest->parent == previous->name.number;

    if (continues && previous->end_ns <= point.time_ns) {
        point.early_block = previous->last_block;
        point.early_checkpoint = newest_checkpoint(previous);
    }
    Status status = restore_to(download, folder, point);
    if (status != ERR_RANGE || !continues || manifest->name.time_ns <= point.time_ns)
        return status;
    download->report = (RestoreReport){0};
    status = add_previous(download, manifest, previous);
    return status == OK ? restore_to(download, folder, point) : status;
}

/* Where the log does not reach the time, the operator who wants the latest state gets the backup
 * after it, and the one who goes back in time gets the backup before. */
static Status restore_near_time(Download *download, const Manifest *manifest,
                                const Manifest *previous, char *folder) {
    const RestoreChoice *choice = &download->choice;
    Status status = restore_to_time(download, manifest, previous, folder);
    const bool lacks_key = status == ERR_DENIED && !download->key.len && !download->needs_key;
    if ((status == ERR_RANGE || lacks_key) &&
        (choice->is_latest || manifest->name.time_ns <= choice->time_ns)) {
        if (manifest->name.time_ns > choice->time_ns)
            add_line(&download->warnings,
                     lacks_key
                         ? "without the key, this server is restored to its backup of "
                         : "this server's log does not reach that point, so it is restored to ",
                     manifest->name.time_ns, ". A transaction in between may be incomplete");
        download->reached_ns = manifest->name.time_ns;
        return restore_to(download, folder, (RestorePoint){0});
    }
    if (status != ERR_RANGE || previous->files.len == 0)
        return status;
    download->is_in_gap = true;
    download->reached_ns = previous->name.time_ns;
    download->report = (RestoreReport){0};
    status = fetch(download, previous);
    return status == OK ? restore_to(download, folder, (RestorePoint){0}) : status;
}

static Status fetch_and_restore(Download *download, const Manifest *manifest, char *folder) {
    const RestoreChoice *choice = &download->choice;
    Manifest previous = {0};
    Status status = fetch(download, manifest);
    if (status != OK)
        return status;
    if (choice->time_ns >= manifest->end_ns ||
        (!choice->is_shared && choice->time_ns == manifest->name.time_ns))
        return restore_to(download, folder, (RestorePoint){0});
    if (choice->before && choice->after)
        status = tolerate(
            download, repository_read_manifest(download->repository, choice->before, &previous));
    if (status == OK)
        status = restore_near_time(download, manifest, &previous, folder);
    manifest_done(&previous);
    return status;
}

static Status empty_left_out(Download *download) {
    LeftOuts own = {0};
    const Status status = left_out_streams_restore(
        download->dir, download->key, &download->lacking,
        download->out_emptied ? download->out_emptied : &own, &download->warnings);
    vec_done(&own);
    return status;
}

/* If the target fails, what was fetched stays for the next run. Another failure leaves the
 * directory empty, unless files of the store are in it already. */
static Status restore_into_dir(Download *download, const Manifest *manifest) {
    CLEANUP(path_free) char *folder = path_join(download->dir, folder_name);
    CLEANUP(path_free) char *log = path_join(download->dir, "log");
    Status status = download_can_resume(download->dir) ? OK : restore_mark_set(download->dir);
    if (status != OK)
        return status;
    download->fetch = (Fetch){download->repository, folder, &download->damages};
    status = fetch_and_restore(download, manifest, folder);
    if (status == OK)
        status = empty_left_out(download);
    const int cause = errno;
    vec_done(&download->lacking);
    vec_done(&download->fetch.damaged_segments);
    if (download->fetch.has_target_failed)
        return status;
    Status cleanup = fetch_remove_folder(folder);
    if (cleanup == OK && (status == OK || path_file_bytes(log, &(uint64_t){0}) == ERR_NOT_FOUND))
        cleanup = restore_mark_clear(download->dir);
    if (status == OK)
        return cleanup;
    errno = cause;
    return status;
}

/* A wrong key shows before the download, not after it. */
static Status restore_alone(Download *download, const Manifest *manifest) {
    WrappedKey wrapped;
    int claim;
    Status status = backup_key_read(download->repository, manifest, &wrapped) == OK
                        ? rewrap(download, &wrapped)
                        : OK;
    if (status == OK)
        status = disk_make_dirs(download->dir);
    if (status == OK)
        status = folder_claim(download->dir, 0, &claim);
    if (status == ERR_BUSY)
        download->report.why = "another restore writes to the directory";
    if (status != OK)
        return status;
    status = restore_into_dir(download, manifest);
    const int cause = errno;
    folder_release(claim);
    errno = cause;
    return status;
}

static bool is_of_other_history(const Download *download, Series series) {
    const RestoreChoice *choice = &download->choice;
    const BackupName *newest = repository_newest(download->repository, series);
    return newest && newest->owner != (choice->after ? choice->after : choice->before)->owner;
}

/* Names the lost manifests that the choice would have considered. */
static Status note_lost(Download *download) {
    const RestoreChoice *choice = &download->choice;
    Repository *repository = download->repository;
    BackupNames lost = {0};
    Status status = tolerate(download, repository_index_find_lost(repository, &lost));
    for (size_t i = 0; i < lost.len; i++)
        if (!is_of_other_history(download, lost.at[i].series) &&
            (!choice->before || lost.at[i].number > choice->before->number) &&
            (choice->is_latest || !choice->after || lost.at[i].number < choice->after->number))
            buf_printf(&download->damages, "%s/%s is missing\n", target_name(repository->target),
                       repository_manifest_path(repository, &lost.at[i]));
    vec_done(&lost);
    return status;
}

static void suggest_earlier(Download *download, const BackupName *name) {
    while (name > download->repository->backups.at)
        if ((--name)->state >= BACKUP_UNCHECKED && !is_of_other_history(download, name->series)) {
            add_line(&download->warnings, "for the last good backup before it, use --at ",
                     name->time_ns, "");
            return;
        }
}

static Status run(Download *download) {
    const RestoreChoice *choice = &download->choice;
    const BackupName *name = choice->after ? choice->after : choice->before;
    Manifest manifest;
    Status status = note_lost(download);
    if (status != OK)
        return status;
    status = repository_read_manifest(download->repository, name, &manifest);
    if (repository_is_damage(status) || name->state == BACKUP_DAMAGED)
        suggest_earlier(download, name);
    if (status != OK) {
        download->report.why = target_error(download->repository->target);
        return status;
    }
    if (name->state == BACKUP_DAMAGED)
        add_line(&download->damages, "the store was damaged at its backup of ", name->time_ns, "");
    if (choice->passed_over)
        buf_printf(&download->warnings,
                   "%zu later backups are not used: the store was empty, or just restored\n",
                   choice->passed_over);
    if (choice->is_shared && !choice->after)
        add_line(&download->warnings, "this server's backup is of ", name->time_ns,
                 ". Its replicas catch up from the others; streams that only it had lose what was "
                 "written later");
    download->reached_ns = choice->after ? choice->time_ns : name->time_ns;
    status = restore_alone(download, &manifest);
    manifest_done(&manifest);
    return status;
}

Status download_run(Download *download) {
    Target *target = download->repository->target;
    target_begin_restore(target);
    const Status status = run(download);
    if (download->fetch.has_target_failed)
        download->report.why = target_error(target);
    return status;
}
