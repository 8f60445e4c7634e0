/* SnapshotFile: writes a stream that no longer changes to a folder (store/format/archive_dir.h), a
 * part at a time on offload. It tries until it succeeds, or until an operator creates the file
 * <folder>.skip. It leaves the log room on the disk. On the stream's home. */
#pragma once

#include "stream/message/stream_read.h"

typedef struct SnapshotFile SnapshotFile;

/* OK: the archive is durable, perhaps since an earlier run. ERR_CLOSED: it was skipped. After these
 * two the owner frees the file. Any other status is that of an attempt that has failed. */
typedef void SnapshotFileReport(void *cookie, Status status);

/* Keeps path. */
SnapshotFile *snapshot_file_new(Stream *stream, const char *path, SnapshotFileReport *report,
                                void *cookie);
/* After the last report, or after offload was stopped. NULL-safe. */
void snapshot_file_free(SnapshotFile *file);
