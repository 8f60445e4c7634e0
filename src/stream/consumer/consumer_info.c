/* Writes consumer info for the API. */
#include "proto/headers.h"
#include "proto/json_members.h"
#include "proto/timefmt.h"
#include "stream/call/restriction.h"
#include "stream/config/settings.h"
#include "stream/consumer/consumer.h"
#include "stream/consumer/hosting_private.h"
#include "stream/consumer/origin_check.h"
#include "stream/consumer/priority.h"
#include "stream/consumer/pull.h"
#include "stream/consumer/push.h"
#include "stream/message/copy_entry.h"
#include "stream/message/stream_search.h"

static void write_sequences(Buf *out, SeqPair pair, int64_t active_ns) {
    buf_printf(out, "{\"consumer_seq\":%llu,\"stream_seq\":%llu", (unsigned long long)pair.dseq,
               (unsigned long long)pair.sseq);
    if (active_ns)
        json_add_time(out, "last_active", active_ns);
    buf_append_char(out, '}');
}

bool consumer_hurry_count(Consumer *consumer) {
    consumer_start_if_due(consumer);
    if (!consumer->is_counting || search_is_done(consumer->search))
        return false;
    search_hurry(consumer->search);
    return true;
}

void consumer_stats(Consumer *consumer, ConsumerStats *out_stats) {
    ASSERT_HOME(consumer);
    consumer_start_if_due(consumer);
    if (consumer->is_counting) {
        consumer_recount(consumer);
        consumer_pump_soon(consumer);
    }
    SeqPair floor = consumer_shown_floor(consumer);
    const Acks *acks = consumer->acks;
    *out_stats = (ConsumerStats){
        .delivered_dseq = consumer->delivered.dseq,
        .delivered_sseq = consumer->delivered.sseq,
        .floor_dseq = floor.dseq,
        .floor_sseq = floor.sseq,
        .ack_pending = consumer_pending_count(consumer),
        .redelivered = acks && consumer_config(consumer)->max_deliver != 1
                           ? acks->redelivered + acks->max_delivered.len
                           : 0,
        .waiting = consumer->stub   ? consumer->stub->waiting
                   : consumer->pull ? pull_count(consumer)
                                    : 0,
        .pending = consumer->num_pending,
        .description = consumer_config(consumer)->description,
    };
}

static void write_numbers(Buf *out, Consumer *consumer) {
    int64_t acked_at_ns = consumer_tracks_acks(consumer) ? consumer->acked_at_ns : 0;
    ConsumerStats stats;
    consumer_stats(consumer, &stats);
    buf_append_lit(out, ",\"delivered\":");
    write_sequences(out, consumer->delivered, consumer->delivered_at_ns);
    buf_append_lit(out, ",\"ack_floor\":");
    write_sequences(out, (SeqPair){stats.floor_dseq, stats.floor_sseq}, acked_at_ns);
    json_add_u64(out, "num_ack_pending", stats.ack_pending);
    json_add_u64(out, "num_redelivered", stats.redelivered);
    json_add_u64(out, "num_waiting", stats.waiting);
    json_add_u64(out, "num_pending", stats.pending);
}

static void write_groups(Buf *out, const Consumer *consumer) {
    const ConsumerConfig *config = consumer_config(consumer);
    const Priority *priority = consumer->priority;
    buf_append_lit(out, ",\"priority_groups\":[");
    for (size_t i = 0; i < config->priority_group_count; i++) {
        const Pin *pin =
            priority && i < priority->count && priority->pins[i].is_set ? &priority->pins[i] : NULL;
        if (i > 0)
            buf_append_char(out, ',');
        buf_append_lit(out, "{\"group\":");
        json_write_string(out, config->priority_groups[i]);
        if (pin) {
            buf_printf(out, ",\"pinned_client_id\":\"%.*s\"", PIN_BYTES, pin->id);
            json_add_time(out, "pinned_ts", pin->since_ns);
        } else { /* one append: json_add_time would make a long list a third slower */
            buf_append_lit(out, ",\"pinned_ts\":\"0001-01-01T00:00:00Z\"");
        }
        buf_append_char(out, '}');
    }
    buf_append_char(out, ']');
}

/* Its stream may have been scaled since. */
static int64_t replicas_now(const ConsumerConfig *config, const StreamConfig *stream) {
    bool follows = config->num_replicas > stream->num_replicas ||
                   (config->num_replicas > 0 && stream->retention != RETENTION_LIMITS);
    return follows ? stream->num_replicas : config->num_replicas;
}

size_t consumer_config_items(const Consumer *consumer) {
    const ConsumerConfig *config = consumer_config(consumer);
    return consumer_filters(consumer).count + config->backoff_count + config->priority_group_count +
           config->metadata_count;
}

/* A consumer with one replica is led by its host. */
static void write_host(Buf *out, const Consumer *consumer) {
    const JetStream *js = consumer_stream(consumer)->js;
    Slice host;
    buf_append_lit(out, ",\"cluster\":{");
    json_add_text(out, "name", js->options->cluster_name);
    if (hosting_host_of(consumer, &host))
        json_add_text_unless_empty(out, "leader", host);
    buf_append_char(out, '}');
}

