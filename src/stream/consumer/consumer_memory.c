#include "stream/consumer/consumer_memory.h"

#include "io/clock.h"
#include "io/memory_share.h"
#include "journal/store_memory.h"

enum {
    /* For a consumer with acks: its first few pending messages, and a waiting pull. */
    PROMISED_BYTES = 512,
    /* The pending messages that all consumers of a full server divide. */
    RESERVE = 32 * 1024,
    /* A waiting pull counts as so many of them. */
    MESSAGES_PER_PULL = 16,
    /* The consumers of a work queue divide at least so many, as their acks free memory. */
    WORK_QUEUE_RESERVE = 1024,
    /* A stream may always have so many readers. */
    READERS_MIN = 16,
    ASK_AGAIN_MS = 1000,
};

void consumer_memory_promise(const Consumer *consumer) {
    if (consumer_tracks_acks(consumer))
        memory_share_take(PROMISED_TO_CONSUMERS, PROMISED_BYTES);
}

void consumer_memory_release(const Consumer *consumer) {
    if (consumer_tracks_acks(consumer))
        memory_share_give(PROMISED_TO_CONSUMERS, PROMISED_BYTES);
}

static bool is_work_queue(const Stream *stream) {
    return stream->config->retention == RETENTION_WORKQUEUE;
}

/* Watchers, listings and downloads are consumers too, and reads go on while publishes are refused.
 */
bool consumer_memory_admits(const ConsumerSet *set, const ConsumerConfig *config) {
    const Stream *stream = set->stream;
    const Journal *journal = stream->js->journal;
    const size_t count = set->all.len + set->creating.len;

    if (count == 0 && is_work_queue(stream))
        return true;
    if (config->durable_name.len && journal_lacks_memory(journal, &stream->group))
        return false;
    return count < READERS_MIN || !journal_is_out_of_memory(journal);
}

static bool is_short(const Stream *stream) {
    return journal_memory_state(stream->js->journal) >= MEMORY_WAIT ||
           journal_lacks_memory(stream->js->journal, &stream->group);
}

static bool has_its_part(const Consumer *consumer, size_t count) {
    const uint64_t consumers = memory_share_taken(PROMISED_TO_CONSUMERS) / PROMISED_BYTES;
    return count >= RESERVE / (consumers + 1) &&
           !(is_work_queue(consumer_stream(consumer)) &&
             count < WORK_QUEUE_RESERVE / (consumer->set->all.len + 1));
}

/* A message that has reached max_deliver is remembered too. No ack is to be expected for it, so it
 * counts only when nothing else can stop the growth. */
bool consumer_memory_stalls(Consumer *consumer) {
    const Stream *stream = consumer_stream(consumer);
    const Acks *acks = consumer->acks;

    if (!acks)
        return false;
    journal_note_memory_taken(stream->js->journal);
    if (!is_short(stream))
        return false;
    size_t count = acks->pending.count;
    if (journal_is_out_of_memory(stream->js->journal))
        count += acks->max_delivered.len;
    if (count == 0 || !has_its_part(consumer, count))
        return false;
    consumer_arm(consumer, consumer->home->now_ns + (uint64_t)ASK_AGAIN_MS * NS_PER_MS);
    return true;
}

bool consumer_memory_limits_pulls(const Consumer *consumer, size_t waiting) {
    Journal *journal = consumer_stream(consumer)->js->journal;

    if (waiting == 0)
        return false;
    journal_note_memory_taken(journal);
    return journal_is_out_of_memory(journal) && has_its_part(consumer, waiting * MESSAGES_PER_PULL);
}
