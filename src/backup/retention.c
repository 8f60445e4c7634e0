#include "backup/retention.h"

#include "backup/repository_index.h"

typedef struct Retention {
    Repository *repository;
    uint64_t history;
    Series own;
    const ChunkSet *own_chunks;
    BackupNames owned, kept, indexed;
    SeriesList series;  /* of the history */
    VEC(char *) unused; /* paths of chunks and marks */
    uint64_t unused_bytes;
} Retention;

/* The index from which on the backups of that state are kept. */
static size_t first_kept(const BackupNames *backups, RetentionRule rule, BackupState state) {
    const uint64_t step_ns_max =
        rule.every_ns ? 2 * (uint64_t)rule.every_ns : (uint64_t)rule.keep_ns / 4 + 1;
    int64_t later_ns = 0;
    uint64_t span_ns = 0;
    for (size_t i = backups->len; rule.keep_ns && i-- > 0;) {
        const BackupName *backup = &backups->at[i];
        if (backup->state < state)
            continue;
        const uint64_t step_ns =
            later_ns > backup->time_ns ? (uint64_t)(later_ns - backup->time_ns) : 0;
        span_ns += step_ns < step_ns_max ? step_ns : step_ns_max;
        later_ns = backup->time_ns;
        if (span_ns >= (uint64_t)rule.keep_ns)
            return i;
    }
    return 0;
}

void retention_choose(const BackupNames *backups, RetentionRule rule, BackupNames *out_kept) {
    size_t first[BACKUP_STATES];
    for (BackupState state = 0; state < BACKUP_STATES; state++)
        first[state] = first_kept(backups, rule, state);
    for (size_t i = 0; i < backups->len; i++)
        if (i >= first[backups->at[i].state])
            vec_push(out_kept, backups->at[i]);
}

static void add_unused(Retention *retention, const char *path) {
    vec_push(&retention->unused, mem_copy(path, strlen(path)));
}

/* This notes the chunks that were written after backup `from` and up to the manifest's, and that
 * the manifest lacks. No later backup has them either. */
static void note_unused(Retention *retention, const ChunkSet *chunks, uint64_t from,
                        const Manifest *manifest) {
    char path[MANIFEST_PATH_BYTES];
    Chunk chunk;
    Slice name;
    void *size;
    for (size_t at = 0; map_next(chunks, &at, &name, &size);) {
        if (!chunk_name_parse(name, path, &chunk) || chunk.since <= from ||
            chunk.since > manifest->name.number || manifest_has_chunk(manifest, path, &chunk))
            continue;
        add_unused(retention,
                   repository_chunk_path(retention->repository, manifest->name.series, name));
        retention->unused_bytes += chunk_set_bytes_of(chunks, name);
    }
}

/* Reads only the newest manifest, and those that follow a removed one. */
static Status find_unused_in(Retention *retention, Series series, const ChunkSet *chunks) {
    Repository *repository = retention->repository;
    const BackupName *newest = repository_newest(repository, series);
    uint64_t previous = 0;
    for (size_t i = 0; i < retention->kept.len; i++) {
        const BackupName *backup = &retention->kept.at[i];
        Manifest manifest;
        if (!series_equal(backup->series, series))
            continue;
        if (backup->number == previous)
            return target_fail(repository->target, ERR_BUSY,
                               "two copies of one store have written %s",
                               repository_manifest_path(repository, backup));
        if (backup->number != previous + 1 || backup->number == newest->number) {
            Status status = repository_read_manifest(repository, backup, &manifest);
            if (status != OK)
                return status;
            note_unused(retention, chunks, previous, &manifest);
            manifest_done(&manifest);
        }
        previous = backup->number;
    }
    if (previous || series_equal(series, retention->own))
        return OK;
    note_unused(retention, chunks, 0, &(Manifest){.name = {series, UINT64_MAX}});
    for (size_t i = 0; i < repository->marks.len; i++)
        if (series_equal(repository->marks.at[i].series, series))
            add_unused(retention, repository_mark_path(repository, &repository->marks.at[i]));
    for (size_t i = 0; i < repository->schedules.len; i++)
        if (series_equal(repository->schedules.at[i].series, series))
            add_unused(retention,
                       repository_schedule_path(repository, &repository->schedules.at[i]));
    return OK;
}

static size_t count_in(const BackupNames *names, Series series) {
    size_t count = 0;
    for (size_t i = 0; i < names->len; i++)
        count += series_equal(names->at[i].series, series);
    return count;
}

/* Another store's series is left alone until something of it expires. One without manifests goes
 * when any backup does, unless another history is here. Should its first upload still run, that
 * notices the loss and fails. */
static bool is_due(const Retention *retention, Series series) {
    const Repository *repository = retention->repository;
    if (series_list_has(&repository->unknown, series))
        return false;
    if (series_equal(series, retention->own))
        return true;
    if (repository_newest(repository, series))
        return count_in(&retention->kept, series) < count_in(&retention->owned, series);
    return retention->kept.len < retention->owned.len &&
           retention->owned.len == repository->backups.len;
}

