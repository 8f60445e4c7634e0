/* BackupJob: one backup of a store into a repository (repository.h), then retention. The store may
 * be in use: the job only reads its files. Blocks, on any thread but a worker. */
#pragma once

#include "backup/manifest.h"
#include "backup/target.h"
#include "store/format/cipher.h"

/* What the store's catalog says. A restore tells by it which backups belong together. */
typedef struct BackupIdentity {
    uint64_t cluster_id; /* members_cluster; 0: the catalog has no members */
    uint64_t source;     /* as in TargetSettings */
    bool has_streams;    /* in any account, on any server */
    Slice members;       /* of membership_write; borrowed */
    Slice left_out;      /* of catalog_write_left_out; borrowed */
    History history;     /* counts if it is later than that of the store's file */
    bool may_downgrade; /* its cluster is below INTEGRITY_LEVEL, so release 0.3 must read the backup
                         */
} BackupIdentity;

typedef struct BackupJob {
    const char *dir; /* of the store */
    TargetSettings target;
    Slice server;     /* its name, as configured; may be empty */
    int64_t keep_ns;  /* 0: no backup expires */
    int64_t every_ns; /* 0: there is no schedule */
    /* A server must give it. NULL: it is read from the store, which needs the key and reads the log
     * since the last checkpoint. */
    const BackupIdentity *identity;
    Slice key;                     /* of an encrypted store; may be empty */
    const Cipher *cipher;          /* or its data key. Without both, lost files go unnoticed */
    bool is_repair;                /* reads the chunks that it would reuse, then verifies all */
    const AtomicCount *is_stopped; /* may be NULL */
    BackupName last;               /* that this server made there; number 0: not known */
    bool is_retry;                 /* the one before it has failed */
} BackupJob;

typedef struct BackupResult {
    int code;        /* STORE_WHOLE; STORE_DAMAGED: it is made, but see error; STORE_NOT_DONE */
    Buf error;       /* one line, unless the code is STORE_WHOLE */
    Buf target;      /* "<to>/<server>" */
    int64_t time_ns; /* the backup has all that the store had by then */
    uint64_t bytes, bytes_written, last_block, last_segment, backups_removed;
    uint64_t removed_for_room; /* of backups_removed, before they expired */
    int64_t oldest_ns;         /* of the backups that are left; 0: not known */
    bool is_on_same_file_system;
    BackupName name;
    bool is_unchecked; /* as BACKUP_UNCHECKED */
} BackupResult;

/* Always sets *out_result. */
void backup_job_run(const BackupJob *job, BackupResult *out_result);
/* Makes no backup, but removes old ones from the store's volume if the store lacks room. Needs
 * job->identity. False: more calls are in vain until the next backup. Of *out_result it sets the
 * error, and what concerns removals. */
bool backup_job_make_room(const BackupJob *job, BackupResult *out_result);
/* One sentence for operators, without a path: old backups had to go. */
void backup_write_reach(Buf *out, int64_t oldest_ns);
/* The object that "holdwater backup --json" prints: done, error, time, target, bytes_written... */
void backup_result_write_json(Buf *out, const BackupResult *result);
void backup_result_done(BackupResult *result);
