/* BackupStatus: how the backups to one target have gone, as monitoring shows it. The file
 * LAST_BACKUP in the store keeps it over a restart. */
#pragma once

#include "backup/manifest.h"
#include "base/buf.h"

typedef struct OwnCheck OwnCheck;

/* Times are wall times; 0: never. */
typedef struct BackupStatus {
    Buf target;              /* "<to>/<server>"; empty: none is configured */
    Buf endpoint;            /* tells buckets of one name apart */
    int64_t every_ns;        /* 0: no schedule. Not stored */
    int64_t since_ns;        /* when this target was first configured */
    int64_t last_success_ns; /* the last complete backup has all that was stored by then */
    int64_t last_attempt_ns; /* when the last one that has ended began */
    Buf last_error;          /* of that one; empty: none */
    BackupName last_name;    /* of the last complete one in a repository; number 0: none */
    uint64_t last_segment;   /* where that one's log ends; 0: not known */
    int64_t shortened_ns; /* when backups last went for lack of room; 0: they span `keep` again */
    int64_t oldest_ns;    /* of the backups, if shortened_ns is set */
    size_t streams_left_out; /* their backups are off. Not stored */
} BackupStatus;

void backup_status_copy(BackupStatus *to, const BackupStatus *from);
void backup_status_done(BackupStatus *status);

/* Both block. A file that is unreadable, or is of another target, changes nothing. */
void backup_status_load(BackupStatus *status, const char *store_dir);
MUST_CHECK Status backup_status_save(const BackupStatus *status, const char *store_dir);

/* Members of a JSON object. */
void backup_status_write_json(Buf *out, const BackupStatus *status);
void backup_status_write_metrics(Buf *out, const BackupStatus *status, Slice labels);
/* Appends to the warnings of /healthz, if backups fail, are overdue, or go for lack of room. */
void backup_status_write_warning(Buf *out, const BackupStatus *status);
/* This reports those troubles as findings, with the cause. It also adds one if there are no
 * backups. */
void backup_status_add_findings(const BackupStatus *status, OwnCheck *check);
