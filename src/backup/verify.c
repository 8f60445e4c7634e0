#include "backup/verify.h"

#include "backup/backup_key.h"
#include "backup/repository_index.h"
#include "proto/timefmt.h"

typedef struct Verifying {
    Repository *repository;
    Verified *verified;
    ChunkSet good, bad; /* of the present series */
    Buf bytes;
    uint64_t key_checksum; /* of the last file KEY that was tried, */
    Status key_status;     /* with this result */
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
    return status == OK || status == TARGET_ARCHIVED ? ERR_CORRUPT : status;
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
                      chunk_stored_bytes(chunk));
    buf_done(&text);
    return status;
}

static Status try_keys(Verifying *verifying, const Manifest *manifest) {
    const ManifestFile *file = manifest_find(manifest, "KEY");
    Verified *verified = verifying->verified;
    WrappedKey wrapped;
    verified->has_untried_key |= file && !verified->keys.key.len;
    if (!file || file->chunks.len == 0 || !verified->keys.key.len)
        return OK;
    if (file->chunks.at[0].checksum == verifying->key_checksum)
        return verifying->key_status;
    Status status = judge(verifying, &manifest->name,
                          backup_key_read(verifying->repository, manifest, &wrapped));
    if (status != OK)
        return status;
    verifying->key_checksum = file->chunks.at[0].checksum;
    verifying->key_status = backup_key_rewrap(verifying->repository, &verified->keys, &wrapped);
    if (verifying->key_status == ERR_DENIED) {
        buf_printf(&verified->damages, "the key does not open the backups of \"%s\" that begin at ",
                   verifying->repository->folder);
        time_write(&verified->damages, manifest->name.time_ns);
        buf_append_char(&verified->damages, '\n');
    }
    return verifying->key_status;
}

static Status verify_backup(Verifying *verifying, const BackupName *name, Verdict *out_verdict) {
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
    if (status == OK && is_intact)
        status = try_keys(verifying, &manifest);
    manifest_done(&manifest);
    *out_verdict = !is_intact || status == ERR_CORRUPT ? VERDICT_CORRUPT
                   : status == ERR_DENIED              ? VERDICT_LOCKED
                                                       : VERDICT_INTACT;
    return repository_is_damage(status) || status == ERR_DENIED ? OK : status;
}

Status verify_index(Repository *repository, Buf *damages) {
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
        vec_push(&verified->verdicts, VERDICT_CORRUPT);
    }
    for (size_t k = 0; k < all.len; k++) {
        for (size_t i = 0; i < backups->len && status == OK; i++)
            if (series_equal(backups->at[i].series, all.at[k]))
                status = verify_backup(&verifying, &backups->at[i], &verified->verdicts.at[i]);
        map_done_with_values(&verifying.good);
        map_done_with_values(&verifying.bad);
    }
    vec_done(&all);
    buf_done(&verifying.bytes);
    return status == OK ? verify_index(repository, &verified->damages) : status;
}
