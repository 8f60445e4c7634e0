/* LeaseOps: leases (extension/lease.h) as the streams see them, which know nothing else of them.
 * One table for all, in JetStream.leases. Only what asks for a lease, and streams that have some,
 * pay for it.
 *
 * A stream that *keeps* its leases removes none for max_age, max_msgs, max_bytes or its retention.
 * Releases below LIMITS_LEVEL do remove them, so that rule begins with an entry of the stream, and
 * then lasts. The leader proposes it before the first lease, or as soon as the level allows. */
#pragma once

#include "stream/write/stream_write.h"

typedef struct LeaseOps {
    /* The leader refuses a lease whose end the stream could not store. */
    ApiError (*admit)(Stream *stream, const PubHeaders *ask);
    /* What headers ask of a lease, decided from the state. *out_current: set with
     * JSStreamWrongLastSequenceErrF. */
    ApiError (*check)(const PubCase *pub, uint64_t *out_current);
    /* A message was stored as seq; before: the one that was the subject's last. */
    void (*on_stored)(Stream *stream, const StoreMsg *msg, uint64_t before, uint64_t seq);
    size_t (*count)(const Stream *stream);
    bool (*has)(const Stream *stream, uint64_t seq);
    /* Proposes that the stream keeps its leases, unless it does or the level is too low. time_ns:
     * of the entry that follows. */
    void (*propose_keeping)(Stream *stream, int64_t time_ns);
    /* The message is gone. */
    void (*forget)(Stream *stream, uint64_t seq);
    /* RECORD_REFRESH; call may be NULL, is taken. */
    void (*apply_refresh)(Stream *stream, const Record *record, ApiCall *call);
    /* Proposes one by which seq, the subject's last message, expires then; INT64_MAX: never. */
    void (*propose_due)(Stream *stream, Slice subject, uint64_t seq, int64_t due_ns);
    /* The clock went back: what was refreshed later than now_ns counts as refreshed then. Its
     * sequences are added to moved, unless that is NULL. */
    void (*set_back)(Stream *stream, int64_t now_ns, Map64 *moved);
    /* The clock is back at from_ns, where that step began: lease seq counts as refreshed then. */
    void (*undo_set_back)(Stream *stream, uint64_t seq, int64_t from_ns);
    /* A mirror is promoted: its leases, which have rested, count as refreshed at now_ns. */
    void (*restart)(Stream *stream, int64_t now_ns);
    /* After recovery: looks who listens, sets the timer. */
    void (*start)(Stream *stream);
    /* Another server looks after them. */
    void (*stop)(Stream *stream);
    /* All messages are gone, or the stream is: there are no leases any more. */
    void (*free)(Stream *stream);
    /* Section of the checkpoint. */
    void (*save)(Stream *stream, Buf *out);
    Status (*load)(Stream *stream, Slice bytes);
} LeaseOps;

/* Whether a restored or mirrored message with these headers is to be a lease in this stream. */
bool stream_copy_is_leased(const Stream *stream, const PubHeaders *ask);

/* ---- clock_step.c ---- */

/* Lease seq has another due, or is gone, so no earlier step of the clock is undone for it. */
void clock_step_forget_lease(Stream *stream, uint64_t seq);

/* ---- stream_limits.c ---- */

bool stream_keeps_leases(const Stream *stream);
/* Message seq is a lease, and the stream keeps its leases. */
static inline bool stream_is_kept_lease(const Stream *stream, uint64_t seq) {
    return stream->leases && stream_keeps_leases(stream) && stream->js->leases->has(stream, seq);
}
/* As stream_passes_by, but a lease is stored all the same. ask may be NULL. */
static inline bool stream_is_unwanted(const Stream *stream, Slice subject, const PubHeaders *ask) {
    return stream_passes_by(stream, subject) &&
           !(ask && ask->lease.len && stream_keeps_leases(stream));
}
void stream_begin_keeping_leases(Stream *stream);
/* A newer message of its subject has ended the kept lease seq, so the limits apply to it again. */
void stream_end_kept_lease(Stream *stream, uint64_t seq);
/* The message that max_msgs and max_bytes remove next; 0: none. A stream that keeps its leases also
 * keeps its newest message, or one that is full of leases would acknowledge writes and drop them.
 */
uint64_t stream_first_evictable(Stream *stream);
/* Section of the checkpoint. */
void stream_keeping_save(Stream *stream, Buf *out);
Status stream_keeping_load(Stream *stream, Slice bytes);

static inline void leases_save(Stream *stream, Buf *out) {
    stream->js->leases->save(stream, out);
}
static inline Status leases_load(Stream *stream, Slice bytes) {
    return stream->js->leases->load(stream, bytes);
}
