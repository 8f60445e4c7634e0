/* The internal calls that write objects. */
#include "jetstream/object/object_call.h"

const ObjectVerb *const OBJECT_WRITE_VERBS[] = {NULL};
