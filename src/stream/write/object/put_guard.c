#include "stream/write/object/put_guard.h"

#include "proto/headers.h"
#include "proto/redis/typed_value.h"
#include "store/format/private_subject.h"
#include "stream/message/messages.h"
#include "stream/write/stream_parts.h"

/* The Redis port reads the last value of a repeated header. */
static Slice last_header(Slice headers, Slice wanted) {
    Slice last = {0}, name, text;

    for (size_t at = 0; headers.len && header_next(headers, &at, &name, &text);)
        if (slice_equal(name, wanted))
            last = text;
    return last;
}

static bool has_same_header(const StoredMsg *stored, const Message *message, Slice name) {
    return slice_equal(last_header(stored->headers, name), last_header(message->headers, name));
}

/* copy-redis adds its own headers to a large collection by a compare-and-swap that repeats the
 * key's value. A put that expects a removed message passes too, as its expectation then fails. */
static bool keeps_large_collection(Stream *stream, const Message *message) {
    PubHeaders ask;
    StoredMsg stored;
    uint64_t seq;

    pub_headers_parse(message->headers, &ask);
    if (!last_header(message->headers, REDIS_TREE_HEADER).len || ask.expected_subject.len ||
        slice_parse_u64(ask.expected_subject_seq, &seq) != OK || seq == 0 ||
        seq > stream->state.last_seq)
        return false;
    const Status status = stream_read_now(stream, seq, &stored);
    if (status != OK)
        return status == ERR_NOT_FOUND;
    const bool is_same = slice_equal(stored.payload, message->payload) &&
                         has_same_header(&stored, message, REDIS_TREE_HEADER) &&
                         has_same_header(&stored, message, REDIS_TYPE_HEADER);
    stored_msg_done(&stored);
    return is_same;
}

/* A private subject can come by a wildcard, by the delivery of a consumer, or by the config of an
 * earlier release. */
ApiError put_guard_check(const Stream *stream, const Message *message) {
    Arena *turn = stream->group.home->turn;

    if (subject_is_private(message->subject) &&
        (stream_is_bucket(stream) || stream_is_object_store(stream)))
        return api_error_with(turn, HWNotPermittedF, message->subject);
    if (!message->headers.len || !stream_is_bucket(stream))
        return API_OK;
    const char *fault = typed_value_find_fault(message->headers, message->payload);
    return fault && !keeps_large_collection(stream->parts->stream, message)
               ? api_error_with(turn, HWBadHeaderF, slice_of_text(fault))
               : API_OK;
}
