/* What is checked before a call's verb runs, beside the user's permissions: the memory of this
 * server, and a bucket's allow_direct. */
#pragma once

#include "jetstream/object/object_call.h"

/* Right after object_call_send of each call that MAY_READ has permitted. If the user may read only
 * by DIRECT.GET, the call first fetches the bucket's config from its leader, and ends with
 * OBJECT_DENIED unless that has allow_direct. */
void object_call_guard_read(ObjectCall *call, const ObjectAccess *access);

/* ---- for the files of object_call.h ---- */

/* For the config that a guarded call has fetched. */
ObjectResult call_check_direct(const ObjectMessage *answer);
/* What a call counts in POOL_CALLS, with its answer. verb and request may be NULL. */
size_t call_memory_bytes(const ObjectVerb *verb, const ObjectMessage *request);
/* For a call of another server that counts so much. Commits and small calls always pass, as they
 * end transfers and free space. */
ObjectResult call_check_memory(const ObjectVerb *verb, size_t bytes);
