/* Upload: sends the chunks of one backup, and makes its manifest.
 *
 * A pass takes a snapshot of the store and sends what the target lacks of it. The server goes on
 * meanwhile. If it recycles a segment before that is read, another pass follows, which reuses all
 * that was sent. Takes memory for one segment and a few chunks. */
#pragma once

#include "backup/backup_room.h"
#include "store/tool/store_scan.h"

typedef struct UploadRequest {
    Repository *repository; /* listed */
    ChunkSet *stored;       /* the series' chunks in the target; it is kept up to date */
    StoreScan *scan;
    Series series;
    bool is_repair;
    bool may_pack; /* else only if the previous backup has packed chunks */
    BackupRoom *room;
    Slice left_out; /* as in BackupIdentity; scan is unlocked if there are any */
} UploadRequest;

/* In the manifest's name this sets series, time, bytes, and the state to BACKUP_OK or
 * BACKUP_DAMAGED. It adds to *out_bytes_written, also after a failure; then target_error has the
 * reason. ERR_FULL means that the target has no room. */
MUST_CHECK Status upload_run(const UploadRequest *request, uint64_t *out_bytes_written,
                             Manifest *out_manifest);
/* Reads what upload_run would send, and writes nothing. ERR_FULL: it would not fit. */
MUST_CHECK Status upload_try(const UploadRequest *request);
