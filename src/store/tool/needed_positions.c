#include "store/tool/needed_positions.h"

#include "io/disk.h"
#include "store/format/path.h"
#include "store/index_file/index_file.h"
#include "store/tool/store_scan.h"

typedef struct Listing {
    const char *dir;
    KeptFiles *files;
} Listing;

static void ignore_position(void *cookie, uint64_t seq, LogPosition place) {
}

static void on_name(void *cookie, const char *name, bool is_dir) {
    const Listing *listing = cookie;
    KeptFile file;

    if (is_dir || !kept_file_parse_positions(name, &file))
        return;
    const KeptFile index = {KEPT_INDEX_FILE, file.group, file.number};
    CLEANUP(path_free) char *index_path = kept_file_path(listing->dir, &index);
    CLEANUP(path_free) char *path = kept_file_path(listing->dir, &file);
    const uint64_t lost = index_file_read_places(index_path, ignore_position, NULL);
    if (lost && index_file_read_copied_places(path, ignore_position, NULL) != UINT64_MAX)
        vec_push(listing->files, file);
}

Status needed_positions_list(const char *dir, KeptFiles *files) {
    return disk_list(dir, on_name, &(Listing){dir, files});
}

Status needed_positions_copy(const char *dir, const char *to_dir, uint64_t *out_bytes) {
    CLEANUP(path_free) char *temporary = path_join(to_dir, "copy.tmp");
    KeptFiles files = {0};

    Status status = needed_positions_list(dir, &files);
    for (size_t i = 0; i < files.len && status == OK; i++) {
        CLEANUP(path_free) char *from = kept_file_path(dir, &files.at[i]);
        CLEANUP(path_free) char *to = kept_file_path(to_dir, &files.at[i]);
        status = store_scan_copy_file(from, to, temporary, out_bytes);
        if (status == ERR_NOT_FOUND) /* a running server no longer needs it */
            status = OK;
    }
    if (status == OK && files.len)
        status = disk_sync_dir(to_dir);
    vec_done(&files);
    return status;
}
