/* The internal calls of multipart uploads. */
#include "jetstream/object/object_call.h"

const ObjectVerb *const OBJECT_UPLOAD_VERBS[] = {NULL};
