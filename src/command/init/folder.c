#include "command/init/folder.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/mem.h"
#include "io/disk.h"
#include "io/path_check.h"

enum { FILE_BYTES_MAX = 4 << 20 }; /* a larger file is refused */

static Status fail(InitFolder *folder, const char *verb, const char *path) {
    return init_fail(folder->error, "cannot %s %s: %s", verb, path, strerror(errno));
}

static const char *path_of_part(const InitFolder *folder, Slice part) {
    return init_text(folder->arena, "%.*s/%.*s", SLICE_ARG(folder->path), SLICE_ARG(part)).ptr;
}

const char *init_folder_path(const InitFolder *folder, Slice part, const char *name) {
    return init_text(folder->arena, "%s/%s", path_of_part(folder, part), name).ptr;
}

Status init_folder_read(InitFolder *folder, const char *path, Slice *out_text) {
    char *text;
    size_t len;
    Status status = disk_read_file(path, FILE_BYTES_MAX, &text, &len);
    if (status == ERR_FULL)
        errno = EFBIG;
    if (status != OK)
        return fail(folder, "read", path);
    *out_text = arena_copy(folder->arena, slice_from(text, len));
    mem_free(text);
    return OK;
}

Status init_folder_read_optional(InitFolder *folder, const char *path, Slice *out_text) {
    if (path_state(path) != PATH_ABSENT)
        return init_folder_read(folder, path, out_text);
    *out_text = (Slice){0};
    return OK;
}

Status init_folder_check_absent(InitFolder *folder, Slice part) {
    const char *path = path_of_part(folder, part);
    const PathState state = path_state(path);
    if (state == PATH_PRESENT)
        return init_fail(
            folder->error,
            "%s exists already, and nothing was changed. Use --add-host or --renew for "
            "an existing cluster, and another --out for a new one",
            path);
    return state == PATH_ABSENT ? OK : fail(folder, "use", path);
}

void init_folder_put(InitFolder *folder, Slice part, const char *name, Slice text) {
    const InitFile file = {.folder = path_of_part(folder, part),
                           .path = init_folder_path(folder, part, name),
                           .text = arena_copy(folder->arena, text)};
    vec_push(&folder->files, file);
}

bool init_folder_preview(const InitFolder *folder, const char *path, Slice *out_text) {
    for (size_t i = folder->files.len; i-- > 0;) {
        if (strcmp(folder->files.at[i].path, path) == 0) {
            *out_text = folder->files.at[i].text;
            return true;
        }
    }
    Buf ignored = {0};
    InitFolder reader = {.arena = folder->arena, .error = &ignored};
    const Status status = init_folder_read(&reader, path, out_text);
    buf_done(&ignored);
    return status == OK;
}

static Status write_temporary(InitFolder *folder, InitFile *file) {
    file->has_made_folder = path_state(file->folder) == PATH_ABSENT;
    if (disk_make_dirs(file->folder) != OK)
        return fail(folder, "create", file->folder);
    file->temporary = init_text(folder->arena, "%s.%d", file->path, getpid()).ptr;
    if (disk_write_file(file->temporary, file->text, 0600) != OK)
        return fail(folder, "write", file->path);
    return OK;
}

static void remove_temporaries(const InitFolder *folder) {
    for (size_t i = folder->files.len; i-- > 0;) {
        const InitFile *file = &folder->files.at[i];
        if (file->temporary)
            (void)unlink(file->temporary);
        if (file->has_made_folder)
            (void)rmdir(file->folder);
    }
}

Status init_folder_commit(InitFolder *folder) {
    Status status = OK;
    (void)umask(077);
    for (size_t i = 0; i < folder->files.len && status == OK; i++)
        status = write_temporary(folder, &folder->files.at[i]);
    for (size_t i = 0; i < folder->files.len && status == OK; i++) {
        const InitFile *file = &folder->files.at[i];
        if (disk_rename(file->temporary, file->path) != OK || disk_sync_dir(file->folder) != OK)
            status = fail(folder, "write", file->path);
    }
    if (status != OK)
        remove_temporaries(folder);
    return status;
}
