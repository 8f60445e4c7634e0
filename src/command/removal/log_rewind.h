/* LogRewind: reads the log in one server's backups from its end towards its beginning, and each
 * block once. It has one segment in memory. Of a repository it fetches the checkpoints of the first
 * backup and their log, and then one segment at a time. Blocks. */
#pragma once

#include "backup/restore_choice.h"
#include "catalog/store_summary.h"
#include "store/format/record.h"

typedef struct LogRewind LogRewind;

typedef struct RewindOps {
    /* It gets the catalog of the first backup, and of each one behind a gap. False: stop. */
    bool (*catalog)(LogRewind *rewind, const StoreSummary *summary, int64_t time_ns);
    void (*record)(LogRewind *rewind, const Record *record);
    /* Entries between the two times are missing or unreadable. from_ns 0: it is not known. */
    void (*gap)(LogRewind *rewind, int64_t from_ns, int64_t to_ns);
    /* A segment is read, and the log before it was written before time_ns. False: stop. */
    bool (*segment)(LogRewind *rewind, int64_t time_ns);
} RewindOps;

/* Embedded in its owner, who sets the first members. */
struct LogRewind {
    const RewindOps *ops;
    Slice key, key_before;

    /* Results */
    Buf damages;                /* lines; the caller frees it */
    int64_t end_ns, reached_ns; /* it has read the log between these */
    uint64_t bytes;
    bool is_cut; /* the backups are read, and the log began before them */

    /* Private */
    uint64_t next_block; /* it and the later ones are read */
    int64_t until_ns;    /* later entries belong to a past that a restore has given up */
    bool is_in_gap, is_stopped;
};

void log_rewind_plain(LogRewind *rewind, const char *path);
/* Begins with the backup that choice names. folder is made, and removed again. */
void log_rewind_repository(LogRewind *rewind, const Repositories *all, Repository *own,
                           const RestoreChoice *choice, char *folder);
