#include "store/format/jump_file.h"

#include "base/mem.h"
#include "io/disk.h"
#include "proto/json.h"
#include "store/format/path.h"

enum { FILE_BYTES_MAX = 4096 };

static const char name[] = "JUMP";

typedef struct JumpFile {
    int64_t time_ns;
} JumpFile;

static const JsonField rows[] = {JSON_ROW(JumpFile, time_ns, "time_ns", JSON_INT)};
static const JsonSchema schema = JSON_SCHEMA("JumpFile", rows);

Status jump_file_read(const char *dir, int64_t *out_time_ns) {
    CLEANUP(path_free) char *path = path_join(dir, name);
    JumpFile file = {0};
    char *text;
    size_t len;
    Status status = disk_read_file(path, FILE_BYTES_MAX, &text, &len);
    if (status != OK)
        return status;
    Arena *arena = arena_new_small();
    status = json_read(slice_from(text, len), &schema, JSON_LOOSE, arena, &file, NULL);
    arena_free(arena);
    mem_free(text);
    if (status != OK || file.time_ns <= 0)
        return ERR_CORRUPT;
    *out_time_ns = file.time_ns;
    return OK;
}

Status jump_file_write(const char *dir, int64_t time_ns) {
    CLEANUP(path_free) char *path = path_join(dir, name);
    Buf text = {0};
    json_write(&text, &schema, &(JumpFile){time_ns});
    buf_append_char(&text, '\n');
    Status status = disk_write_file(path, buf_slice(&text), 0600);
    buf_done(&text);
    return status;
}

Status jump_file_remove(const char *dir) {
    CLEANUP(path_free) char *path = path_join(dir, name);
    Status status = disk_remove(path);
    return status == OK ? disk_sync_dir(dir) : status;
}
