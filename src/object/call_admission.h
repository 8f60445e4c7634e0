/* Whether this server has the memory for a call. For the files of object_call.h. */
#pragma once

#include "object/object_call.h"

/* What a call counts in POOL_CALLS, with its answer. verb and request may be NULL. */
size_t call_memory_bytes(const ObjectVerb *verb, const ObjectMessage *request);
/* For a call of another server that counts so much. Commits and small calls always pass, as they
 * end transfers and free space. */
ObjectResult call_check_memory(const ObjectVerb *verb, size_t bytes);
