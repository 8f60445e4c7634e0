/* StreamSearch: finds the best copy of one stream in the backups of all servers. It restores each
 * store in turn, and keeps at most two at a time. In a repository it stops at a copy that has all
 * of the stream up to the time asked for. Blocks. */
#pragma once

#include "backup/restore_choice.h"
#include "store/tool/backup.h"
#include "store/tool/left_out.h"
#include "takeover/standalone.h"

typedef struct StreamCopy {
    char *dir, *server;
    int64_t time_ns; /* it is the stream as of then */
    bool is_store_damaged;
    bool is_left_out;      /* it is empty, as its backups were off */
    bool is_in_gap;        /* as in Download */
    Buf warnings;          /* lines */
    uint32_t rescue_epoch; /* of the stream's assignment */
    uint32_t group;
    LeftOuts emptied;     /* as in Download */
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

typedef struct BackupVisitor BackupVisitor;
struct BackupVisitor {
    void (*plain)(BackupVisitor *visitor, const char *path, const char *server);
    /* False: no other is visited. */
    bool (*repository)(BackupVisitor *visitor, const Repositories *all, Repository *own);
    bool is_newest_first; /* of repositories; else they come by name */
};

/* Visits the backups of each server that the search names. A target that cannot be listed is one of
 * the search's problems. */
void stream_search_visit(StreamSearch *search, BackupVisitor *visitor);
RestoreWish stream_search_wish(const StreamSearch *search);
/* Adds a member with the lines of a result to a JSON object. */
void stream_search_write_lines(Buf *out, const char *name, Slice text);

void stream_search_run(StreamSearch *search);
void stream_search_done(StreamSearch *search);

bool stream_copy_is_whole(const StreamCopy *copy);
/* The copy is of another time than the one that was asked for. */
bool stream_search_misses_time(const StreamSearch *search, const StreamCopy *copy);
