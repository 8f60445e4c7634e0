#include "backup/backup_job.h"

#include <limits.h>
#include <stdlib.h>

#include "backup/backup_room.h"
#include "backup/earlier_data.h"
#include "backup/membership.h"
#include "backup/repository_index.h"
#include "backup/retention.h"
#include "backup/upload.h"
#include "backup/verify.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "catalog/store_summary.h"
#include "check/check_command.h"
#include "check/store_needs.h"
#include "io/clock.h"
#include "io/disk.h"
#include "io/folder_claim.h"
#include "io/process.h"
#include "proto/json_members.h"
#include "proto/timefmt.h"
#include "store/format/cipher_copy.h"
#include "store/format/path.h"
#include "store/format/restored_file.h"
#include "store/tool/backup.h"
#include "store/tool/store_access.h"

/* The chunks are listed again before the manifest is written, if that takes a page or costs little
 * beside the upload. */
enum { RELISTED_CHUNKS = 1000, WRITTEN_BYTES_PER_RELISTED_CHUNK = 32 * 1024 };

typedef struct Run {
    const BackupJob *job;
    BackupResult *result;
    Target *target;
    Repository repository;
    StoreScan scan;
    Series series;
    uint64_t birth_ns; /* of the folder log; 0: not known */
    BackupIdentity identity;
    uint64_t origin, history_key; /* 0: the store is not examined yet */
    Buf members, left_out;        /* of an identity that was read from the store */
    bool is_restoring, has_lost_files;
    ChunkSet stored;       /* of the series, once the backup is made */
    BackupNames lost;      /* that retention has not removed */
    BackupRoom room;       /* once the history is known */
    uint64_t newest_bytes; /* of the chunks of the backup that is made */
    bool may_free_more;    /* the result of backup_job_make_room */
} Run;

/* A restored or copied store keeps its id, and has another history or another folder. */
static Status find_series(Run *run) {
    CLEANUP(path_free) char *path = path_join(run->scan.dir, "log");
    DiskFile *folder;
    Status status = disk_open(path, DISK_READ, &folder);
    if (status != OK)
        return status;
    run->birth_ns = disk_birth_ns(folder);
    const uint64_t facts[] = {run->scan.super.epoch >> BACKUP_HISTORY_SHIFT, run->birth_ns};
    run->series =
        (Series){bytes_get_u64(run->scan.super.store_id), hash_checksum(facts, sizeof facts)};
    disk_close(folder);
    return OK;
}

/* Without the key, the previous backup or else the cluster's name has to do. */
static Status read_identity(Run *run) {
    const BackupName *previous = repository_newest(&run->repository, run->series);
    StoreSummary summary;
    Status status = store_summary_read(run->scan.dir, run->job->key, NULL, &summary);
    const Slice cluster = summary.names.cluster;
    run->identity.has_streams = summary.is_locked || summary.streams.len > 0;
    membership_write(&run->members, summary.members);
    run->identity.members = buf_slice(&run->members);
    if (summary.members)
        run->identity.cluster_id = members_cluster(summary.members);
    else if (summary.is_locked && cluster.len)
        run->identity.cluster_id = previous && previous->origin != run->series.store
                                       ? previous->origin
                                       : hash_checksum(cluster.ptr, cluster.len);
    run->identity.may_downgrade = run->identity.cluster_id && !summary.has_integrity_level;
    for (size_t i = 0; i < summary.streams.len; i++)
        if (summary.streams.at[i]->has_backups_off &&
            (!summary.members || summary.has_capacity_level))
            buf_append_bytes(&run->left_out, &summary.streams.at[i]->group, sizeof(uint32_t));
    run->identity.left_out = buf_slice(&run->left_out);
    store_summary_done(&summary);
    return status;
}

/* To leave a stream out, the upload must tell its records from the others. */
static Status unlock_store(Run *run) {
    if (run->job->key.len)
        return store_scan_unlock(&run->scan, run->job->key);
    run->scan.cipher = cipher_copy(run->job->cipher);
    return OK;
}

