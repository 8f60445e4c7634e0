/* On the leader, the commits of one name run in turn. Each expects the sequence of the description
 * that it has read, so of several in flight only one could succeed. */
#pragma once

#include "stream/message/stream_read.h"

enum { COMMITS_WAITING_MAX = 1000 }; /* for one name; further ones are refused */

/* Embedded in the commit. */
typedef struct CommitTurn {
    /* WAIT_READY: it is its turn, until commit_queue_leave. Else the stream has lost its lead or
     * goes, and the commit has left the queue. */
    Wait wait;
    struct CommitQueue *queue; /* private */
} CommitTurn;

/* The wait may end inside this call. False: too many wait. */
bool commit_queue_join(Stream *stream, Slice name, CommitTurn *turn);
/* Ends the turn; the next one may begin inside this call. Harmless if turn is in no queue. */
void commit_queue_leave(CommitTurn *turn);
