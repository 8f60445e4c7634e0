/* The end of a server's replica of a stream. Whenever the catalog takes one away, stream_discard
 * decides whether it may hold the last copy of acknowledged messages. Such a replica is written to
 * the store's bad/ before its data goes.
 *
 * A replica that differs from its leader is never overwritten in place. It stops, the catalog
 * replaces it, and so it ends here too. On the stream's home, or in recovery. */
#pragma once

#include "stream/config/assignment.h"
#include "stream/message/stream_read.h"

typedef enum RemovalCause {
    REMOVAL_DELETED,    /* a client has deleted the stream */
    REMOVAL_UNLISTED,   /* a snapshot of the catalog lacks the stream */
    REMOVAL_REASSIGNED, /* the stream goes on with other replicas */
    REMOVAL_LEFT_OUT,   /* a rescue went on without looking at this replica */
    REMOVAL_FAILOVER,   /* the same, in another cluster */
} RemovalCause;

typedef struct Removal {
    RemovalCause cause;
    int64_t deleted_ns; /* messages up to this time are meant to go */
    char account[128];  /* for the log: the server may lack it. A longer name is cut */
    /* After a failover, this is the last message that the stream is known to have kept, or 0. */
    uint64_t kept_seq;
    int64_t kept_time_ns;
} Removal;

/* The catalog applies a deletion that was proposed at proposed_ns. now_ns: 0 in recovery. */
Removal removal_of_deletion(Slice account, int64_t proposed_ns, int64_t now_ns);
/* The catalog takes a snapshot. */
Removal removal_of_snapshot(Slice account, const JournalGroup *catalog);
/* The replica `own` is in the assignment before, and not in the next. */
Removal removal_of_assignment(Slice account, const Assignment *before, const Assignment *next,
                              uint64_t own);

/* Takes stream. Its name and its group are free when this returns. */
void stream_discard(Stream *stream, const Removal *removal);

/* For the streams that are being written: stream_on_account; stream_free, after which the next
 * start writes them. */
void discarded_streams_on_accounts(JetStream *js);
void discarded_streams_free(JetStream *js);
