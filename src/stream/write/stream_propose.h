/* What is proposed to a stream beside publishes. */
#pragma once

#include "stream/message/stream_read.h"

/* The call is answered (api_reply_...) when the entry is applied or refused; takes call.
 */
void stream_propose_delete(Stream *stream, uint64_t seq, bool erase, ApiCall *call);
void stream_propose_purge(Stream *stream, Slice filter, uint64_t below_seq, uint64_t keep,
                          ApiCall *call);
/* receipt: as write_receipt_write has it, or empty. It counts if the purge removes a message. */
void stream_propose_purge_with_receipt(Stream *stream, Slice filter, uint64_t below_seq,
                                       Slice receipt, ApiCall *call);

/* When a restored message ends, beyond its Nats-TTL. */
typedef struct CopyEnd {
    int64_t due_ns; /* as a touch has given it (stream_set_due); 0: none has */
    bool is_leased; /* the lease of its headers begins anew with the entry */
} CopyEnd;

/* A message with its own sequence (above all that were proposed before; lower ones change nothing)
 * and time, from a mirror's origin or an archive: stored as it is, with nothing of it checked or
 * asked. Its subject, headers and payload together are at most STREAM_MESSAGE_BYTES_MAX. */
void stream_propose_copy(Stream *stream, const StoredMsg *msg, CopyEnd end);
/* Sequences up to seq hold nothing, if they are not taken yet. time_ns: of the last one; TIME_ZERO
 * = not known. */
void stream_propose_skip(Stream *stream, uint64_t seq, int64_t time_ns);

/* A message that an archive says is gone; a consumer as it has it (consumer_restore_write). */
void stream_propose_removed(Stream *stream, uint64_t seq);
void stream_propose_restored(Stream *stream, Slice consumer);
/* The payload of a RECORD_JUMP, after all messages of the archive. */
void stream_propose_restored_jump(Stream *stream, Slice jump);
