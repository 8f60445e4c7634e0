/* The consumers that mirrors and sources read from. Where messages go with their acknowledgement,
 * such a consumer is durable and acknowledges by flow control. Elsewhere each request gets an
 * ephemeral one, whose name has a suffix. */
#include "base/nuid.h"
#include "stream/consumer/consumer.h"

enum { SUFFIX_LEN = 9 };

static Slice with_suffix(ConsumerSet *set, Slice text, Arena *arena) {
    char suffix[SUFFIX_LEN] = {'-'};
    Buf whole = {0};
    nuid_write(&set->home->rand, suffix + 1, SUFFIX_LEN - 1);
    buf_append(&whole, text);
    buf_append_bytes(&whole, suffix, sizeof suffix);
    text = arena_copy(arena, buf_slice(&whole));
    buf_done(&whole);
    return text;
}

static void make_durable(ConsumerConfig *config, Slice name) {
    config->direct = false;
    config->durable_name = name;
    config->ack_policy = ACK_FLOW_CONTROL;
    config->ack_wait_ns = config->max_deliver = config->inactive_threshold_ns = 0;
    config->deliver_policy = DELIVER_ALL;
    config->opt_start_seq = 0;
    config->has_opt_start_time = false;
}

Slice consumer_prepare_sourcing(ConsumerSet *set, ConsumerConfig *config, Slice name) {
    if (!config->direct || !config->sourcing || !name.len)
        return name;
    if (set->stream->config->retention == RETENTION_LIMITS)
        return with_suffix(set, name, config->arena);
    make_durable(config, name);
    return name;
}

/* The name that its mirror or source has asked for; empty for every other consumer. */
static Slice requested_name(const Consumer *consumer) {
    Slice name = consumer_name(consumer);
    const ConsumerConfig *config = consumer_config(consumer);
    if (!config->direct || !config->sourcing || !consumer->push || consumer->is_deleting ||
        name.len <= SUFFIX_LEN || name.ptr[name.len - SUFFIX_LEN] != '-')
        return (Slice){0};
    return slice_from(name.ptr, name.len - SUFFIX_LEN);
}

/* Nobody listens to the durable consumer until the mirror or source misses the ephemeral one and
 * asks anew. */
static void replace_by_durable(Consumer *consumer, Slice name) {
    ConsumerSet *set = consumer->set;
    ConsumerConfig config = consumer_whole_config(consumer);
    config.arena = set->home->turn;
    config.name = name;
    config.deliver_subject = with_suffix(set, config.deliver_subject, config.arena);
    config.max_ack_pending = 0;
    make_durable(&config, name);
    if (consumer_set_ensure(set, &config))
        consumer_propose_delete(consumer, NULL);
}

void consumer_set_make_sourcing_durable(ConsumerSet *set) {
    for (size_t i = set->direct_count ? set->all.len : 0; i-- > 0;) {
        Slice name = requested_name(set->all.at[i]);
        if (name.len)
            replace_by_durable(set->all.at[i], name);
    }
}
