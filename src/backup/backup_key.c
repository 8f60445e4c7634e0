#include "backup/backup_key.h"

#include "store/format/key_file.h"

Status backup_key_read(Repository *repository, const Manifest *manifest, WrappedKey *out_wrapped) {
    const ManifestFile *file = manifest_find(manifest, "KEY");
    Buf bytes = {0};
    *out_wrapped = (WrappedKey){0};
    if (!file || file->chunks.len == 0)
        return OK;
    Status status = repository_read_chunk(repository, manifest->name.series, file->path,
                                          &file->chunks.at[0], &bytes);
    if (status == OK && key_file_parse(buf_slice(&bytes), out_wrapped) != OK)
        status = target_fail(repository->target, ERR_CORRUPT, "%s/%s holds no valid key",
                             target_name(repository->target), buf_text(&repository->path));
    buf_done(&bytes);
    return status;
}

static Status rewrap(WrappedKey wrapped, const CipherOptions *keys, WrappedKey *out_wrapped) {
    Cipher *cipher = NULL;
    Status status = cipher_unwrap(&wrapped, keys->key, &cipher);
    if (status == OK)
        *out_wrapped = wrapped;
    else if (keys->key_before.len && cipher_unwrap(&wrapped, keys->key_before, &cipher) == OK)
        status = cipher_wrap(cipher, keys->key, out_wrapped);
    cipher_free(cipher);
    return status == OK ? OK : ERR_DENIED;
}

static Status rewrap_from(Repository *repository, const BackupName *name, const CipherOptions *keys,
                          WrappedKey *wrapped) {
    Manifest manifest = {0};
    WrappedKey later;
    Status status = repository_read_manifest(repository, name, &manifest);
    if (status == OK)
        status = backup_key_read(repository, &manifest, &later);
    manifest_done(&manifest);
    if (status != OK)
        return repository_is_damage(status) ? ERR_DENIED : status;
    return memcmp(later.id, wrapped->id, sizeof later.id) == 0 ? rewrap(later, keys, wrapped)
                                                               : ERR_DENIED;
}

Status backup_key_rewrap(Repository *repository, const CipherOptions *keys, WrappedKey *wrapped) {
    SeriesList tried = {0};
    Status status = rewrap(*wrapped, keys, wrapped);
    for (size_t i = repository->backups.len; status == ERR_DENIED && i-- > 0;) {
        const BackupName *name = &repository->backups.at[i];
        if (!series_list_has(&tried, name->series))
            status = rewrap_from(repository, name, keys, wrapped);
        series_list_add(&tried, name->series);
    }
    vec_done(&tried);
    return status;
}
