/* Finds the last deletion, purge or run of deletes of one stream in the logs of all servers'
 * backups, or the subjects that were removed since a time. Its memory grows only with those
 * subjects. Blocks. */
#pragma once

#include "command/removal/log_rewind.h"
#include "command/removal/removal_runs.h"
#include "command/stream_search.h"

typedef struct RemovalWish {
    Slice filter;     /* only removals of these subjects count; empty: all */
    bool if_deleted;  /* nothing is searched if the newest backup has the stream */
    int64_t since_ns; /* not 0: the subjects are wanted that were removed after that time */
} RemovalWish;

/* search names the stream and the backups; only what is up to its time counts. Appends a JSON
 * object with these members:
 *
 *   removals    the latest first, then the largest few of the day before the backups' end
 *   filters, hashes  with since_ns, in place of any removals (removed_keys.h)
 *   begin, end  of the log that was read; absent if there is no backup
 *   exists      with if_deleted: the newest backup has the stream
 *   unknown     none of the backups has or had the stream
 *   similar     the stream of a bucket with that name
 *   unsure      the backups lack log in which a later removal, or its beginning, may lie
 *   problems    lines about that, and about damaged backups */
void removal_search_run(StreamSearch *search, RemovalWish wish, Buf *out);

/* ---- shared with removal_list.h ---- */

enum { BACKUP_ROUND_S_MAX = 5 }; /* the backups of one round end so close together */

/* The name in a RECORD_STREAM_DELETE. Empty: the stream is not one of that account. */
Slice removal_deleted_stream(const Record *deletion, Slice account);
/* Behind the latest removal, the log before time_ns is still searched for others. */
bool removal_is_in_reach(const LogRewind *rewind, int64_t time_ns, uint64_t bytes_to_latest);
/* Reads one server's repository. Fails as restore_choose does; ERR_EXISTS adds a problem. */
Status removal_rewind(StreamSearch *search, LogRewind *rewind, const Repositories *all,
                      Repository *own);
/* Moves the damages of a finished rewind to the search's problems. */
void removal_take_damages(StreamSearch *search, LogRewind *rewind, const char *server);
void removal_write_gap(Buf *out, const char *server, const char *log, int64_t from_ns,
                       int64_t to_ns);
void removal_write_members(Buf *out, const Removal *removal);
