#include "stream/consumer/consumer_resume.h"

#include "io/clock.h"
#include "journal/raft/replica.h"
#include "stream/consumer/hosting_private.h"
#include "stream/consumer/listing.h"

/* Later, a start beyond the end of a dense stream is taken as it is asked for. */
#define RESUME_NS_MAX ((int64_t)300 * NS_PER_S)

/* A replica without a leader may merely be behind. */
bool consumer_starts_beyond_dense_end(const Stream *stream, uint64_t start, int64_t created_ns) {
    const Jump *jump = jumps_newest(&stream->jumps);
    return jump && jump->to == jump->from && start > stream_next_seq(stream) &&
           created_ns - RESUME_NS_MAX <= jump->time_ns && !stream->config->has_mirror &&
           (!stream->group.replica || journal_leader(&stream->group));
}

void consumer_resume_after_jump(Consumer *consumer) {
    const Jumps *jumps = &consumer_stream(consumer)->jumps;
    const Jump *newest = jumps_newest(jumps);
    const uint64_t start = consumer_config(consumer)->opt_start_seq;

    if (!newest || !start || consumer->delivered.dseq > 0 || !consumer_is_hosted(consumer))
        return;
    if (consumer_is_watcher(consumer) && jumps_is_lost(jumps, start - 1))
        consumer_reset_to_lasts(consumer); /* they replace the lost values */
    else if (consumer_starts_beyond_dense_end(consumer_stream(consumer), consumer->next_seq,
                                              consumer->created_ns))
        consumer_reset(consumer, newest->from + 1); /* others get the sequences that it has seen */
}

void consumers_resume_after_jump(Stream *stream) {
    const ConsumerSet *set = stream->serving->local ? stream->serving->local : stream->serving;

    for (size_t i = 0; i < set->all.len; i++)
        consumer_resume_after_jump(set->all.at[i]);
}
