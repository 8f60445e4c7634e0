/* Makes a stream of a running server or cluster from what a BackupReader gives, and checks it. */
#pragma once

#include "admin/restore/stream_rename.h"
#include "admin/side.h"

typedef struct StreamRestore {
    Side *to;
    BackupReader *reader; /* open */
    StreamRename *rename;
    json_int_t replicas; /* 0: as many as it had. Afterwards: as many as it has */

    /* Results */
    json_int_t messages, consumers; /* in the backup */
    json_int_t objects;             /* that those messages describe, if it is an object bucket */
    json_int_t removed;             /* of those messages, by the stream's own rules */
    json_int_t next_seq;            /* that it jumps to; 0: it goes on from the backup's last */
    bool reuses_sequences;
    bool exists; /* also if a check has failed */
} StreamRestore;

/* False: the side's error is set. */
bool stream_restore_run(StreamRestore *restore);