/* Before the upload, so that the two do not hold a segment each. */
static Status examine_store(Run *run) {
    const char *dir = run->scan.dir;
    StoreCheck check = {0};
    Status status =
        store_needs_check(dir, run->job->key, run->job->cipher, &(StoreVisitor){0}, &check);
    run->has_lost_files = !store_check_is_whole(&check);
    run->result->is_unchecked = status != OK || check.is_locked || check.has_unchecked;
    store_check_done(&check);
    if (status == ERR_AGAIN || status == ERR_DENIED) /* too busy to tell; another key */
        status = OK;
    if (run->job->identity)
        run->identity = *run->job->identity;
    else if (status == OK)
        status = read_identity(run);
    if (status == OK && run->identity.left_out.len)
        status = unlock_store(run);
    run->is_restoring =
        run->identity.cluster_id && restored_file_read(dir, &(RestoredFile){0}) == OK;
    return status == OK ? OK
                        : target_fail(run->target, status, "cannot read the store %s: %s", dir,
                                      status_text(status));
}

/* The marks of its series stand in for a file that the store has lost. Without them, a store
 * with an unreadable file gets a history of its own, as old as the store. */
static void find_history(Run *run) {
    History *history = &run->identity.history, filed = {0};
    const History marked = repository_history_at(&run->repository, run->series, UINT64_MAX);
    const Status status = history_file_read(run->scan.dir, &filed);
    if (filed.id > history->id)
        *history = filed;
    if (marked.id > history->id)
        *history = marked;
    if (status != OK && !history->id)
        *history = run->birth_ns ? (History){run->birth_ns, .cause = HISTORY_RESTORE}
                                 : history_begin(*history, HISTORY_RESTORE);
    run->origin = run->identity.cluster_id ? run->identity.cluster_id : run->series.store;
    run->history_key = history->id ? history->id : run->origin;
}

static bool is_own(const Run *run, const BackupName *backup) {
    return backup->owner == run->history_key || series_equal(backup->series, run->series);
}

/* A series begins after all backups. Other histories leave no gaps in it, as retention reads a
 * manifest for each gap. */
static uint64_t next_number(const Run *run) {
    const BackupNames *all = &run->repository.backups;
    const bool is_first = !repository_newest(&run->repository, run->series);
    for (size_t i = all->len; i-- > 0;)
        if (is_first || is_own(run, &all->at[i]))
            return all->at[i].number + 1;
    return 1;
}

/* DIR, DIR/jetstream and DIR/jetstream.holdwater name the same store. */
static uint64_t location_of(const char *dir) {
    char host[HOST_NAME_MAX + 1], path[PATH_MAX];
    Buf text = {0};
    process_hostname(host, sizeof host);
    buf_printf(&text, "%s:%s", host, realpath(dir, path) ? path : dir);
    Slice name = buf_slice(&text);
    if (slice_ends_with(name, LIT("/jetstream.holdwater")))
        name.len -= strlen(".holdwater");
    while (slice_ends_with(name, LIT("/jetstream")))
        name.len -= strlen("/jetstream");
    const uint64_t location = hash_checksum(name.ptr, name.len);
    buf_done(&text);
    return location;
}

static void complete_name(const Run *run, BackupName *name) {
    name->number = next_number(run);
    name->origin = run->origin;
    name->location = run->identity.may_downgrade ? 0 : location_of(run->scan.dir);
    if (run->is_restoring)
        name->state = BACKUP_RESTORING;
    else if (run->has_lost_files)
        name->state = BACKUP_DAMAGED;
    else if (!run->identity.has_streams && name->state == BACKUP_OK)
        name->state = BACKUP_EMPTY;
    else if (run->result->is_unchecked && name->state == BACKUP_OK && !run->identity.may_downgrade)
        name->state = BACKUP_UNCHECKED;
}

