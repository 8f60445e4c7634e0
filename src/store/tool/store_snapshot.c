#include "store/tool/store_snapshot.h"

#include <errno.h>
#include <string.h>

#include "io/clock.h"
#include "store/format/path.h"
#include "store/tool/needed_positions.h"

enum { ATTEMPTS_MAX = 20, TEXT_BYTES_MAX = 64 * 1024 * 1024 };

typedef struct Opening {
    const char *dir;
    StoreSnapshot *snapshot;
    Status status;
} Opening;

/* An index file that goes while the checkpoints stay is not theirs, or is of a deleted stream. */
static void open_file(Opening *opening, KeptFile name) {
    CLEANUP(path_free) char *path = kept_file_path(opening->dir, &name);
    SnapshotFile file = {name};
    Status status = disk_open(path, DISK_READ, &file.file);
    if (status == OK) {
        status = disk_size(file.file, &file.bytes);
        vec_push(&opening->snapshot->files, file);
    }
    if (status != OK && status != ERR_NOT_FOUND)
        opening->status = status;
}

static void on_index_file(void *opening, const char *name, bool is_dir) {
    KeptFile file;
    if (!is_dir && kept_file_parse_index_name(name, ".run", &file))
        open_file(opening, file);
}

static Status open_files(const StoreScan *scan, StoreSnapshot *snapshot) {
    CLEANUP(path_free) char *folder = path_join(scan->dir, "idx");
    Opening opening = {scan->dir, snapshot, OK};
    for (size_t i = 0; i < scan->checkpoints.len; i++)
        open_file(&opening, (KeptFile){KEPT_CHECKPOINT, .number = scan->checkpoints.at[i]});
    Status status = disk_list(folder, on_index_file, &opening);
    return status == OK || status == ERR_NOT_FOUND ? opening.status : status;
}

static Status open_positions(const StoreScan *scan, const KeptFiles *files,
                             StoreSnapshot *snapshot) {
    Opening opening = {scan->dir, snapshot, OK};
    for (size_t i = 0; i < files->len; i++)
        open_file(&opening, files->at[i]);
    return opening.status;
}

/* Segments never grow, so a size from before the snapshot is an upper bound. */
static Map64 measure_segments(const StoreScan *scan) {
    Map64 sizes = {0};
    for (size_t i = 0; i < scan->segments.len; i++) {
        CLEANUP(path_free) char *path = store_scan_path(scan, scan->segments.at[i]);
        uint64_t bytes;
        if (path_file_bytes(path, &bytes) == OK && bytes)
            map64_put(&sizes, scan->segments.at[i], (void *)(uintptr_t)bytes);
    }
    return sizes;
}

static bool are_equal(const ScanNumbers *a, const ScanNumbers *b) {
    return slice_equal(slice_from(a->at, a->len * sizeof *a->at),
                       slice_from(b->at, b->len * sizeof *b->at));
}

/* The store keeps all that its checkpoints need, so equal listings before and after prove that
 * nothing is missing. */
static Status try_once(StoreScan *scan, const KeptFiles *positions, StoreSnapshot *snapshot) {
    snapshot->durable = scan->super.durable;
    Status status = store_scan_list(scan);
    if (status == OK)
        status = open_files(scan, snapshot);
    if (status == OK)
        status = open_positions(scan, positions, snapshot);
    ScanNumbers checkpoints = scan->checkpoints;
    snapshot->segments = scan->segments;
    scan->checkpoints = scan->segments = (ScanNumbers){0};
    snapshot->time_ns = clock_wall_ns();
    if (status == OK)
        status = store_scan_list(scan);
    if (status == OK && !(are_equal(&checkpoints, &scan->checkpoints) &&
                          are_equal(&snapshot->segments, &scan->segments)))
        status = ERR_AGAIN;
    vec_done(&checkpoints);
    return status;
}

/* The other copy of SUPER has the key too, and a start writes SERVER anew. */
static bool is_dispensable(const char *name) {
    return slice_starts_with(slice_of_text(name), LIT("SUPER.")) || strcmp(name, "KEY") == 0 ||
           strcmp(name, "SERVER") == 0;
}

static Status read_text(const char *dir, const char *name, StoreSnapshot *snapshot) {
    CLEANUP(path_free) char *path = path_join(dir, name);
    SnapshotText text = {name};
    Status status = disk_read_file(path, TEXT_BYTES_MAX, &text.text, &text.len);
    if (status == OK)
        vec_push(&snapshot->texts, text);
    const bool is_unreadable = status == ERR_IO && errno == EIO;
    return status == ERR_NOT_FOUND || (is_unreadable && is_dispensable(name)) ? OK : status;
}

Status store_snapshot_open(StoreScan *scan, const char *const *small_files,
                           StoreSnapshot *out_snapshot) {
    StoreSnapshot snapshot = {0};
    KeptFiles positions = {0};
    const Status listed = needed_positions_list(scan->dir, &positions); /* too slow for each try */
    Status status = listed == OK ? store_scan_list(scan) : listed;
    const Map64 sizes = measure_segments(scan);
    if (status == OK)
        status = ERR_AGAIN;
    for (int i = 0; i < ATTEMPTS_MAX && status == ERR_AGAIN; i++) {
        store_snapshot_close(&snapshot);
        status = try_once(scan, &positions, &snapshot);
    }
    snapshot.sizes = sizes;
    vec_done(&positions);
    for (size_t i = 0; small_files[i] && status == OK; i++)
        status = read_text(scan->dir, small_files[i], &snapshot);
    if (status == OK)
        status = super_read(scan->dir, &scan->super, &scan->is_super_half);
    if (status == OK)
        *out_snapshot = snapshot;
    else
        store_snapshot_close(&snapshot);
    return status;
}

bool store_snapshot_is_shortened(const StoreSnapshot *snapshot, const StoreScan *scan) {
    const uint64_t known = (uintptr_t)map64_get(&snapshot->sizes, scan->segment);
    const uint64_t bytes = known ? known : UINT64_MAX;
    return scan->bytes_len < bytes && store_scan_is_shortened(scan, scan->segment, bytes);
}

void store_snapshot_close(StoreSnapshot *snapshot) {
    for (size_t i = 0; i < snapshot->files.len; i++)
        disk_close(snapshot->files.at[i].file);
    for (size_t i = 0; i < snapshot->texts.len; i++)
        mem_free(snapshot->texts.at[i].text);
    vec_done(&snapshot->segments);
    map64_done(&snapshot->sizes);
    vec_done(&snapshot->files);
    vec_done(&snapshot->texts);
}
