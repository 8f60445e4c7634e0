/* BackupThread: one backup by a running server. The thread has copies of all that it needs, and
 * neither logs nor sends mail. So the server can leave it behind if it hangs on a dead mount. */
#pragma once

#include "backup/backup_job.h"
#include "backup/backup_status.h"
#include "config/options.h"
#include "io/disk_share.h"

typedef struct BackupThread BackupThread;

typedef struct BackupOutcome {
    int code;            /* as of "holdwater backup" */
    Buf report;          /* its JSON */
    BackupStatus status; /* with this backup */
    Status saved;        /* of backup_status_save */
    Buf previous_target; /* where backup_dir's backup of an earlier store is now; empty: none */
    bool is_on_same_file_system;
    uint64_t removed_for_room; /* backups */
    bool may_free_more;        /* of backup_thread_make_room, whose error is the report */
} BackupOutcome;

/* Appends "<to>/<server>" of the backup block, or else of backup_dir; nothing without both. */
void backup_thread_write_target(Buf *out, const Options *options);

/* If the system has no thread to give, the backup is over at once and has failed. */
BackupThread *backup_thread_start(const Options *options, const char *store_dir, DiskShare *share,
                                  const Cipher *cipher, BackupIdentity identity,
                                  const BackupStatus *status);
/* Runs backup_job_make_room instead of a backup. */
BackupThread *backup_thread_make_room(const Options *options, const char *store_dir,
                                      BackupIdentity identity, const BackupStatus *status);
/* Runs earlier_data_search instead of a backup. Its text is the outcome's status.last_error. */
BackupThread *backup_thread_search(const Options *options, const char *store_dir,
                                   BackupIdentity identity);
/* NULL while it runs. Borrowed. */
const BackupOutcome *backup_thread_outcome(const BackupThread *thread);
/* Asks it to end soon, without saving its status. NULL-safe. */
void backup_thread_stop(BackupThread *thread);
/* Waits up to three seconds for its end. False: it runs on, and keeps its memory. NULL-safe. */
bool backup_thread_free(BackupThread *thread);
