#include "journal/index_dir.h"

#include "base/arena.h"
#include "base/log.h"
#include "base/map.h"
#include "base/mem.h"
#include "io/disk.h"
#include "journal/journal_private.h"
#include "store/format/path.h"

typedef struct Sweep {
    Map needed; /* paths */
    const char *dir;
    uint64_t kept_bytes;
} Sweep;

IndexFolder journal_index_folder(const Journal *journal, uint32_t group) {
    return (IndexFolder){journal->store->index_dir, group};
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
    else if (!is_dir && disk_remove(buf_text(&path)) != OK)
        LOG_DEBUG("unneeded index file not removed", "path=%s", path.ptr);
    buf_done(&path);
}

uint64_t index_dir_sweep(const char *dir, const IndexFileNames *needed) {
    Sweep sweep = {.dir = dir};
    Arena *arena = arena_new();
    for (size_t i = 0; i < needed->len; i++) {
        char *path =
            index_folder_path((IndexFolder){dir, needed->at[i].group}, needed->at[i].generation);
        (void)map_put(&sweep.needed, arena_copy(arena, slice_of_text(path)), &sweep);
        mem_free(path);
    }
    if (disk_list(dir, remove_unless_needed, &sweep) != OK)
        LOG_DEBUG("index files not listed", "dir=%s", dir);
    map_done(&sweep.needed);
    arena_free(arena);
    return sweep.kept_bytes;
}
