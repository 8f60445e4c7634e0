/* StreamSearch: finds the best copy of one stream in the backups of all servers. It restores each
 * store in turn, and keeps at most two at a time. In a repository it stops at a copy that has all
 * of the stream up to the time asked for. Blocks. */
#pragma once

#include "backup/target.h"
#include "store/tool/backup.h"
#include "takeover/standalone.h"

typedef struct StreamCopy {
    char *dir, *server;
    int64_t time_ns; /* it is the stream as of then */
    bool is_store_damaged;
    bool is_in_gap;        /* as in Download */
    Buf warnings;          /* lines */
    uint32_t rescue_epoch; /* of the stream's assignment */
    uint32_t group;
    Map64 next_indexes;   /* as in RestorePoint; empty unless the backup is of the chosen history */
    uint64_t history_id;  /* of the backup */
    StoredStream *stream; /* NULL: there is no copy */
    StoredStreamFacts facts;
} StreamCopy;

typedef struct StreamSearch {
    TargetSettings target; /* of all servers or of one; repositories or plain backups */
    Slice server;          /* empty: all */
    Slice account, name;
    RestorePoint point;
    Slice key_before;
    uint64_t history;     /* as in RestoreWish */
    const char *work_dir; /* exists, and is empty again after stream_search_done */
    const AtomicCount *is_stopped;

    /* Results. The texts are lines. */
    StreamCopy best;
    Buf problems; /* backups that cannot be read, and what the best copy may lack */
    Buf absences; /* why other backups have no copy */
    unsigned backups;
} StreamSearch;

void stream_search_run(StreamSearch *search);
void stream_search_done(StreamSearch *search);

bool stream_copy_is_whole(const StreamCopy *copy);
/* The copy is of another time than the one that was asked for. */
bool stream_search_misses_time(const StreamSearch *search, const StreamCopy *copy);