/* Another store's retention may remove the chunks of a series that has no backup yet. */
static Status check_chunks(Run *run, const Manifest *manifest) {
    ChunkSet stored = {0};
    if (repository_newest(&run->repository, run->series) &&
        run->stored.len >
            RELISTED_CHUNKS + run->result->bytes_written / WRITTEN_BYTES_PER_RELISTED_CHUNK)
        return OK;
    Status status = repository_list_chunks(&run->repository, run->series, &stored);
    for (size_t i = 0; i < manifest->files.len; i++) {
        const ManifestFile *file = &manifest->files.at[i];
        for (size_t k = 0; k < file->chunks.len && status == OK; k++)
            if (!chunk_set_has(&stored, file->path, &file->chunks.at[k]))
                status =
                    target_fail(run->target, ERR_IO, "%s has lost a chunk of %s during the backup",
                                buf_text(&run->result->target), file->path);
    }
    map_done_with_values(&stored);
    return status;
}

/* A clone of this machine has the same series, and no lock reaches it. */
static Status check_alone(Run *run, const BackupName *name) {
    Status status = repository_list_more(&run->repository, run->series, name->number);
    for (size_t i = 0; i < run->repository.backups.len && status == OK; i++) {
        const BackupName *other = &run->repository.backups.at[i];
        if (is_own(run, other) && other->number >= name->number && other->time_ns != name->time_ns)
            status =
                target_fail(run->target, ERR_EXISTS,
                            "another server writes backups to %s: give each its own name or target",
                            buf_text(&run->result->target));
    }
    return status;
}

/* A command without the server's configuration does not know the schedule, and leaves it as it is.
 */
static Status mark_schedule(Run *run, uint64_t number) {
    Repository *repository = &run->repository;
    const ScheduleMark mark = {run->series, number, run->job->every_ns};
    if (!run->job->target.is_of_block)
        return OK;
    const Status status = repository_list_schedules(repository);
    if (status != OK || repository_interval_at(repository, run->series, number) == mark.every_ns)
        return status;
    return target_put(run->target, repository_schedule_path(repository, &mark), LIT(""));
}

/* Writes what must be there before a manifest is. */
static Status prepare_series(Run *run, uint64_t number) {
    Repository *repository = &run->repository;
    const HistoryMark mark = {run->series, number, run->identity.history};
    Status status = repository_index_mark_folder(repository);
    if (status == OK && !repository_newest(repository, run->series))
        status = repository_index_write(repository, run->series, &run->lost);
    if (status == OK)
        status = mark_schedule(run, number);
    if (status != OK ||
        repository_history_at(repository, run->series, number).id == mark.history.id)
        return status;
    vec_push(&repository->marks, mark);
    return target_put(run->target, repository_mark_path(repository, &mark), LIT(""));
}

static Status commit(Run *run, const Manifest *manifest) {
    Repository *repository = &run->repository;
    const BackupName *name = &manifest->name;
    Buf text = {0};
    Status status = check_alone(run, name);
    if (status == OK)
        status = check_chunks(run, manifest);
    if (status == OK)
        status = prepare_series(run, name->number);
    if (status != OK)
        return status;
    manifest_write(&text, manifest);
    status = target_put(run->target, repository_manifest_path(repository, name), buf_slice(&text));
    run->result->bytes_written += text.len;
    buf_done(&text);
    if (status == OK)
        status = check_alone(run, name);
    if (status == OK && !backup_names_have(&repository->backups, name))
        status =
            target_fail(run->target, ERR_IO, "%s has accepted the manifest, but does not list it",
                        buf_text(&run->result->target));
    if (status == ERR_EXISTS)
        (void)!target_remove(run->target, repository_manifest_path(repository, name));
    return status;
}

static Status add_members(Run *run, Manifest *manifest) {
    const Slice members = run->identity.members;
    bool shares = false;
    Status status = members.len ? membership_shares_target(&run->repository, members, &shares) : OK;
    if (shares)
        buf_append(&manifest->members, members);
    return status;
}

/* The backup was made in spite of the problem. This returns the text to continue. */
static Buf *begin_problem(BackupResult *result) {
    result->code = STORE_DAMAGED;
    buf_append(&result->error,
               result->error.len ? LIT(". Also, ") : LIT("the backup is complete, but "));
    return &result->error;
}

static void report_earlier_origin(Run *run) {
    const BackupName *earlier = earlier_data_find(&run->repository.backups, run->origin);
    if (earlier && !run->identity.history.id)
        earlier_data_write(begin_problem(run->result), earlier);
}

