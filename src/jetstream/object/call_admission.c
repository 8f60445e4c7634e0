#include "jetstream/object/call_admission.h"

#include "jetstream/config/stream_config.h"
#include "jetstream/index/packed.h"
#include "jetstream/object/bucket/bucket_verbs.h"
#include "jetstream/object/bucket/list_walk.h"
#include "jetstream/object/object_call_private.h"
#include "jetstream/object/object_memory.h"
#include "jetstream/object/read/read_verbs.h"

enum { CALL_BYTES = 2 * 1024, SMALL_CALL_BYTES_MAX = 16 * 1024, PAGE_BYTES = 1024 * 1024 };

/* The call has not left yet, and BUCKET_VERB ignores its request. */
void object_call_guard_read(ObjectCall *call, const ObjectAccess *access) {
    OpenCall *open = call->open;
    if (open && object_read_needs_direct(access)) {
        open->guarded_verb = open->verb;
        open->verb = &BUCKET_VERB;
    }
}

ObjectResult call_check_direct(const ObjectMessage *answer) {
    Slice body = answer->body;
    int64_t created_ns;
    StreamConfig *config;

    if (!packed_read_i64(&body, &created_ns) || stream_config_parse_stored(body, &config) != OK)
        return (ObjectResult){OBJECT_CORRUPT, LIT("The bucket's config is not understood.")};
    const bool is_allowed = config->allow_direct;
    stream_config_free(config);
    if (is_allowed)
        return (ObjectResult){OBJECT_OK};
    return (ObjectResult){
        OBJECT_DENIED,
        LIT("The user may only use direct gets, and the bucket has no allow_direct.")};
}

/* A read asks for more than the narrow size only out of its sender's POOL_READS. */
size_t call_memory_bytes(const ObjectVerb *verb, const ObjectMessage *request) {
    size_t bytes = CALL_BYTES + (request ? request->body.len : 0);

    for (size_t i = 0; request && i < request->chunk_count; i++)
        bytes += request->chunks[i].bytes.len;
    if (verb == &OBJECT_OPEN_VERB || verb == &OBJECT_READ_VERB)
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
