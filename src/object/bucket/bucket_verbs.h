/* The internal calls that concern a whole bucket, besides those of list_walk.h. Their messages are
 * packed.
 *
 *   verb           request   answer
 *   BUCKET_VERB              created | the stream's config, as JSON
 *   BUCKETS_VERB   after     has more | of each: name | created | region
 *   CLOCK_VERB               term | monotonic time */
#pragma once

#include "object/object_call.h"

extern const ObjectVerb BUCKET_VERB;
/* As its request: of the metadata only the policy and versioning. Older leaders send it all. */
#define BUCKET_ONLY_RULES LIT("rules")
/* The account's buckets behind that one, by name. */
extern const ObjectVerb BUCKETS_VERB;
/* This asks for the meta leader's clock, for the deadline of a request. It needs RECOVERY_LEVEL. */
extern const ObjectVerb CLOCK_VERB;
/* Undoes CLOSE_VERB. */
extern const ObjectVerb REOPEN_VERB;
