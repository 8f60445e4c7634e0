#include "store/format/server_file.h"

#include "base/mem.h"
#include "io/disk.h"
#include "proto/json.h"
#include "store/format/path.h"

enum { FILE_BYTES_MAX = 64 * 1024 };

static const char name[] = "SERVER";

static const JsonField rows[] = {
    JSON_ROW(ServerFile, server, "server", JSON_STRING),
    JSON_ROW(ServerFile, cluster, "cluster", JSON_STRING),
    JSON_ROW(ServerFile, store_dir, "store_dir", JSON_STRING),
};
static const JsonSchema schema = JSON_SCHEMA("ServerFile", rows);

ServerFile server_file_read(const char *dir, Arena *arena) {
    CLEANUP(path_free) char *path = path_join(dir, name);
    ServerFile file = {0};
    char *text;
    size_t len;
    if (disk_read_file(path, FILE_BYTES_MAX, &text, &len) != OK)
        return file;
    Slice json = arena_copy(arena, slice_from(text, len));
    mem_free(text);
    return json_read(json, &schema, JSON_LOOSE, arena, &file, NULL) == OK ? file : (ServerFile){0};
}

Status server_file_write(const char *dir, const ServerFile *file) {
    CLEANUP(path_free) char *path = path_join(dir, name);
    Arena *arena = arena_new_small();
    const ServerFile old = server_file_read(dir, arena);
    const bool is_same = slice_equal(old.server, file->server) &&
                         slice_equal(old.cluster, file->cluster) &&
                         slice_equal(old.store_dir, file->store_dir);
    Buf text = {0};
    json_write(&text, &schema, file);
    buf_append_char(&text, '\n');
    Status status = is_same ? OK : disk_write_file(path, buf_slice(&text), 0600);
    buf_done(&text);
    arena_free(arena);
    return status;
}