/* An index may have vanished with the backups, but the server remembers its last one. */
static Status find_lost(Run *run) {
    const BackupName *last = &run->job->last,
                     *newest = repository_newest(&run->repository, run->series);
    const Status status = repository_index_find_lost(&run->repository, &run->lost);
    if (last->number && series_equal(last->series, run->series) &&
        (!newest || newest->number <= last->number) &&
        !backup_names_have(&run->repository.backups, last) && !backup_names_have(&run->lost, last))
        vec_push(&run->lost, *last);
    return repository_is_damage(status) ? OK : status;
}

static void report_lost(Run *run) {
    int64_t last_ns = 0;
    for (size_t i = 0; i < run->lost.len; i++) {
        const BackupName *newest = repository_newest(&run->repository, run->lost.at[i].series);
        if (newest && is_own(run, newest) && run->lost.at[i].time_ns > last_ns)
            last_ns = run->lost.at[i].time_ns;
    }
    if (run->repository.has_archived)
        buf_append_lit(begin_problem(run->result), REPOSITORY_HAS_ARCHIVED);
    if (!last_ns)
        return;
    Buf *out = begin_problem(run->result);
    buf_append_lit(out, "earlier backups have vanished from the target, the last one of ");
    time_write(out, last_ns);
    buf_append_lit(out, ". Check its mount, or the bucket's rules. If they are gone for good, run "
                        "`holdwater backup --accept-loss`");
}

static void report_unrepaired(Run *run) {
    Verified verified = {0};
    size_t count = 0;
    Status status = repository_list(&run->repository);
    if (status == OK)
        status = verify_repository(&run->repository, &verified);
    for (size_t i = 0; i < verified.verdicts.len; i++)
        count += verified.verdicts.at[i] == VERDICT_CORRUPT;
    if (status != OK)
        buf_printf(begin_problem(run->result), "it is not verified: %s", target_error(run->target));
    else if (count)
        buf_printf(begin_problem(run->result),
                   "%zu of %zu backups are not repaired: a repair covers only the chunks that the "
                   "new backup uses, and none from before a restore or a new disk. `holdwater "
                   "backup --verify` names them",
                   count, verified.verdicts.len);
    vec_done(&verified.verdicts);
    buf_done(&verified.damages);
}

static RetentionRequest retention_of(Run *run) {
    return (RetentionRequest){&run->repository,
                              run->history_key,
                              run->series,
                              {run->job->keep_ns, run->job->every_ns},
                              .lost = &run->lost};
}

static void open_room(Run *run) {
    const RetentionRequest retention = retention_of(run);
    backup_room_init(&run->room, &retention, run->scan.dir);
}

static uint64_t stored_bytes(const Manifest *manifest) {
    uint64_t bytes = 0;
    for (size_t i = 0; i < manifest->files.len; i++)
        for (size_t k = 0; k < manifest->files.at[i].chunks.len; k++)
            bytes += chunk_stored_bytes(&manifest->files.at[i].chunks.at[k]);
    return bytes;
}

/* A backup that does not fit beside the store would fill its volume again at each retry. */
static Status upload(Run *run, Manifest *out_manifest) {
    const UploadRequest request = {&run->repository,    &run->stored,
                                   &run->scan,          run->series,
                                   run->job->is_repair, !run->identity.may_downgrade,
                                   &run->room,          run->identity.left_out};
    map_done_with_values(&run->stored);
    run->stored = (ChunkSet){0};
    Status status = repository_list_chunks(&run->repository, run->series, &run->stored);
    if (status == OK && run->job->is_retry && backup_room_is_the_stores(&run->room))
        status = upload_try(&request);
    return status == OK ? upload_run(&request, &run->result->bytes_written, out_manifest) : status;
}