void consumer_info_write(Buf *out, Consumer *consumer, ShownConfig shown) {
    ASSERT_HOME(consumer);
    ConsumerConfig config = consumer_whole_config(consumer);
    int64_t now_ns = jetstream_now_ns(consumer_stream(consumer)->js);
    if (out->len && out->ptr[out->len - 1] != '{')
        buf_append_char(out, ',');
    buf_append_lit(out, "\"stream_name\":");
    json_write_string(out, stream_name(consumer_stream(consumer)));
    json_add_text(out, "name", consumer_name(consumer));
    json_add_time(out, "created", consumer->created_ns);
    if (shown != SHOW_NO_CONFIG) {
        buf_append_lit(out, ",\"config\":");
        config.num_replicas = replicas_now(&config, consumer_stream(consumer)->config);
        config.arena = consumer->home->turn;
        if (shown == SHOW_CONFIG_TO_OWNER)
            metadata_set(METADATA_OF(&config), CONSUMER_OWNER_KEY, (Slice){0});
        consumer_config_write(out, &config, shown != SHOW_CONFIG);
    }
    write_numbers(out, consumer);
    const Stream *stream = consumer_stream(consumer);
    if (consumer->stub || consumer_set_is_local(consumer->set))
        write_host(out, consumer);
    else if (jetstream_is_clustered(stream->js))
        stream->js->write_consumer_cluster(out, stream, consumer_shown_replicas(consumer));
    if (consumer->stub ? consumer->stub->is_bound : consumer->push && push_is_active(consumer))
        buf_append_lit(out, ",\"push_bound\":true");
    if (config.has_pause_until && config.pause_until_ns > now_ns) {
        buf_append_lit(out, ",\"paused\":true,\"pause_remaining\":");
        buf_append_i64(out, config.pause_until_ns - now_ns);
    }
    json_add_time(out, "ts", now_ns);
    if (config.priority_group_count)
        write_groups(out, consumer);
}

size_t consumer_shown_replicas(const Consumer *consumer) {
    const Stream *stream = consumer_stream(consumer);
    if (!stream->is_replicated || !consumer->is_logged)
        return 1;
    ConsumerConfig config = consumer_whole_config(consumer);
    if (config.num_replicas == 0)
        return config.durable_name.len || stream->config->retention != RETENTION_LIMITS ? SIZE_MAX
                                                                                        : 1;
    config.num_replicas = replicas_now(&config, stream->config);
    return config.num_replicas == 1 || config.num_replicas < stream->config->num_replicas
               ? (size_t)config.num_replicas
               : SIZE_MAX;
}

bool consumer_awaits_entries(const Consumer *consumer) {
    const Stream *stream = consumer_stream(consumer);
    if (consumer->num_pending > 0)
        return false;
    return consumer_set_is_local(consumer->set)
               ? hosting_known_commit(stream) > stream->group.index_applied
               : stream->group.in_flight > 0;
}

/* A mirror or source wants to know which incarnation of the stream answers. */
static void finish_with_identity(const Consumer *consumer, ApiCall *call, Buf *out) {
    Buf headers = {0};
    char identity[SOURCE_IDENTITY_LEN];
    Slice asked = {0};
    if (call->headers.len)
        (void)header_get(call->headers, LIT("Nats-Stream-Identity"), &asked);
    copy_identity_write_for(consumer_stream(consumer), asked, identity);
    header_begin(&headers, (Slice){0});
    header_append(&headers, LIT("Nats-Stream-Identity"), slice_from(identity, sizeof identity));
    header_end(&headers);
    api_finish_with(call, buf_slice(&headers), out);
    buf_done(&headers);
}

void consumer_reply_info(Consumer *consumer, ApiCall *call) {
    Buf out = {0};
    api_begin(call, &out);
    consumer_info_write(&out, consumer, SHOW_CONFIG_WITH_DYNAMIC_METADATA);
    if (!consumer_config(consumer)->direct && !consumer_config(consumer)->sourcing) {
        api_finish(call, &out);
        return;
    }
    origin_check_confirm(call, &out);
    finish_with_identity(consumer, call, &out);
}

void consumer_reply_reset(Consumer *consumer, ApiCall *call) {
    Buf out = {0};
    api_begin(call, &out);
    consumer_info_write(&out, consumer, SHOW_CONFIG_WITH_DYNAMIC_METADATA);
    json_add_u64(&out, "reset_seq", consumer->delivered.sseq + 1);
    origin_check_confirm(call, &out);
    if (slice_find_slice(call->headers, LIT("\nNats-Stream-Identity:")) < call->headers.len)
        finish_with_identity(consumer, call, &out);
    else
        api_finish(call, &out);
}

void consumer_reply_pause(const Consumer *consumer, ApiCall *call) {
    const ConsumerConfig *config = consumer_config(consumer);
    int64_t until_ns = config->has_pause_until ? config->pause_until_ns : TIME_ZERO;
    int64_t now_ns = jetstream_now_ns(consumer_stream(consumer)->js);
    bool is_paused = until_ns > now_ns;
    Buf out = {0};
    api_begin(call, &out);
    json_add_bool(&out, "paused", is_paused);
    json_add_time(&out, "pause_until", until_ns);
    if (is_paused) {
        buf_append_lit(&out, ",\"pause_remaining\":");
        buf_append_i64(&out, until_ns - now_ns);
    }
    api_finish(call, &out);
}
