#include "server/backup/retention.h"

typedef struct Retention {
    Repository *repository;
    Series own;
    BackupNames kept;
    VEC(char *) unused; /* paths of chunks */
} Retention;

typedef VEC(size_t) Ranks;

/* For each backup, the index of its origin's first backup with data; backups->len if it has none.
 */
static Ranks rank_origins(const BackupNames *backups) {
    const BackupName *all = backups->at;
    VEC(uint64_t) origins = {0};
    Ranks ranks = {0};
    for (size_t i = 0; i < backups->len; i++) {
        const uint64_t store = all[i].series.store;
        const uint64_t origin = i && store == all[i - 1].series.store
                                    ? origins.at[i - 1]
                                    : backups_origin_of(backups, store);
        vec_push(&origins, origin);
    }
    for (size_t i = 0, rank = 0; i < origins.len; i++) {
        if (i && origins.at[i] != origins.at[i - 1])
            rank = 0;
        while (rank < origins.len &&
               (origins.at[rank] != origins.at[i] || all[rank].state == BACKUP_EMPTY))
            rank++;
        vec_push(&ranks, rank);
    }
    vec_done(&origins);
    return ranks;
}

const BackupName *retention_find_earlier_origin(const BackupNames *backups) {
    Ranks ranks = rank_origins(backups);
    const BackupName *found = NULL;
    for (size_t i = 0; i < ranks.len; i++)
        if (ranks.at[i] < ranks.at[ranks.len - 1] && backups->at[i].state != BACKUP_EMPTY)
            found = &backups->at[i];
    vec_done(&ranks);
    return found;
}

/* The index from which on the backups of that rank and state are kept. */
static size_t first_kept(const BackupNames *backups, const Ranks *ranks, RetentionRule rule,
                         size_t rank, BackupState state) {
    const uint64_t step_ns_max =
        rule.every_ns ? 2 * (uint64_t)rule.every_ns : (uint64_t)rule.keep_ns / 4 + 1;
    int64_t later_ns = 0;
    uint64_t span_ns = 0;
    for (size_t i = ranks->len; rule.keep_ns && i-- > 0;) {
        const BackupName *backup = &backups->at[i];
        if (backup->state < state || ranks->at[i] > rank)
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
    Ranks ranks = rank_origins(backups);
    size_t first[BACKUP_STATES];
    for (size_t i = 0; i < ranks.len; i++) {
        if (i == 0 || ranks.at[i] != ranks.at[i - 1])
            for (BackupState state = 0; state < BACKUP_STATES; state++)
                first[state] = first_kept(backups, &ranks, rule, ranks.at[i], state);
        if (i >= first[backups->at[i].state])
            vec_push(out_kept, backups->at[i]);
    }
    vec_done(&ranks);
}

/* Of the chunks that were written after backup `from` and up to the manifest's, notes those that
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
        const char *file =
            repository_chunk_path(retention->repository, manifest->name.series, name);
        vec_push(&retention->unused, mem_copy(file, strlen(file)));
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
    if (previous == 0 && !series_equal(series, retention->own))
        note_unused(retention, chunks, 0, &(Manifest){.name = {series, UINT64_MAX}});
    return OK;
}

/* Another store's series is left alone until something of it expires. One without manifests goes
 * when any backup does. Should its first upload still run, that notices the loss and fails. */
static bool is_due(const Retention *retention, Series series) {
    const Repository *repository = retention->repository;
    size_t count = 0, kept = 0;
    for (size_t i = 0; i < repository->unknown.len; i++)
        if (series_equal(repository->unknown.at[i], series))
            return false;
    for (size_t i = 0; i < repository->backups.len; i++)
        count += series_equal(repository->backups.at[i].series, series);
    for (size_t i = 0; i < retention->kept.len; i++)
        kept += series_equal(retention->kept.at[i].series, series);
    return series_equal(series, retention->own) ||
           (count ? kept < count : retention->kept.len < repository->backups.len);
}

static Status find_unused(Retention *retention) {
    SeriesList all = {0};
    Status status = repository_list_series(retention->repository, &all);
    for (size_t i = 0; i < all.len && status == OK; i++) {
        ChunkSet chunks = {0};
        if (!is_due(retention, all.at[i]))
            continue;
        status = repository_list_chunks(retention->repository, all.at[i], &chunks);
        if (status == OK)
            status = find_unused_in(retention, all.at[i], &chunks);
        if (status == OK)
            status = repository_remove_unfinished(retention->repository, all.at[i]);
        map_done_with_values(&chunks);
    }
    vec_done(&all);
    return status;
}

/* The newest first, so that an interruption leaves the origins in their order. */
static Status remove_expired(Retention *retention, uint64_t *out_removed) {
    Repository *repository = retention->repository;
    const Repository kept = {.backups = retention->kept};
    Status status = OK;
    for (size_t i = repository->backups.len; status == OK && i-- > 0;) {
        const BackupName *backup = &repository->backups.at[i];
        if (repository_has(&kept, backup))
            continue;
        status = target_remove(repository->target, repository_manifest_path(repository, backup));
        *out_removed += status == OK;
    }
    for (size_t i = 0; i < retention->unused.len && status == OK; i++)
        status = target_remove(repository->target, retention->unused.at[i]);
    return status;
}

Status retention_run(Repository *repository, Series own, RetentionRule rule,
                     uint64_t *out_removed) {
    Retention retention = {repository, own};
    Status status = repository_list(repository);
    if (status != OK)
        return status;
    retention_choose(&repository->backups, rule, &retention.kept);
    /* A full target takes INDEX only after the removals. */
    const bool is_indexed = repository_write_index(repository, &retention.kept) == OK;
    status = find_unused(&retention);
    if (status == OK)
        status = remove_expired(&retention, out_removed);
    if (status == OK && !is_indexed)
        status = repository_write_index(repository, &retention.kept);
    for (size_t i = 0; i < retention.unused.len; i++)
        mem_free(retention.unused.at[i]);
    vec_done(&retention.unused);
    vec_done(&retention.kept);
    return status;
}
