#include "redis/key_message.h"

#include "base/arith.h"
#include "io/clock.h"
#include "proto/headers.h"
#include "proto/redis/redis_key.h"
#include "proto/redis/typed_value.h"
#include "stream/consumer/consumer_stream.h"
#include "stream/write/expired.h"
#include "stream/write/stream_author.h"

#define REVISION_HEADER LIT("HW-Revision")
#define TTL_HEADER      LIT("Nats-TTL")

enum { MS_PER_S = 1000, MARKER_TTL_S = 60 };

/* A stream counts time in nanoseconds, which end in the year 2262. */
static const int64_t TTL_MS_MAX = (int64_t)100 * 365 * 24 * 3600 * MS_PER_S;

static void read_header(KeyMessage *key, Slice name, Slice text) {
    int64_t expires_ms;

    if (slice_equal(name, REDIS_EXPIRES_HEADER) && slice_parse_i64(text, &expires_ms) == OK &&
        expires_ms > 0)
        key->value.expires_ms = expires_ms;
    else if (slice_equal(name, REDIS_TYPE_HEADER) && !slice_equal(text, LIT("string")))
        key->value.type = text;
    else if (slice_equal(name, REDIS_TREE_HEADER) && slice_parse_u64(text, &key->value.tree) != OK)
        key->value.tree = 0;
    else if (slice_equal(name, REVISION_HEADER) && slice_parse_u64(text, &key->revision) != OK)
        key->revision = 0;
    else if (slice_equal(name, LIT(AUTHOR_HEADER)))
        key->author = text;
    else if (slice_equal(name, LIT(KV_OPERATION)))
        key->is_marker |= slice_equal(text, LIT(KV_DELETE)) || slice_equal(text, LIT(KV_PURGE));
    else if (slice_equal(name, LIT("Nats-Marker-Reason")))
        key->is_marker |= text.len > 0;
    else if (slice_equal(name, LIT("HW-Lease")))
        key->is_leased = true;
}

static void read_times(Stream *stream, const StoredMsg *msg, Value *value) {
    const int64_t age_ns = stream->config->max_age_ns;
    const int64_t aged_ns =
        age_ns > 0 && age_ns < INT64_MAX - msg->time_ns ? msg->time_ns + age_ns : INT64_MAX;
    const int64_t removal_ns =
        msg->seq ? stream_expires_at(stream, msg->seq, msg->headers) : aged_ns;

    if (msg->seq && map64_get(stream_given_dues(stream), msg->seq))
        value->expires_ms = 0;
    if (removal_ns == INT64_MAX)
        return;
    if (removal_ns == aged_ns)
        value->ages_out_ms = aged_ns / NS_PER_MS;
    else if (!value->expires_ms)
        value->expires_ms = removal_ns / NS_PER_MS;
}

KeyMessage key_message_read(Stream *stream, const StoredMsg *msg) {
    KeyMessage key = {.value.bytes = msg->payload};
    Slice name, text;

    for (size_t at = 0; msg->headers.len && header_next(msg->headers, &at, &name, &text);)
        read_header(&key, name, text);
    if (msg->headers.len || stream->config->max_age_ns > 0 || stream_given_dues(stream)->len)
        read_times(stream, msg, &key.value);
    return key;
}

bool bucket_keeps_each_write(const Stream *stream) {
    return stream->config->max_msgs_per_subject != 1 || stream_is_audited(stream);
}

/* A marker that expires takes the key's history with it, as an expired value does. */
static void write_marker(Buf *out, const Stream *stream, bool is_of_expiry) {
    const int64_t seconds = stream->config->subject_delete_marker_ttl_ns / NS_PER_S;

    header_append(out, LIT(KV_OPERATION), LIT(KV_DELETE));
    if (stream->config->allow_msg_ttl && (is_of_expiry || !bucket_keeps_each_write(stream)))
        header_append_u64(out, TTL_HEADER, seconds > 0 ? seconds : MARKER_TTL_S);
}

static void write_expiry(Buf *out, int64_t expires_ms, int64_t time_ns) {
    const int64_t ttl_ms = expires_ms - time_ns / NS_PER_MS;

    header_append_u64(out, REDIS_EXPIRES_HEADER, expires_ms);
    if (ttl_ms <= TTL_MS_MAX)
        header_append_u64(out, TTL_HEADER, ttl_ms > 0 ? (ttl_ms + MS_PER_S - 1) / MS_PER_S : 1);
}

void key_message_write_headers(Buf *out, const Stream *stream, const KeyMessage *key,
                               int64_t time_ns) {
    const Value *value = &key->value;
    const bool has_author = key->author.len && stream_is_audited(stream);

    if (!has_author && !key->is_marker && !value->type.len && !value->expires_ms && !key->revision)
        return;
    header_begin(out, (Slice){0});
    if (has_author)
        header_append(out, LIT(AUTHOR_HEADER), key->author);
    if (key->is_marker)
        write_marker(out, stream, key->is_of_expiry);
    if (value->type.len)
        header_append(out, REDIS_TYPE_HEADER, value->type);
    if (value->tree)
        header_append_u64(out, REDIS_TREE_HEADER, value->tree);
    if (value->expires_ms)
        write_expiry(out, value->expires_ms, time_ns);
    if (key->revision)
        header_append_u64(out, REVISION_HEADER, key->revision);
    header_end(out);
}

int64_t value_ends_ms(const Value *value) {
    return (int64_t)least_nonzero(value->expires_ms, value->ages_out_ms);
}
