#include "store/format/restored_file.h"

#include "base/mem.h"
#include "io/disk.h"
#include "proto/json.h"
#include "store/format/path.h"

enum { FILE_BYTES_MAX = 4096 };

static const char name[] = "RESTORED";

static const JsonField rows[] = {
    JSON_ROW(RestoredFile, time_ns, "time_ns", JSON_INT),
    JSON_ROW(RestoredFile, at_ns, "at_ns", JSON_INT, .flags = JSON_OMIT_EMPTY),
    JSON_ROW(RestoredFile, block, "block", JSON_UINT, .flags = JSON_OMIT_EMPTY),
    JSON_ROW(RestoredFile, is_latest, "latest", JSON_BOOL, .flags = JSON_OMIT_EMPTY),
};
static const JsonSchema schema = JSON_SCHEMA("RestoredFile", rows);

Status restored_file_read(const char *dir, RestoredFile *out_file) {
    CLEANUP(path_free) char *path = path_join(dir, name);
    RestoredFile file = {0};
    char *text;
    size_t len;
    Status status = disk_read_file(path, FILE_BYTES_MAX, &text, &len);
    if (status != OK)
        return status;
    Arena *arena = arena_new_small();
    status = json_read(slice_from(text, len), &schema, JSON_LOOSE, arena, &file, NULL);
    arena_free(arena);
    mem_free(text);
    if (status != OK)
        return ERR_CORRUPT;
    *out_file = file;
    return OK;
}

Status restored_file_write(const char *dir, const RestoredFile *file) {
    CLEANUP(path_free) char *path = path_join(dir, name);
    Buf text = {0};
    json_write(&text, &schema, file);
    buf_append_char(&text, '\n');
    Status status = disk_write_file(path, buf_slice(&text), 0600);
    buf_done(&text);
    return status;
}

Status restored_file_remove(const char *dir) {
    CLEANUP(path_free) char *path = path_join(dir, name);
    Status status = disk_remove(path);
    return status == OK ? disk_sync_dir(dir) : status;
}
