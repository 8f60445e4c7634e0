/* A config that the catalog has, and that the stream could not store: the disk was full, or
 * failed. It is proposed again until it is stored, so that the stream does not go on under the old
 * one and turn to the new one at the next start. */
#include "base/hash.h"
#include "io/clock.h"
#include "stream/write/stream_parts.h"

enum { RETRY_NS = 1000 * 1000 * 1000 };

static void arm(Stream *stream) {
    StreamParts *parts = stream->parts;
    timer_set(stream->group.home, &parts->config_retry.timer, clock_mono_ns() + RETRY_NS);
}

void stream_log_consumers_for(Stream *stream, const StreamConfig *config) {
    if (!stream->is_started || config->retention == RETENTION_LIMITS)
        return;
    consumer_set_log_all(stream->serving);
    consumer_set_make_sourcing_durable(stream->serving);
}

void stream_append_config(Stream *stream, Slice json, ApiCall *call) {
    Record draft = {.type = RECORD_STREAM_CONFIG,
                    .flags = stream_may_flag_rules(stream) ? RECORD_DROPS_CONSUMED : 0,
                    .time_ns = stream_clock(stream),
                    .payload = json};
    ProposalContext context = {.kind = PROPOSED_CALL, .pointer = call};
    stream->parts->config_retry.in_flight++;
    stream->parts->config_retry.newest_hash = hash_slice(json);
    journal_append(stream->js->journal, &stream->group, &draft, &context, true);
}

/* The log has refused the entries of the consumers too. A replay needs them before the config. */
static void propose_again(Stream *stream, Slice json) {
    StreamConfig *config;
    if (stream_may_flag_rules(stream) && stream_config_parse_stored(json, &config) == OK) {
        stream_log_consumers_for(stream, config);
        stream_config_free(config);
    }
    stream_append_config(stream, json, NULL);
}

/* A newer one on its way takes its place. */
static void on_timer(Timer *timer) {
    StreamParts *parts = CONTAINER_OF(timer, StreamParts, config_retry.timer);
    Stream *stream = parts->stream;
    if (!parts->config_retry.json.len)
        return;
    if (parts->config_retry.in_flight == 0 && journal_health(stream->js->journal) != ERR_IO)
        propose_again(stream, buf_slice(&parts->config_retry.json));
    else
        arm(stream);
}

void config_retry_init(Stream *stream) {
    timer_init(&stream->parts->config_retry.timer, on_timer);
}

void stream_retry_config(Stream *stream, Slice json) {
    StreamParts *parts = stream->parts;
    parts->config_retry.in_flight--;
    if (parts->config_retry.in_flight) /* another one came later */
        return;
    Buf kept = {0};
    buf_append(&kept, json);
    buf_done(&parts->config_retry.json);
    parts->config_retry.json = kept;
    if (stream->is_started)
        arm(stream);
}

void stream_config_completed(Stream *stream) {
    StreamParts *parts = stream->parts;
    parts->config_retry.in_flight--;
    buf_clear(&parts->config_retry.json);
}

bool stream_awaits_config(const Stream *stream) {
    return stream->parts->config_retry.in_flight || stream->parts->config_retry.json.len;
}

bool stream_has_proposed_config(const Stream *stream, const StreamConfig *config) {
    const ConfigRetry *retry = &stream->parts->config_retry;
    Buf json = {0};

    stream_config_write(&json, config, false);
    const bool is_newest = retry->in_flight && retry->newest_hash == hash_slice(buf_slice(&json));
    buf_done(&json);
    return is_newest;
}

void config_retry_done(Stream *stream) {
    timer_cancel(stream->group.home, &stream->parts->config_retry.timer);
    buf_done(&stream->parts->config_retry.json);
}
