#include "stream/write/expired.h"

#include "stream/message/stream_index.h"
#include "stream/write/lease_ops.h"
#include "stream/write/stream_parts.h"

/* The regular removal comes first, with its markers, and so does a touch that is in flight. */
static const int64_t REMOVAL_NS = 250ll * NS_PER_MS;

static int64_t deadline_of(const Stream *stream) {
    return jetstream_now_ns(stream->js) - REMOVAL_NS;
}

static int64_t max_age_of(const Stream *stream, uint64_t seq) {
    return stream_is_kept_lease(stream, seq) ? 0 : stream->config->max_age_ns;
}

/* due_ns, unless a touch has given another. The clock may have been corrected since the last entry.
 */
static int64_t given_due(const Stream *stream, uint64_t seq, int64_t due_ns) {
    due_ns = stream_given_due(stream, seq, due_ns, &(uint32_t){0});
    return clock_step_given_ns(stream, seq, due_ns, jetstream_now_ns(stream->js));
}

bool stream_has_expired(Stream *stream) {
    return stream_may_expire(stream) && stream_first_due(stream) <= deadline_of(stream);
}

Expired stream_is_expired(const Stream *stream, uint64_t seq) {
    const StreamConfig *config = stream->config;
    const Expiry *expiry = &stream->parts->expiry;
    const MsgSlot *slot = stream_may_expire(stream) ? msg_index_get(stream->index, seq) : NULL;
    const uint32_t flags = slot && config->allow_msg_ttl ? slot->size : 0;
    const int64_t age_ns = slot ? max_age_of(stream, seq) : 0;

    if (!slot || flags & MSG_NEVER || (age_ns <= 0 && !(flags & MSG_HAS_TTL)) ||
        stream_never_expires(stream))
        return EXPIRED_NO;
    const int64_t deadline_ns = deadline_of(stream);
    if (age_ns > 0 && slot->time_ns <= deadline_ns - age_ns)
        return EXPIRED_YES;
    if (!(flags & MSG_HAS_TTL) || !expiry->ttls.len || expiry->ttls.heap[0].due_ns > deadline_ns)
        return EXPIRED_NO;
    const int64_t given_ns = given_due(stream, seq, 0);
    return !given_ns ? EXPIRED_MAYBE : given_ns <= deadline_ns ? EXPIRED_YES : EXPIRED_NO;
}

int64_t stream_expires_at(const Stream *stream, uint64_t seq, Slice headers) {
    const MsgSlot *slot = msg_index_get(stream->index, seq);
    const uint32_t flags = slot && stream->config->allow_msg_ttl ? slot->size : 0;
    const int64_t age_ns = max_age_of(stream, seq);
    int64_t due_ns = INT64_MAX;

    if (!slot || flags & MSG_NEVER || stream_never_expires(stream))
        return INT64_MAX;
    if (flags & MSG_HAS_TTL) {
        PubHeaders parsed;
        pub_headers_parse(headers, &parsed);
        due_ns = stream_ttl_flags(&parsed, slot->time_ns, &(uint32_t){0});
        due_ns = given_due(stream, seq, due_ns);
    }
    return age_ns > 0 && slot->time_ns < due_ns - age_ns ? slot->time_ns + age_ns : due_ns;
}

uint64_t stream_skip_aged(Stream *stream, uint64_t seq) {
    const StreamConfig *config = stream->config;

    /* With times to live or leases, an old message may be one that max_age does not remove. */
    if (config->max_age_ns <= 0 || config->allow_msg_ttl || stream_keeps_leases(stream) ||
        !stream_has_expired(stream))
        return seq;
    const uint64_t first = stream_seq_at_time(stream, deadline_of(stream) - config->max_age_ns);
    return first > seq ? first : seq;
}

typedef struct ExpiryCheck {
    Stream *stream;
    uint64_t seq;
    Expired expired;
} ExpiryCheck;

static void check_expiry(void *cookie) {
    ExpiryCheck *check = cookie;
    check->expired = stream_is_expired(check->stream, check->seq);
}

Status stream_read_checking_expiry(Stream *stream, uint64_t seq, StoredMsg *out_msg) {
    ExpiryCheck check = {stream, seq, EXPIRED_NO};
    if (!stream_index_try(stream, check_expiry, &check))
        return ERR_AGAIN;
    const Expired expired = check.expired;
    const Status status =
        expired == EXPIRED_YES ? ERR_NOT_FOUND : stream_read(stream, seq, out_msg);
    PubHeaders headers;

    if (status != OK || expired == EXPIRED_NO)
        return status;
    pub_headers_parse(out_msg->headers, &headers);
    if (stream_ttl_flags(&headers, out_msg->time_ns, &(uint32_t){0}) > deadline_of(stream))
        return OK;
    stored_msg_done(out_msg);
    return ERR_NOT_FOUND;
}