static Status try_backup(Run *run) {
    BackupResult *result = run->result;
    Manifest manifest;
    Status status = upload(run, &manifest);
    if (status != OK)
        return status;
    const bool is_damaged = run->has_lost_files || manifest.name.state == BACKUP_DAMAGED;
    complete_name(run, &manifest.name);
    status = add_members(run, &manifest);
    if (status == OK)
        status = commit(run, &manifest);
    if (status == OK) {
        result->code = is_damaged ? STORE_DAMAGED : STORE_WHOLE;
        result->time_ns = manifest.name.time_ns;
        result->name = manifest.name;
        result->bytes = manifest.name.bytes;
        result->last_block = manifest.last_block;
        result->last_segment = manifest_last_segment(&manifest);
        run->newest_bytes = stored_bytes(&manifest);
    }
    if (result->code == STORE_DAMAGED)
        buf_append_lit(
            &result->error,
            "the store is damaged, and so is this backup; the earlier ones are kept. "
            "`holdwater check-store -c` with the server's configuration names the streams");
    if (status == OK) {
        report_earlier_origin(run);
        report_lost(run);
    }
    manifest_done(&manifest);
    return status;
}

static Status back_up(Run *run) {
    Status status = examine_store(run);
    if (status != OK)
        return status;
    find_history(run);
    open_room(run);
    /* Each further try has removed a backup. */
    while (status == OK && (status = try_backup(run)) == ERR_FULL)
        status = backup_room_make(&run->room, run->result->bytes_written);
    return status;
}

/* After a backup and its retention. */
static Status keep_share(Run *run) {
    Status status = OK;
    if (target_is_s3(run->job->target.to))
        return OK;
    if (run->result->backups_removed) {
        map_done_with_values(&run->stored);
        run->stored = (ChunkSet){0};
        status = repository_list_chunks(&run->repository, run->series, &run->stored);
    }
    const BackupSizes sizes = {chunk_set_bytes(&run->stored), run->newest_bytes,
                               run->result->bytes_written};
    return status == OK ? backup_room_keep_share(&run->room, sizes) : status;
}

static void report_room(const Run *run) {
    const BackupNames *all = &run->repository.backups;
    BackupResult *result = run->result;

    result->removed_for_room = run->room.removed;
    result->backups_removed += run->room.removed;
    for (size_t i = 0; i < all->len && !result->oldest_ns; i++)
        if (is_own(run, &all->at[i]))
            result->oldest_ns = all->at[i].time_ns;
}

/* Another store may have made a backup during this one, and retention must see that it is alive. */
static Status list_again_if_shared(Repository *repository) {
    SeriesList all = {0};
    Status status = repository_list_series(repository, &all);

    if (status == OK && all.len > 1)
        status = repository_list(repository);
    vec_done(&all);
    return status;
}

/* Retention also follows a failure, so that a lower `keep` makes room in a full bucket. */
static void back_up_and_expire(Run *run) {
    BackupResult *result = run->result;
    Status status = repository_list(&run->repository);
    if (status == OK)
        status = find_lost(run);
    const bool knows_target = status == OK;
    if (knows_target)
        status = back_up(run);
    if (status != OK)
        buf_append(&result->error, slice_of_text(target_error(run->target)));
    if (!knows_target || run->repository.backups.len == 0 || status == ERR_EXISTS)
        return;
    RetentionRequest request = retention_of(run);
    request.own_chunks = status == OK ? &run->stored : NULL;
    if (status != OK) /* the listing may be partial or outdated */
        status = repository_list(&run->repository);
    else
        status = list_again_if_shared(&run->repository);
    if (status == OK)
        status = retention_run(&request, &result->backups_removed);
    if (result->code == STORE_NOT_DONE || status == ERR_CLOSED)
        return;
    if (status == OK)
        status = keep_share(run);
    if (status != OK && status != ERR_CLOSED)
        buf_printf(begin_problem(result), "old ones were not removed: %s",
                   target_error(run->target));
    if (run->job->is_repair)
        report_unrepaired(run);
}

static void make_room_for_store(Run *run) {
    open_room(run);
    run->may_free_more = backup_room_is_the_stores(&run->room);
    if (backup_room_lacked_by_store(&run->room) == 0)
        return;
    Status status = repository_list(&run->repository);
    if (status == OK)
        status = find_lost(run);
    if (status == OK) {
        run->identity = *run->job->identity;
        find_history(run);
        open_room(run);
        status = backup_room_give_to_store(&run->room);
    }
    if (status != OK)
        buf_append(&run->result->error, slice_of_text(target_error(run->target)));
    run->may_free_more = run->room.removed || !backup_room_lacked_by_store(&run->room);
}

