#include "server/backup/verify.h"

#include "server/backup/repository_index.h"

typedef struct Verifying {
    Repository *repository;
    Verified *verified;
    ChunkSet good, bad; /* of the present series */
    Buf bytes;
} Verifying;

/* After a read: ERR_CORRUPT if it has found damage, ERR_NOT_FOUND if the backup has expired. */
static Status judge(Verifying *verifying, const BackupName *name, Status status) {
    Repository *repository = verifying->repository;
    Buf *damages = &verifying->verified->damages;
    const size_t len = damages->len;
    if (!repository_is_damage(status))
        return status;
    buf_printf(damages, "%s\n", target_error(repository->target));
    status = target_get(repository->target, repository_manifest_path(repository, name),
                        MANIFEST_BYTES_MAX, &verifying->bytes);
    if (status == ERR_NOT_FOUND)
        damages->len = len;
    return status == OK ? ERR_CORRUPT : status;
}

static Status verify_chunk(Verifying *verifying, const BackupName *name, const char *path,
                           const Chunk *chunk) {
    Buf text = {0};
    if (chunk_set_has(&verifying->good, path, chunk))
        return OK;
    if (chunk_set_has(&verifying->bad, path, chunk))
        return ERR_CORRUPT;
    Status status =
        repository_read_chunk(verifying->repository, name->series, path, chunk, &verifying->bytes);
    verifying->verified->bytes += verifying->bytes.len;
    status = judge(verifying, name, status);
    chunk_name_write(&text, path, chunk);
    if (status == OK || status == ERR_CORRUPT)
        chunk_set_add(status == OK ? &verifying->good : &verifying->bad, buf_slice(&text),
                      chunk->bytes);
    buf_done(&text);
    return status;
}

static Status verify_backup(Verifying *verifying, const BackupName *name, bool *out_is_intact) {
    Manifest manifest = {0};
    Status status =
        judge(verifying, name, repository_read_manifest(verifying->repository, name, &manifest));
    bool is_intact = status != ERR_CORRUPT;
    for (size_t i = 0; i < manifest.files.len; i++) {
        const ManifestFile *file = &manifest.files.at[i];
        for (size_t k = 0; k < file->chunks.len && (status == OK || status == ERR_CORRUPT); k++) {
            status = verify_chunk(verifying, name, file->path, &file->chunks.at[k]);
            is_intact &= status != ERR_CORRUPT;
        }
    }
    manifest_done(&manifest);
    *out_is_intact = is_intact;
    return repository_is_damage(status) ? OK : status;
}

static Status verify_index(Repository *repository, Buf *damages) {
    BackupNames lost = {0};
    Status status = repository_index_find_lost(repository, &lost);
    if (repository_is_damage(status))
        buf_printf(damages, "%s\n", target_error(repository->target));
    for (size_t i = 0; i < lost.len; i++)
        buf_printf(damages, "%s/%s is missing\n", target_name(repository->target),
                   repository_manifest_path(repository, &lost.at[i]));
    vec_done(&lost);
    return repository_is_damage(status) ? OK : status;
}

Status verify_repository(Repository *repository, Verified *verified) {
    Verifying verifying = {repository, verified};
    const BackupNames *backups = &repository->backups;
    Status status = OK;
    SeriesList all = {0};
    for (size_t i = 0; i < backups->len; i++) {
        series_list_add(&all, backups->at[i].series);
        vec_push(&verified->is_intact, false);
    }
    for (size_t k = 0; k < all.len; k++) {
        for (size_t i = 0; i < backups->len && status == OK; i++)
            if (series_equal(backups->at[i].series, all.at[k]))
                status = verify_backup(&verifying, &backups->at[i], &verified->is_intact.at[i]);
        map_done_with_values(&verifying.good);
        map_done_with_values(&verifying.bad);
    }
    vec_done(&all);
    buf_done(&verifying.bytes);
    return status == OK ? verify_index(repository, &verified->damages) : status;
}
