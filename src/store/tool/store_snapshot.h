/* StoreSnapshot: the files that a store had at one moment, while a server may use it.
 *
 * Checkpoints and index files are held open, so they stay readable however long a copy takes.
 * Segments cannot be held, as the server reuses their files. A copy that has read all of them is
 * complete; store_scan_read tells if one has gone, and store_snapshot_is_shortened if its end has.
 */
#pragma once

#include "base/map.h"
#include "io/disk.h"
#include "store/tool/store_scan.h"

typedef struct SnapshotFile {
    KeptFile name;
    DiskFile *file;
    uint64_t bytes;
} SnapshotFile;

typedef struct SnapshotText {
    const char *name;
    char *text;
    size_t len;
} SnapshotText;

typedef struct StoreSnapshot {
    int64_t time_ns;      /* the segments have all that was written by then, */
    uint64_t durable;     /* and this block */
    ScanNumbers segments; /* ascending */
    Map64 sizes;          /* of their files, by number */
    VEC(SnapshotFile) files;
    VEC(SnapshotText) texts;
} StoreSnapshot;

/* Reads scan->super anew, and into texts those of small_files (ends with NULL) that exist.
 * ERR_AGAIN: the store's files kept changing. */
MUST_CHECK Status store_snapshot_open(StoreScan *scan, const char *const *small_files,
                                      StoreSnapshot *out_snapshot);
/* The store may have given up the end of the segment read last since the snapshot. */
bool store_snapshot_is_shortened(const StoreSnapshot *snapshot, const StoreScan *scan);
void store_snapshot_close(StoreSnapshot *snapshot);
