/* The subject transforms of streams, sources and republishes. */
#pragma once

#include "proto/subject.h"
#include "proto/transform.h"
#include "store/format/private_subject.h"

/* As transform_apply, for an empty out. A transform that would cut a wildcard out of a literal
 * subject, as split does with "a-*", does not apply: a rollup of the result would remove all
 * subjects that match it. Nor does one that would move a message to a private subject. */
static inline bool subject_mapping_apply(const Transform *transform, Slice subject, Rand *rand,
                                         Buf *out) {
    return transform_apply(transform, subject, rand, out) &&
           (!subject_has_wildcard(buf_slice(out)) || subject_has_wildcard(subject)) &&
           (!subject_is_private(buf_slice(out)) || slice_equal(buf_slice(out), subject));
}
