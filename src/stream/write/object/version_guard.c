#include "stream/write/object/version_guard.h"

#include "stream/write/pub_headers.h"

ApiError version_guard_error(const Stream *stream, const char *what) {
    return api_error_with(stream->group.home->turn, HWBucketVersionedF, slice_of_text(what));
}

ApiError version_guard_check(const Stream *stream, const Message *message) {
    PubHeaders ask = {0};
    if (message->headers.len)
        pub_headers_parse(message->headers, &ask);
    if (object_subject_is(message->subject, object_store_bucket(stream), OBJECT_META))
        return version_guard_error(stream, "object metadata in a batch, transaction or trace");
    if (slice_starts_with(message->subject, LIT(VERSION_SUBJECT_PREFIX)))
        return version_guard_error(stream, "a publish to the subject of a version");
    if (ask.rollup.len || ask.lease.len)
        return version_guard_error(stream, "this rollup or lease");
    return API_OK;
}
