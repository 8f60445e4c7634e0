/* Finds open index files that another process has removed, cut or replaced. Reads would not: they
 * are served from the cache, or by a descriptor that outlives the name. The same round makes the
 * filters that files lack. */
#include "store/format/path.h"
#include "store/index_file/index_file_private.h"

/* The filters of so many subjects take a few tenths of a second. */
enum { FILTER_SUBJECTS_MAX = 4 * 1024 * 1024 };

static struct {
    Lock lock;  /* also held while a file loses a reference */
    List files; /* the next one to inspect first */
    AtomicCount count;
} open_files = {.lock = LOCK_INITIALIZER, .files = {&open_files.files, &open_files.files}};

void index_inspect_add(IndexFile *file) {
    lock_take(&open_files.lock);
    list_push_back(&open_files.files, &file->link);
    (void)atomic_count_add(&open_files.count, 1);
    lock_give(&open_files.lock);
}

bool index_inspect_unref(IndexFile *file) {
    lock_take(&open_files.lock);
    const bool is_last = atomic_count_sub(&file->refs, 1) == 0;
    if (is_last && link_is_listed(&file->link)) {
        list_remove(&file->link);
        (void)atomic_count_sub(&open_files.count, 1);
    }
    lock_give(&open_files.lock);
    return is_last;
}

uint64_t index_file_open_count(void) {
    return atomic_count_get(&open_files.count);
}

static IndexFile *ref_next(void) {
    lock_take(&open_files.lock);
    Link *link = list_pop_front(&open_files.files);
    IndexFile *file = link ? index_file_ref(CONTAINER_OF(link, IndexFile, link)) : NULL;
    if (link)
        list_push_back(&open_files.files, link);
    lock_give(&open_files.lock);
    return file;
}

/* NULL: none is certain. */
static const char *find_fault(const IndexFile *file) {
    DiskFile *named;
    IndexFileHead head;
    uint64_t bytes;

    Status status = disk_open(index_handle_path(file->handle), DISK_READ, &named);
    if (status != OK)
        return status == ERR_NOT_FOUND ? "it is missing" : NULL;
    status = index_file_head_read(named, &head, &bytes);
    disk_close(named);
    if (status == ERR_CORRUPT || (status == OK && head.head_checksum != file->head.head_checksum))
        return "its head or its size has changed";
    if (!file->parity.stripes && path_file_bytes(file->parity.path, &bytes) == ERR_NOT_FOUND)
        return "its parity file is missing";
    return NULL;
}

void index_file_inspect(uint64_t count_max) {
    uint64_t budget = FILTER_SUBJECTS_MAX;
    IndexFile *file;
    for (uint64_t n = 0; n < count_max && n < index_file_open_count() && (file = ref_next()); n++) {
        const char *fault = index_file_is_failing(file) ? NULL : find_fault(file);
        if (fault && !index_handle_is_kept_open(file->handle))
            index_blocks_note_fault(file, fault);
        index_filter_catch_up(file, &budget);
        index_file_unref(file);
    }
}
