/* Finds the last deletion, purge or run of deletes of one stream in the logs of all servers'
 * backups. Its memory does not grow with them. Blocks. */
#pragma once

#include "command/stream_search.h"

typedef struct RemovalWish {
    Slice filter;    /* only removals of these subjects count; empty: all */
    bool if_deleted; /* nothing is searched if the newest backup has the stream */
} RemovalWish;

/* search names the stream and the backups; only what is up to its time counts. Appends a JSON
 * object with these members:
 *
 *   removals    the latest first, then the largest few of the day before the backups' end
 *   begin, end  of the log that was read; absent if there is no backup
 *   exists      with if_deleted: the newest backup has the stream
 *   unsure      the backups lack log in which a later removal, or its beginning, may lie
 *   problems    lines about that, and about damaged backups */
void removal_search_run(StreamSearch *search, RemovalWish wish, Buf *out);