static Status find_unused(Retention *retention) {
    SeriesList all = {0};
    Status status = repository_list_series(retention->repository, &all);
    for (size_t i = 0; i < all.len && status == OK; i++) {
        ChunkSet chunks = {0};
        if (!is_due(retention, all.at[i]))
            continue;
        const bool is_listed = retention->own_chunks && series_equal(all.at[i], retention->own);
        if (!is_listed)
            status = repository_list_chunks(retention->repository, all.at[i], &chunks);
        if (status == OK)
            status =
                find_unused_in(retention, all.at[i], is_listed ? retention->own_chunks : &chunks);
        if (status == OK)
            status = repository_remove_unfinished(retention->repository, all.at[i]);
        map_done_with_values(&chunks);
    }
    vec_done(&all);
    return status;
}

/* The oldest first, so that after an interruption a series still has the same owner. */
static Status remove_expired(Retention *retention, uint64_t *out_removed) {
    Repository *repository = retention->repository;
    Status status = OK;
    for (size_t i = 0; status == OK && i < retention->owned.len; i++) {
        const BackupName *backup = &retention->owned.at[i];
        if (backup_names_have(&retention->kept, backup))
            continue;
        status = target_remove(repository->target, repository_manifest_path(repository, backup));
        *out_removed += status == OK;
    }
    for (size_t i = 0; i < retention->unused.len && status == OK; i++)
        status = target_remove(repository->target, retention->unused.at[i]);
    return status;
}

static Status write_indexes(Retention *retention) {
    Status status = OK;
    for (size_t i = 0; i < retention->series.len && status == OK; i++)
        status = repository_index_write(retention->repository, retention->series.at[i],
                                        &retention->indexed);
    return status;
}

/* Those with a backup after this store's oldest. They are not of a disk that it has replaced, but
 * of a copy of its folder, or of its original. */
static SeriesList find_concurrent(const BackupNames *all, Series own) {
    SeriesList concurrent = {0};
    for (size_t i = 0; i < all->len; i++)
        if (concurrent.len || series_equal(all->at[i].series, own))
            series_list_add(&concurrent, all->at[i].series);
    return concurrent;
}

static void find_owned(Retention *retention) {
    const BackupNames *all = &retention->repository->backups;
    SeriesList concurrent = find_concurrent(all, retention->own);
    for (size_t i = 0; i < all->len; i++)
        if ((all->at[i].owner == retention->history &&
             !series_list_has(&concurrent, all->at[i].series)) ||
            series_equal(all->at[i].series, retention->own)) {
            vec_push(&retention->owned, all->at[i]);
            series_list_add(&retention->series, all->at[i].series);
        }
    vec_done(&concurrent);
}

static void forget_unused(Retention *retention) {
    for (size_t i = 0; i < retention->unused.len; i++)
        mem_free(retention->unused.at[i]);
    vec_clear(&retention->unused);
    retention->unused_bytes = 0;
}

static void retention_done(Retention *retention) {
    forget_unused(retention);
    vec_done(&retention->unused);
    vec_done(&retention->series);
    vec_done(&retention->owned);
    vec_done(&retention->kept);
    vec_done(&retention->indexed);
}

/* Removes what is owned and not kept. */
static Status finish(Retention *retention, uint64_t *out_removed) {
    /* A full target takes an index only after the removals. */
    const bool is_indexed = write_indexes(retention) == OK;
    Status status = find_unused(retention);
    if (status == OK)
        status = remove_expired(retention, out_removed);
    if (status == OK && !is_indexed)
        status = write_indexes(retention);
    return status;
}

static void choose_indexed(Retention *retention, const RetentionRequest *request) {
    BackupNames all = {0}, unexpired = {0};
    for (size_t i = 0; i < retention->kept.len; i++) {
        vec_push(&retention->indexed, retention->kept.at[i]);
        vec_push(&all, retention->kept.at[i]);
    }
    for (size_t i = 0; i < request->lost->len; i++)
        vec_push(&all, request->lost->at[i]);
    backup_names_sort(&all);
    retention_choose(&all, request->rule, &unexpired);
    for (size_t i = 0; i < unexpired.len; i++)
        if (!backup_names_have(&retention->kept, &unexpired.at[i]))
            vec_push(&retention->indexed, unexpired.at[i]);
    vec_done(&all);
    vec_done(&unexpired);
}

Status retention_run(const RetentionRequest *request, uint64_t *out_removed) {
    Retention retention = {request->repository, request->history, request->own,
                           request->own_chunks};
    find_owned(&retention);
    retention_choose(&retention.owned, request->rule, &retention.kept);
    choose_indexed(&retention, request);
    const Status status = finish(&retention, out_removed);
    retention_done(&retention);
    return status;
}

/* ---- making room ---- */

