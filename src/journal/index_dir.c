#include "journal/index_dir.h"

#include "base/arena.h"
#include "base/log.h"
#include "base/map.h"
#include "base/mem.h"
#include "io/disk.h"
#include "journal/journal_private.h"
#include "store/format/path.h"
#include "store/index_file/index_parity.h"
#include "store/index_file/index_positions.h"

typedef struct Sweep {
    Map needed; /* paths */
    const char *dir;
    uint64_t kept_bytes;
} Sweep;

IndexFolder journal_index_folder(const Journal *journal, uint32_t group) {
    return (IndexFolder){journal->store->index_dir, group, journal->store->dir};
}

void index_dir_note_needs(IndexFileNames *needed, const JournalGroup *group, Slice state) {
    if (!group->ops->index_files)
        return;
    const IndexFileList files = group->ops->index_files(state);
    for (size_t i = 0; i < files.len; i++)
        vec_push(needed, ((IndexFileName){group->id, files.at[i]}));
}

/* 0 when the file cannot be read. */
static uint64_t file_bytes(const char *path) {
    uint64_t bytes;
    return path_file_bytes(path, &bytes) == OK ? bytes : 0;
}

static void remove_unless_needed(void *cookie, const char *name, bool is_dir) {
    Sweep *sweep = cookie;
    Buf path = {0};
    buf_printf(&path, "%s/%s", sweep->dir, name);
    if (map_get(&sweep->needed, buf_slice(&path)))
        sweep->kept_bytes += file_bytes(buf_text(&path));
    else if (!is_dir &&
             (index_handle_keep_open(buf_text(&path)) != OK || disk_remove(path.ptr) != OK))
        LOG_DEBUG("unneeded index file not removed", "path=%s", path.ptr);
    buf_done(&path);
}

static void remove_positions_unless_needed(void *cookie, const char *name, bool is_dir) {
    if (index_positions_is_name(name) || index_parity_is_name(name))
        remove_unless_needed(cookie, name, is_dir);
}

/* Takes path. False: it was known. */
static bool add_needed(Sweep *sweep, Arena *arena, char *path) {
    const bool is_new = !map_get(&sweep->needed, slice_of_text(path));
    if (is_new)
        (void)map_put(&sweep->needed, arena_copy(arena, slice_of_text(path)), sweep);
    mem_free(path);
    return is_new;
}

/* An index file that is gone or corrupt is reported by whoever reads it. */
static void keep_positions(IndexFolder folder, uint64_t generation) {
    const Status status = index_positions_keep(folder, generation);
    if (status != OK && status != ERR_NOT_FOUND && status != ERR_CORRUPT)
        LOG_WARNING("positions file not written",
                    "dir=%s why=%s next=\"no data is lost; check the disk and its free space\"",
                    folder.store_dir, status_text(status));
}

uint64_t index_dir_sweep(const char *store_dir, const char *dir, const IndexFileNames *needed) {
    Sweep sweep = {.dir = dir};
    Arena *arena = arena_new();
    for (size_t i = 0; i < needed->len; i++) {
        const IndexFolder folder = {dir, needed->at[i].group, store_dir};
        const uint64_t generation = needed->at[i].generation;
        (void)add_needed(&sweep, arena, index_folder_path(folder, generation));
        (void)add_needed(&sweep, arena, index_parity_path(folder, generation));
        if (add_needed(&sweep, arena, index_positions_path(folder, generation)))
            keep_positions(folder, generation);
    }
    if (disk_list(dir, remove_unless_needed, &sweep) != OK)
        LOG_DEBUG("index files not listed", "dir=%s", dir);
    sweep.dir = store_dir;
    if (disk_list(store_dir, remove_positions_unless_needed, &sweep) != OK)
        LOG_DEBUG("positions files not listed", "dir=%s", store_dir);
    map_done(&sweep.needed);
    arena_free(arena);
    return sweep.kept_bytes;
}
