#include "stream/call/put_guard.h"

#include "proto/bucket.h"
#include "proto/redis/typed_value.h"
#include "store/format/private_subject.h"

/* A private subject can come by a wildcard, by the delivery of a consumer, or by the config of an
 * earlier release. */
ApiError put_guard_check(Slice stream, const Message *message, Arena *error_arena) {
    if (subject_is_private(message->subject) &&
        (bucket_is_kv_stream(stream) || bucket_is_object_stream(stream)))
        return api_error_with(error_arena, HWNotPermittedF, message->subject);
    const char *fault = message->headers.len && bucket_is_kv_stream(stream)
                            ? typed_value_find_fault(message->headers, message->payload)
                            : NULL;
    return fault ? api_error_with(error_arena, HWBadHeaderF, slice_of_text(fault)) : API_OK;
}