/* As far as a listing tells. */
static Status has_all_chunks(Repository *repository, const BackupName *backup, bool *out_has) {
    ChunkSet chunks = {0};
    Manifest manifest = {0};
    Status status = repository_read_manifest(repository, backup, &manifest);
    if (status == OK)
        status = repository_list_chunks(repository, backup->series, &chunks);
    *out_has = status == OK;
    for (size_t i = 0; i < manifest.files.len; i++) {
        const ManifestFile *file = &manifest.files.at[i];
        for (size_t k = 0; k < file->chunks.len && *out_has; k++)
            *out_has = chunk_set_has(&chunks, file->path, &file->chunks.at[k]);
    }
    manifest_done(&manifest);
    map_done_with_values(&chunks);
    return repository_is_damage(status) ? OK : status;
}

/* Adds those that may go, the oldest first. A backup without all its chunks displaces none. */
static Status find_removable(const Retention *retention, BackupNames *out) {
    const BackupName *newest = repository_newest(retention->repository, retention->own);
    int best = -1; /* of the states of the later ones */
    Status status = OK;
    for (size_t i = retention->owned.len; status == OK && i-- > 0;) {
        const BackupName *backup = &retention->owned.at[i];
        bool is_whole = false;
        if ((int)backup->state > best)
            status = has_all_chunks(retention->repository, backup, &is_whole);
        else if (!newest || backup->number != newest->number)
            vec_push(out, *backup);
        if (is_whole)
            best = (int)backup->state;
    }
    backup_names_sort(out);
    return status;
}

static void keep_all_but(Retention *retention, const BackupNames *removable, size_t count) {
    const BackupNames gone = {.at = removable->at, .len = count};
    vec_clear(&retention->kept);
    for (size_t i = 0; i < retention->owned.len; i++)
        if (!backup_names_have(&gone, &retention->owned.at[i]))
            vec_push(&retention->kept, retention->owned.at[i]);
    forget_unused(retention);
}

/* A corrupt manifest after the removed ones does not tell which chunks are unused: that count
 * gains nothing. */
static Status measure_gain(Retention *retention, const BackupNames *removable, size_t count,
                           uint64_t *out_bytes) {
    keep_all_but(retention, removable, count);
    const Status status = find_unused(retention);
    *out_bytes = status == OK ? retention->unused_bytes : 0;
    return repository_is_damage(status) ? OK : status;
}

/* Each try reads manifests. Mostly one or two backups are enough, so it doubles the count, and
 * then halves the range. */
static Status count_for(Retention *retention, const BackupNames *removable, uint64_t bytes,
                        size_t *out_count) {
    size_t too_few = 0, enough = removable->len;
    Status status = OK;
    while (status == OK && too_few + 1 < enough) {
        const size_t middle = too_few + (enough - too_few) / 2;
        const size_t count = 2 * too_few + 1 < middle ? 2 * too_few + 1 : middle;
        uint64_t gain;
        status = measure_gain(retention, removable, count, &gain);
        *(gain >= bytes ? &enough : &too_few) = count;
    }
    *out_count = enough;
    return status;
}

Status retention_make_room(const RetentionRequest *request, RetentionGoal goal,
                           RetentionGain *out_gain) {
    ChunkSet chunks = {0};
    BackupNames removable = {0};
    Retention retention = {request->repository, request->history, request->own, &chunks};
    uint64_t gain_max = UINT64_MAX;
    size_t count = 0;

    *out_gain = (RetentionGain){0};
    find_owned(&retention);
    Status status = repository_list_chunks(request->repository, request->own, &chunks);
    if (status == OK)
        status = find_removable(&retention, &removable);
    if (status == OK && goal.bytes_min)
        status = measure_gain(&retention, &removable, removable.len, &gain_max);
    if (status == OK && gain_max >= goal.bytes_min)
        status = count_for(&retention, &removable, goal.bytes, &count);
    if (status == OK && count) {
        keep_all_but(&retention, &removable, count);
        choose_indexed(&retention, request);
        status = finish(&retention, &out_gain->backups);
        out_gain->bytes = retention.unused_bytes;
    }
    retention_done(&retention);
    vec_done(&removable);
    map_done_with_values(&chunks);
    return status;
}

Status retention_remove_unfinished(const RetentionRequest *request) {
    Repository *repository = request->repository;
    Retention retention = {repository};
    ChunkSet chunks = {0};
    Status status = repository_list(repository);
    const BackupName *newest = repository_newest(repository, request->own);

    if (status == OK && !series_list_has(&repository->unknown, request->own))
        status = repository_list_chunks(repository, request->own, &chunks);
    if (status == OK) {
        note_unused(&retention, &chunks, newest ? newest->number : 0,
                    &(Manifest){.name = {request->own, UINT64_MAX}});
        status = remove_expired(&retention, &(uint64_t){0});
    }
    retention_done(&retention);
    map_done_with_values(&chunks);
    return status;
}

Status retention_remove_history(Repository *repository, uint64_t history, uint64_t *out_removed) {
    Retention retention = {repository, history};
    find_owned(&retention);
    const Status status = finish(&retention, out_removed);
    retention_done(&retention);
    return status;
}
