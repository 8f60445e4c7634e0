/* The internal calls that read objects. */
#include "jetstream/object/object_call.h"

const ObjectVerb *const OBJECT_READ_VERBS[] = {NULL};
