/* What consumers ask their stream to do. Implemented above them. */
#pragma once

#include "stream/consumer/consumer_set.h"

/* Proposes an entry of a consumer in the stream's group. call and ack_replies may be empty. */
typedef struct ConsumerProposal {
    RecordType type; /* RECORD_CONSUMER_PUT, _DELETE, _STATE, _RESTORE */
    Slice name, payload;
    ApiCall *call;     /* answered by consumer_apply */
    Slice ack_replies; /* RECORD_CONSUMER_STATE: reply subjects to answer with an empty message, NUL
                          separated */
} ConsumerProposal;
void stream_propose_consumer(Stream *stream, const ConsumerProposal *proposal);
/* False: what is proposed now is refused for certain. */
bool stream_log_works(const Stream *stream);
/* Entries wait for syncs, other replicas would take over, and no step-down is under way. */
bool stream_may_delay_deliveries(const Stream *stream);
/* The stream logs only the definitions of its consumers, in a roster (write/roster.h). */
bool stream_uses_roster(const Stream *stream);
bool stream_roster_has(const Stream *stream, Slice name);
/* A follower lags if a live leader would serve its consumers better. has_progress says that it has
 * applied entries of late. */
bool stream_lags_behind_leader(Stream *stream, bool has_progress);
/* Only a leader removes what max_age has left: the first sequence behind such messages. */
uint64_t stream_first_unaged(Stream *stream);
/* The messages that a touch has given another time to live: sequence -> due_ns. */
const Map64 *stream_given_dues(const Stream *stream);

/* A consumer has finished with seq (acked, termed, or delivered with ack none), from an applied
 * entry: on interest and work-queue streams the message goes when nobody else needs it. */
void stream_on_consumed(Stream *stream, Consumer *consumer, uint64_t seq);
/* This works like stream_on_consumed for each of seqs, which it takes (mem_free). Very many go in
 * steps. */
void stream_on_many_consumed(Stream *stream, uint64_t *seqs, size_t count);
/* A consumer is gone, or its filters changed, and what they cover from that sequence on it needed:
 * interest streams drop what nobody needs any more. */
void stream_on_consumer_gone(Stream *stream, const Filters *filters, uint64_t from);
/* A reset has taken a consumer from one sequence forward to end: as stream_on_consumed, for each
 * message between that its filters cover. */
void stream_on_skipped(Stream *stream, const Filters *filters, uint64_t from, uint64_t end);
/* On the leader: the server with a read replica in the cluster of that server, if it is reached;
 * else 0. */
uint32_t stream_read_server_near(const Stream *stream, uint32_t server);
/* It is no read replica. */
bool stream_is_voting_replica(const Stream *stream);
/* It is a read replica that reaches no voter. It serves what it has, even if it knows of more. */
bool stream_is_cut_off_read_replica(const Stream *stream);
