/* The tier of its account's limits in which a consumer counts: that of its own replicas. */
#pragma once

#include "stream/consumer/consumer.h"

/* 1 to JETSTREAM_TIERS. Where the account lacks that tier, the consumer counts in its stream's. */
static inline unsigned consumer_tier_for(const Stream *stream, int64_t replicas, bool is_durable) {
    const StreamConfig *config = stream->config;
    const JetStreamAccountLimits *limits =
        jetstream_limits(stream->js->options, account_index(stream->account));
    if (replicas == 0 && !is_durable)
        replicas = 1;
    bool follows = replicas == 0 || replicas > config->num_replicas ||
                   config->retention != RETENTION_LIMITS ||
                   jetstream_tier(limits, replicas)->is_absent;
    return jetstream_tier_of(follows ? config->num_replicas : replicas);
}

static inline unsigned consumer_tier(const Consumer *consumer) {
    return consumer_tier_for(consumer_stream(consumer), consumer_config(consumer)->num_replicas,
                             consumer->is_durable);
}
