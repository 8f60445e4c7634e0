/* Messages whose time is over, and that are still stored. A replica removes them only when an entry
 * says so, which takes a leader and a majority. Readers must not see them meanwhile. */
#pragma once

#include "stream/message/stream_read.h"

typedef enum Expired {
    EXPIRED_NO,
    EXPIRED_YES,
    EXPIRED_MAYBE, /* its time to live is in its headers */
} Expired;

static inline bool stream_may_expire(const Stream *stream) {
    return stream->config->max_age_ns > 0 || stream->config->allow_msg_ttl;
}

/* Whether there may be such a message. */
bool stream_has_expired(Stream *stream);
/* As far as the index tells. EXPIRED_NO if seq is not stored. O(1). */
Expired stream_is_expired(const Stream *stream, uint64_t seq);
/* When the stored message seq expires; INT64_MAX: never. headers are its own, and matter only if
 * its slot has MSG_HAS_TTL. */
int64_t stream_expires_at(const Stream *stream, uint64_t seq, Slice headers);
/* The first sequence from seq on that max_age may have left. */
uint64_t stream_skip_aged(Stream *stream, uint64_t seq);

MUST_CHECK Status stream_read_checking_expiry(Stream *stream, uint64_t seq, StoredMsg *out_msg);
/* stream_read, with ERR_NOT_FOUND for such a message. */
static inline MUST_CHECK Status stream_read_unexpired(Stream *stream, uint64_t seq,
                                                      StoredMsg *out_msg) {
    return stream_may_expire(stream) ? stream_read_checking_expiry(stream, seq, out_msg)
                                     : stream_read(stream, seq, out_msg);
}
