#include "object/call_admission.h"

#include "object/bucket/list_walk.h"
#include "object/object_memory.h"
#include "object/read/read_verbs.h"
#include "object/write/chunk_writer.h"
#include "stream/index/packed.h"

enum { CALL_BYTES = 2 * 1024, SMALL_CALL_BYTES_MAX = 16 * 1024, PAGE_BYTES = 1024 * 1024 };

/* The leader reads a whole chunk, however little of it is wanted. */
static size_t open_bytes(Slice body) {
    uint64_t id, kind, offset, length, window;
    Slice name;

    return packed_read_u64(&body, &id) && packed_read_slice(&body, &name) &&
                   packed_read_u64(&body, &kind) && packed_read_u64(&body, &offset) &&
                   packed_read_u64(&body, &length) && packed_read_u64(&body, &window) &&
                   window <= OBJECT_ANONYMOUS_OPEN_BYTES
               ? OBJECT_CHUNK_BYTES
               : OBJECT_NARROW_BYTES;
}

/* A read asks for more than the narrow size only out of its sender's POOL_READS. */
size_t call_memory_bytes(const ObjectVerb *verb, const ObjectMessage *request) {
    size_t bytes = CALL_BYTES + (request ? request->body.len : 0);

    for (size_t i = 0; request && i < request->chunk_count; i++)
        bytes += request->chunks[i].bytes.len;
    if (verb == &OBJECT_OPEN_VERB && request)
        return bytes + open_bytes(request->body);
    if (verb == &OBJECT_OPEN_VERB || verb == &OBJECT_OPEN_VERSION_VERB || verb == &OBJECT_READ_VERB)
        return bytes + OBJECT_NARROW_BYTES;
    return bytes + (verb == &LIST_VERB ? PAGE_BYTES : 0);
}

ObjectResult call_check_memory(const ObjectVerb *verb, size_t bytes) {
    if (verb->kind == VERB_COMMITS || bytes <= SMALL_CALL_BYTES_MAX ||
        !object_memory_is_short(POOL_CALLS))
        return (ObjectResult){OBJECT_OK};
    object_overload_report(OVERLOAD_PEER_CALL);
    return (ObjectResult){OBJECT_NOT_DONE,
                          LIT("The bucket's leader has no room for more requests now. Try again.")};
}
