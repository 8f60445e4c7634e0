/* The internal calls that concern a whole bucket. */
#include "jetstream/object/object_call.h"

const ObjectVerb *const OBJECT_BUCKET_VERBS[] = {NULL};
