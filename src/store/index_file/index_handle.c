#include "store/index_file/index_handle.h"

#include "base/list.h"
#include "base/map.h"
#include "base/mem.h"
#include "io/file_limit.h"
#include "io/lock.h"

enum { DESCRIPTOR_SHARE = 4 };

struct IndexHandle {
    char *path;
    DiskFile *file; /* NULL: closed */
    unsigned users;
    bool is_kept_open;
    Link link; /* in handles.idle, while it is open and has no user */
};

static struct {
    Lock lock; /* of all handles; held while a file is opened, but not while it is read */
    List idle; /* the longest idle one first */
    Map by_path;
    uint64_t open_count;
} handles = {.lock = LOCK_INITIALIZER, .idle = {&handles.idle, &handles.idle}};

IndexHandle *index_handle_new(const char *path) {
    IndexHandle *handle = mem_zalloc(sizeof *handle);
    handle->path = slice_to_text(slice_of_text(path));
    link_init(&handle->link);

    lock_take(&handles.lock);
    (void)map_remove(&handles.by_path, slice_of_text(path)); /* its key is another handle's */
    (void)map_put(&handles.by_path, slice_of_text(handle->path), handle);
    lock_give(&handles.lock);
    return handle;
}

void index_handle_free(IndexHandle *handle) {
    if (!handle)
        return;
    lock_take(&handles.lock);
    list_remove(&handle->link);
    handles.open_count -= handle->file != NULL;
    if (map_get(&handles.by_path, slice_of_text(handle->path)) == handle)
        (void)map_remove(&handles.by_path, slice_of_text(handle->path));
    if (handles.by_path.len == 0) {
        map_done(&handles.by_path);
        handles.by_path = (Map){0};
    }
    lock_give(&handles.lock);
    disk_close(handle->file); /* slow if that frees a removed file */
    mem_free(handle->path);
    mem_free(handle);
}

const char *index_handle_path(const IndexHandle *handle) {
    return handle->path;
}

static bool close_an_idle_one(void) {
    Link *link = list_pop_front(&handles.idle);
    if (!link)
        return false;
    IndexHandle *handle = CONTAINER_OF(link, IndexHandle, link);
    disk_close(handle->file);
    handle->file = NULL;
    handles.open_count--;
    return true;
}

static Status open_file(IndexHandle *handle) {
    Status status;
    do
        status = disk_open(handle->path, DISK_READ, &handle->file);
    while (status == ERR_FULL && close_an_idle_one());
    if (status == OK && ++handles.open_count > file_limit_kept() / DESCRIPTOR_SHARE)
        (void)close_an_idle_one();
    return status;
}

static Status add_user(IndexHandle *handle) {
    const Status status = handle->file ? OK : open_file(handle);
    if (status == OK) {
        list_remove(&handle->link);
        handle->users++;
    }
    return status;
}

Status index_handle_take(IndexHandle *handle, DiskFile **out_file) {
    lock_take(&handles.lock);
    const Status status = add_user(handle);
    if (status == OK)
        *out_file = handle->file;
    lock_give(&handles.lock);
    return status;
}

void index_handle_give(IndexHandle *handle) {
    lock_take(&handles.lock);
    if (--handle->users == 0)
        list_push_back(&handles.idle, &handle->link);
    lock_give(&handles.lock);
}

Status index_handle_read(IndexHandle *handle, void *to, size_t len, uint64_t offset) {
    DiskFile *file;
    Status status = index_handle_take(handle, &file);
    if (status == OK) {
        status = disk_read(file, to, len, offset);
        index_handle_give(handle);
    }
    return status == ERR_NOT_FOUND || status == ERR_RANGE ? ERR_CORRUPT : status;
}

Status index_handle_keep_open(const char *path) {
    lock_take(&handles.lock);
    IndexHandle *handle = map_get(&handles.by_path, slice_of_text(path));
    const Status status = handle ? add_user(handle) : OK;
    if (handle && status == OK)
        handle->is_kept_open = true;
    lock_give(&handles.lock);
    return status == ERR_FULL ? ERR_FULL : OK;
}

bool index_handle_is_kept_open(const IndexHandle *handle) {
    lock_take(&handles.lock);
    const bool is_kept_open = handle->is_kept_open;
    lock_give(&handles.lock);
    return is_kept_open;
}
