#include "store/index_file/index_positions.h"

#include "base/log.h"
#include "base/mem.h"
#include "store/format/path.h"
#include "store/index_file/index_file_format.h"

enum {
    COPY_BYTES = 1024 * 1024,
    SYNC_BYTES = 8 * COPY_BYTES, /* so that the log's syncs never find much of it in their way */
};

static const char PREFIX[] = "positions.", TEMPORARY[] = "positions.tmp";

char *index_positions_path(IndexFolder folder, uint64_t generation) {
    Buf path = {0};
    buf_printf(&path, "%s/%s%u.%llu", folder.store_dir, PREFIX, folder.group,
               (unsigned long long)generation);
    (void)buf_text(&path);
    return path.ptr;
}

bool index_positions_is_name(const char *name) {
    Slice rest = slice_of_text(name), group;
    uint64_t number;
    if (!slice_starts_with(rest, slice_of_text(PREFIX)))
        return false;
    rest = slice_from_at(rest, strlen(PREFIX));
    return strcmp(name, TEMPORARY) == 0 ||
           (slice_cut(&rest, '.', &group) && slice_parse_u64(group, &number) == OK &&
            slice_parse_u64(rest, &number) == OK);
}

static bool is_copy_of(const char *path, const IndexFileHead *head) {
    DiskFile *file;
    IndexFileHead found;
    uint64_t bytes;
    if (disk_open(path, DISK_READ, &file) != OK)
        return false;
    const bool is_copy = disk_size(file, &bytes) == OK &&
                         bytes == sizeof found + head->sections[INDEX_FILE_PLACES].bytes &&
                         disk_read(file, &found, sizeof found, 0) == OK &&
                         memcmp(&found, head, sizeof found) == 0;
    disk_close(file);
    return is_copy;
}

static Status write_copy(DiskFile *from, IndexFileHead head, const char *path) {
    const IndexFileSection places = head.sections[INDEX_FILE_PLACES];
    DiskFile *to;
    Status status = disk_open(path, DISK_WRITE | DISK_CREATE | DISK_TRUNCATE, &to);
    if (status != OK)
        return status;
    char *bytes = mem_alloc(places.bytes < COPY_BYTES ? places.bytes + 1 : COPY_BYTES);
    status = disk_write(to, &(struct iovec){&head, sizeof head}, 1, 0);
    for (uint64_t at = 0; status == OK && at < places.bytes; at += COPY_BYTES) {
        const size_t len = places.bytes - at < COPY_BYTES ? places.bytes - at : COPY_BYTES;
        status = disk_read(from, bytes, len, places.at + at);
        if (status == OK)
            status = disk_write(to, &(struct iovec){bytes, len}, 1, sizeof head + at);
        if (status == OK && at && at % SYNC_BYTES == 0)
            status = disk_sync(to);
    }
    if (status == OK)
        status = disk_sync(to);
    mem_free(bytes);
    disk_close(to);
    return status;
}

static Status replace_copy(DiskFile *from, const IndexFileHead *head, const char *dir,
                           const char *path) {
    CLEANUP(path_free) char *temporary = path_join(dir, TEMPORARY);
    Status status = write_copy(from, *head, temporary);
    if (status == OK)
        status = disk_rename(temporary, path);
    if (status == OK)
        return disk_sync_dir(dir);
    if (disk_remove(temporary) != OK)
        LOG_DEBUG("unfinished positions file not removed", "path=%s", temporary);
    return status;
}

Status index_positions_keep(IndexFolder folder, uint64_t generation) {
    CLEANUP(path_free) char *source = index_folder_path(folder, generation);
    CLEANUP(path_free) char *path = index_positions_path(folder, generation);
    DiskFile *from;
    IndexFileHead head;
    uint64_t bytes;

    Status status = disk_open(source, DISK_READ, &from);
    if (status != OK)
        return status;
    status = index_file_head_read(from, &head, &bytes);
    if (status == OK && !is_copy_of(path, &head))
        status = replace_copy(from, &head, folder.store_dir, path);
    disk_close(from);
    return status;
}

Status index_positions_remove(IndexFolder folder, uint64_t generation) {
    CLEANUP(path_free) char *path = index_positions_path(folder, generation);
    const Status status = disk_remove(path);
    return status == OK ? disk_sync_dir(folder.store_dir) : status == ERR_NOT_FOUND ? OK : status;
}
