/* What a stream's assignment means on this server: how the stream becomes a replica,
 * when it stops, and whose messages it takes. On the stream's home. */
#pragma once

#include "journal/raft/replica.h"
#include "stream/config/assignment.h"
#include "stream/lifecycle/stream_lifecycle.h"

/* A stream has this if its replicas have changed since it was created. */
typedef struct StreamAssignment {
    Stream *stream;
    Timer found_timer;
    Timer surplus_timer; /* ends Stream.is_surplus */
    Assignment assignment;
    uint64_t own;
    StreamConfig *origin; /* before the change; NULL: it cannot be cancelled */
    /* An unreplicated stream becomes the first replica: it serves, and its entries wait until it
     * leads. */
    bool is_bootstrapping;
    /* The log lacks a part of that replica's state: a restart would change it. */
    bool needs_checkpoint;
    uint64_t checkpoint, checkpoint_ns; /* the one that it waits for; when it asked last */
    uint64_t forced_ns;                 /* when a rescue last made it the only member */

    /* The leader's, while it changes the members (catalog/meta/replica_probe.c). */
    JournalRead read;
    uint64_t asked_term, answered_term; /* of read */
    uint64_t confirmed_term;            /* by read, and by the meta group */
    uint64_t caught_up, caught_up_ns;   /* what it had applied then */
    uint64_t barrier;                   /* its index, after the last change of members; 0: none */
    bool lacks_quorum;
    bool is_verifying; /* it reads or repairs its messages before other replicas go */
} StreamAssignment;

/* Replicas are listed by age. An account pays for the oldest, as many as the stream is to have. */
bool stream_replica_is_surplus(const Assignment *assignment, uint64_t replica);

/* The replica may be any member of the stream's group. */
static inline bool stream_has_read_replica(const Stream *stream, uint64_t replica) {
    return stream->assigned && assignment_marks(&stream->assigned->assignment, replica) & MARK_READ;
}

static inline bool stream_is_read_replica(const Stream *stream) {
    return stream->assigned && stream_has_read_replica(stream, stream->assigned->own);
}

/* own: the replica of this server. Copies origin, which may be NULL. is_start: the store was just
 * read. */
void stream_assign(Stream *stream, const Assignment *assignment, uint64_t own,
                   const StreamConfig *origin, bool is_start);
/* Tries again what had to wait. */
void stream_assignment_tick(Stream *stream);
/* The store has the predecessor of the assigned replica. Checkpoints of 0.3.0 and earlier can be in
 * that state. The assigned replica is then lost, and has to be replaced too. */
bool stream_has_replaced_replica(const Stream *stream);
/* The first replica leads, or never will. False: the stream was not waiting for that. */
bool stream_end_bootstrap(Stream *stream, bool leads);
/* GroupOps.accepts */
bool stream_accepts(const JournalGroup *group, uint64_t from);
/* A started stream without a replica is outdated if its group was bootstrapped long ago, and this
 * copy is from the time before. */
bool stream_is_outdated(const Stream *stream);
void stream_assignment_free(Stream *stream);
