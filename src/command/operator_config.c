#include "command/operator_config.h"

#include <stdlib.h>

#include "base/mem.h"
#include "command/init/settings.h"
#include "command/own_server.h"
#include "io/disk.h"
#include "io/path_check.h"
#include "store/format/path.h"

enum { SETTINGS_BYTES_MAX = 1024 * 1024 };

static Status read_settings(const char *folder, Arena *arena, Buf *out_error, InitSettings *out) {
    CLEANUP(path_free) char *path = path_join(folder, "init.json");
    char *text;
    size_t len;
    Status status = disk_read_file(path, SETTINGS_BYTES_MAX, &text, &len);

    if (status != OK) {
        buf_printf(out_error, "cannot read %s: %s", path, status_text(status));
        return ERR_IO;
    }
    status = init_settings_parse(arena_copy(arena, slice_from(text, len)), arena, out_error, out);
    mem_free(text);
    if (status != OK)
        buf_printf(out_error, " (%s)", path);
    return status == OK ? OK : ERR_SYNTAX;
}

static Status find_beside(const char *folder, const InitSettings *settings, Buf *out_path,
                          Buf *out_error) {
    for (size_t i = 0; i < settings->host_count; i++) {
        buf_clear(out_path);
        buf_printf(out_path, "%s/../%.*s/holdwater.conf", folder, SLICE_ARG(settings->hosts[i]));
        if (path_state(buf_text(out_path)) != PATH_ABSENT)
            return OK;
    }
    buf_printf(out_error, "the files of the hosts are not beside %s", folder);
    return ERR_IO;
}

Status operator_config_find(const Arguments *arguments, Buf *out_path, Buf *out_error) {
    const char *folder = flag_text(arguments, "operator-dir");
    InitSettings settings = {0};

    if (!folder)
        folder = getenv("HOLDWATER_OPERATOR_DIR");
    if (!folder || !folder[0])
        return own_server_write_config(out_path) ? OK : ERR_NOT_FOUND;
    Arena *arena = arena_new_small();
    Status status = read_settings(folder, arena, out_error, &settings);
    if (status == OK)
        status = find_beside(folder, &settings, out_path, out_error);
    if (status != OK)
        buf_append_lit(out_error, ". Give TARGET or -c FILE");
    arena_free(arena);
    return status;
}
