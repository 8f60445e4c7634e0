/* The subjects of the messages that only the server stores in a bucket: the pages of Redis
 * collections, and the versions and uploads of objects. */
#pragma once

#include "base/slice.h"

#define PRIVATE_SUBJECT_PREFIX "$HW."

static inline bool subject_is_private(Slice subject) {
    return slice_starts_with(subject, LIT(PRIVATE_SUBJECT_PREFIX));
}
