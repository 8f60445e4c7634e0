#include "store/tool/kept_file.h"

#include <string.h>

#include "base/sort.h"
#include "io/disk.h"
#include "store/format/path.h"

void kept_file_write(Buf *out, const KeptFile *file) {
    unsigned long long number = file->number;
    if (file->kind == KEPT_SEGMENT)
        buf_printf(out, "log/%llu.log", number);
    else if (file->kind == KEPT_CHECKPOINT)
        buf_printf(out, "checkpoint.%llu", number);
    else if (file->kind == KEPT_POSITIONS)
        buf_printf(out, "positions.%llu.%llu", (unsigned long long)file->group, number);
    else
        buf_printf(out, "idx/%llu.%llu.run", (unsigned long long)file->group, number);
}

bool kept_file_parse_index_name(const char *name, const char *suffix, KeptFile *out_file) {
    const char *dot = strchr(name, '.');
    *out_file = (KeptFile){.kind = KEPT_INDEX_FILE};
    return dot && path_number_of(name, "", dot, &out_file->group) &&
           path_number_of(dot, ".", suffix, &out_file->number);
}

bool kept_file_parse(const char *path, KeptFile *out_file) {
    if (strncmp(path, "idx/", strlen("idx/")) == 0)
        return kept_file_parse_index_name(path + strlen("idx/"), ".run", out_file);
    *out_file = (KeptFile){.kind = KEPT_SEGMENT};
    if (path_number_of(path, "log/", ".log", &out_file->number))
        return true;
    out_file->kind = KEPT_CHECKPOINT;
    return path_number_of(path, "checkpoint.", "", &out_file->number);
}

bool kept_file_parse_positions(const char *path, KeptFile *out_file) {
    const Slice prefix = LIT("positions.");
    if (!slice_starts_with(slice_of_text(path), prefix) ||
        !kept_file_parse_index_name(path + prefix.len, "", out_file))
        return false;
    out_file->kind = KEPT_POSITIONS;
    return true;
}

char *kept_file_path(const char *target, const KeptFile *file) {
    Buf name = {0};
    kept_file_write(&name, file);
    char *path = path_join(target, buf_text(&name));
    buf_done(&name);
    return path;
}

typedef struct Listing {
    const char *target, *folder;
    KeptFiles *files;
    Status status;
} Listing;

static void on_name(void *cookie, const char *name, bool is_dir) {
    Listing *listing = cookie;
    Buf within = {0};
    KeptFile file;
    buf_printf(&within, "%s%s", listing->folder, name);
    bool is_kept = !is_dir && kept_file_parse(buf_text(&within), &file);
    buf_done(&within);
    if (!is_kept || listing->status != OK)
        return;
    if (file.kind == KEPT_SEGMENT) {
        CLEANUP(path_free) char *path = kept_file_path(listing->target, &file);
        listing->status = path_file_bytes(path, &file.bytes);
    }
    vec_push(listing->files, file);
}

Status kept_files_list(const char *target, KeptFiles *files) {
    static const char *const folders[] = {"", "log/", "idx/"};
    Listing listing = {.target = target, .files = files};
    for (size_t i = 0; i < sizeof folders / sizeof folders[0] && listing.status == OK; i++) {
        CLEANUP(path_free) char *path = path_join(target, folders[i]);
        listing.folder = folders[i];
        Status status = disk_list(path, on_name, &listing);
        if (status != OK && status != ERR_NOT_FOUND)
            return status;
    }
    return listing.status;
}

static int compare_names(const void *a, const void *b) {
    const KeptFile *x = a, *y = b;
    if (x->kind != y->kind)
        return x->kind < y->kind ? -1 : 1;
    return x->group != y->group ? compare_u64(&x->group, &y->group)
                                : compare_u64(&x->number, &y->number);
}

void kept_files_merge(KeptFiles *files) {
    size_t len = 0;
    sort_vec(files, compare_names);
    for (size_t i = 0; i < files->len; i++) {
        if (len == 0 || compare_names(&files->at[len - 1], &files->at[i]) != 0)
            files->at[len++] = files->at[i];
        else if (files->at[i].bytes > files->at[len - 1].bytes)
            files->at[len - 1] = files->at[i];
    }
    files->len = len;
}
