#include "backup/repository_index.h"

#include "store/format/path.h"

#define SUFFIX ".INDEX"

/* series NULL: the common one. */
static const char *path_of(Repository *repository, const Series *series) {
    (void)repository_path(repository, series ? "" : "INDEX");
    if (series) {
        series_write(&repository->path, *series);
        buf_append_lit(&repository->path, SUFFIX);
    }
    return buf_text(&repository->path);
}

static Status write_index(Repository *repository, const Series *series, const BackupNames *names) {
    Buf text = {0};
    for (size_t i = 0; series && i < names->len; i++) {
        if (!series_equal(names->at[i].series, *series))
            continue;
        backup_name_write(&text, &names->at[i]);
        buf_append_char(&text, '\n');
    }
    checksum_line_append(&text);
    Status status = target_put(repository->target, path_of(repository, series), buf_slice(&text));
    buf_done(&text);
    return status;
}

static Status read_index(Repository *repository, const Series *series, BackupNames *out) {
    Target *target = repository->target;
    const char *path = path_of(repository, series);
    Buf text = {0};
    BackupName name;
    Status status = target_get(target, path, MANIFEST_BYTES_MAX, &text);
    Slice rest = buf_slice(&text), line;
    if (status == OK && !checksum_line_cut(&rest))
        status = target_fail(target, ERR_CORRUPT, "%s/%s is corrupt", target_name(target), path);
    while (status == OK && slice_cut(&rest, '\n', &line))
        if (backup_name_parse(line, &name))
            vec_push(out, name);
    buf_done(&text);
    return status;
}

static bool names_only(Repository *repository, Series series, const BackupNames *names) {
    BackupNames old = {0}, sorted = {0};
    bool is_subset = read_index(repository, &series, &old) == OK;
    for (size_t i = 0; i < names->len; i++)
        vec_push(&sorted, names->at[i]);
    backup_names_sort(&sorted);
    for (size_t i = 0; i < old.len && is_subset; i++)
        is_subset = backup_names_have(&sorted, &old.at[i]);
    vec_done(&sorted);
    vec_done(&old);
    return is_subset;
}

Status repository_index_write(Repository *repository, Series series, const BackupNames *names) {
    Status status = write_index(repository, &series, names);
    if (status != ERR_DENIED)
        return status;
    CLEANUP(path_free) char *why = slice_to_text(slice_of_text(target_error(repository->target)));
    return names_only(repository, series, names)
               ? OK
               : target_fail(repository->target, status, "%s", why);
}

Status repository_index_mark_folder(Repository *repository) {
    BackupNames names = {0};
    const Status status = read_index(repository, NULL, &names);
    vec_done(&names);
    return repository_is_damage(status) ? write_index(repository, NULL, NULL) : status;
}

static void on_index(void *list, const TargetEntry *entry) {
    Series series;
    if (slice_ends_with(entry->name, LIT(SUFFIX)) &&
        series_parse(slice_first(entry->name, entry->name.len - strlen(SUFFIX)), &series))
        series_list_add(list, series);
}

/* Notes a damage in out_damage, and passes other failures on. */
static Status tolerate(Repository *repository, Status status, Buf *out_damage) {
    if (repository_is_damage(status) && !out_damage->len)
        buf_append(out_damage, slice_of_text(target_error(repository->target)));
    return repository_is_damage(status) ? OK : status;
}

static Status read_all(Repository *repository, BackupNames *out, Buf *out_damage) {
    SeriesList own = {0}, common = {0};
    Status status =
        target_list(repository->target, repository_path(repository, ""), on_index, &own);
    if (status == OK)
        status = tolerate(repository, read_index(repository, NULL, out), out_damage);
    for (size_t i = out->len; i-- > 0;) {
        series_list_add(&common, out->at[i].series);
        if (series_list_has(&own, out->at[i].series))
            vec_remove_unordered(out, i);
    }
    for (size_t i = 0; i < repository->backups.len; i++)
        if (!series_list_has(&common, repository->backups.at[i].series))
            series_list_add(&own, repository->backups.at[i].series);
    for (size_t i = 0; i < own.len && status == OK; i++)
        status = tolerate(repository, read_index(repository, &own.at[i], out), out_damage);
    backup_names_sort(out);
    vec_done(&own);
    vec_done(&common);
    return status;
}

/* A name enters its index after its manifest is written, and leaves before that is removed. So a
 * name is lost only if the index has it before and after a listing that lacks it. */
static Status confirm(Repository *repository, const BackupNames *suspects, BackupNames *out,
                      Buf *out_damage) {
    BackupNames after = {0};
    Repository now;
    repository_init(&now, repository->target, slice_of_text(repository->folder));
    Status status = repository_list(&now);
    if (status == OK)
        status = read_all(&now, &after, out_damage);
    for (size_t i = 0; status == OK && i < suspects->len; i++)
        if (backup_names_have(&after, &suspects->at[i]) &&
            !backup_names_have(&now.backups, &suspects->at[i]))
            vec_push(out, suspects->at[i]);
    repository_done(&now);
    vec_done(&after);
    return status;
}

Status repository_index_find_lost(Repository *repository, BackupNames *out) {
    BackupNames names = {0};
    Buf damage = {0};
    Status status = read_all(repository, &names, &damage);
    for (size_t i = names.len; i-- > 0;)
        if (backup_names_have(&repository->backups, &names.at[i]))
            vec_remove_ordered(&names, i);
    if (status == OK && names.len)
        status = confirm(repository, &names, out, &damage);
    if (status == OK && damage.len)
        status = target_fail(repository->target, ERR_CORRUPT, "%s", buf_text(&damage));
    vec_done(&names);
    buf_done(&damage);
    return status;
}
