/* Implements consumer/consumer_stream.h: the calls from consumers up to their stream. */
#include "stream/consumer/consumer_stream.h"
#include "stream/write/expired.h"
#include "stream/write/roster.h"
#include "stream/write/stream_job.h"
#include "stream/write/stream_write.h"

void stream_propose_consumer(Stream *stream, const ConsumerProposal *proposal) {
    ASSERT_HOME(&stream->group);
    Record draft = {.type = proposal->type,
                    .time_ns = stream_clock(stream),
                    .subject = proposal->name,
                    .payload = proposal->payload};
    ProposalContext context = {
        .kind = PROPOSED_CONSUMER, .data = proposal->ack_replies, .pointer = proposal->call};
    JournalGroup *group =
        stream_uses_roster(stream) ? roster_group(stream->js, stream->group.id) : &stream->group;
    journal_append(stream->js->journal, group, &draft, &context, true);
}

bool stream_log_works(const Stream *stream) {
    return journal_health(stream->js->journal) != ERR_IO;
}

bool stream_may_delay_deliveries(const Stream *stream) {
    return stream->group.replica && stream->config->num_replicas > 1 &&
           stream->js->options->journal.log.sync_interval_ns == 0 &&
           !map64_get(&stream->js->step_downs, stream->group.id);
}

uint64_t stream_first_unaged(Stream *stream) {
    return stream_skip_aged(stream, stream->state.first_seq);
}

void stream_on_consumed(Stream *stream, Consumer *consumer, uint64_t seq) {
    (void)consumer;
    if (stream->config->retention != RETENTION_LIMITS)
        stream_drop_unless_needed(stream, seq);
}

void stream_on_many_consumed(Stream *stream, uint64_t *seqs, size_t count) {
    stream_job_add_acknowledged(stream, seqs, count);
}

void stream_on_consumer_gone(Stream *stream, const Filters *filters, uint64_t from) {
    if (stream->config->retention == RETENTION_INTEREST)
        stream_job_add_unwanted(stream, filters, from, UINT64_MAX);
}

void stream_on_skipped(Stream *stream, const Filters *filters, uint64_t from, uint64_t end) {
    if (stream->config->retention != RETENTION_LIMITS)
        stream_job_add_unwanted(stream, filters, from, end);
}