static Status open_store(Run *run) {
    const char *dir = run->job->dir;
    Buf *error = &run->result->error;
    BackupReport report = {0};
    if (store_access_check(dir, PATH_READ, error) != OK)
        return ERR_IO;
    Status status = backup_open_store(dir, &run->scan, &report);
    if (status == OK)
        status = find_series(run);
    if (status != OK)
        buf_printf(error, "%s: %s%s%s", dir, report.why ? report.why : status_text(status),
                   report.unknown_folder[0] ? ": " : "", report.unknown_folder);
    return status;
}

static void run_alone(Run *run, void (*work)(Run *run)) {
    Buf *target = &run->result->target;
    int claim;
    Status status = folder_claim(run->scan.dir, hash_checksum(target->ptr, target->len), &claim);
    if (status != OK) {
        buf_append(&run->result->error, status == ERR_BUSY
                                            ? LIT("another backup of this store writes there")
                                            : LIT("cannot lock the store's folder"));
        return;
    }
    work(run);
    report_room(run);
    folder_release(claim);
}

/* Returns Run.may_free_more. */
static bool run_job(const BackupJob *job, void (*work)(Run *run), BackupResult *out_result) {
    Run run = {job, out_result};
    Buf folder = {0};
    *out_result = (BackupResult){.code = STORE_NOT_DONE};
    if (target_open(&job->target, job->is_stopped, &out_result->error, &run.target) != OK)
        return false;
    repository_write_folder(&folder, job->server);
    repository_init(&run.repository, run.target, buf_slice(&folder));
    buf_printf(&out_result->target, "%s/%s", target_name(run.target), buf_text(&folder));
    if (open_store(&run) == OK)
        run_alone(&run, work);
    out_result->is_on_same_file_system = backup_room_is_the_stores(&run.room);
    store_scan_done(&run.scan);
    repository_done(&run.repository);
    target_close(run.target);
    map_done_with_values(&run.stored);
    vec_done(&run.lost);
    buf_done(&run.members);
    buf_done(&run.left_out);
    buf_done(&folder);
    return run.may_free_more;
}

void backup_job_run(const BackupJob *job, BackupResult *out_result) {
    (void)run_job(job, back_up_and_expire, out_result);
}

bool backup_job_make_room(const BackupJob *job, BackupResult *out_result) {
    return run_job(job, make_room_for_store, out_result);
}

void backup_write_reach(Buf *out, int64_t oldest_ns) {
    buf_append_lit(out, "backups reach back only to ");
    time_write(out, oldest_ns / NS_PER_S * NS_PER_S);
    buf_append_lit(out, ", as older ones were removed for lack of room: give their folder more, or "
                        "lower \"keep\"");
}

void backup_result_write_json(Buf *out, const BackupResult *result) {
    buf_append_char(out, '{');
    json_add_bool(out, "done", result->code != STORE_NOT_DONE);
    json_add_text_unless_empty(out, "error", buf_slice(&result->error));
    json_add_text_unless_empty(out, "target", buf_slice(&result->target));
    json_add_u64(out, "bytes_written", result->bytes_written);
    json_add_u64(out, "backups_removed", result->backups_removed);
    if (result->removed_for_room) {
        Buf warning = {0};
        backup_write_reach(&warning, result->oldest_ns);
        json_add_text(out, "warning", buf_slice(&warning));
        buf_done(&warning);
    }
    if (result->code != STORE_NOT_DONE) {
        json_add_time(out, "time", result->time_ns);
        json_add_u64(out, "bytes", result->bytes);
        json_add_u64(out, "last_block", result->last_block);
        json_add_true_if(out, "unchecked", result->is_unchecked);
        json_add_true_if(out, "same_file_system", result->is_on_same_file_system);
    }
    buf_append_char(out, '}');
}

void backup_result_done(BackupResult *result) {
    buf_done(&result->error);
    buf_done(&result->target);
}
