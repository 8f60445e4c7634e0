/* Judges the list of a completion by the parts that the upload has. */
#pragma once

#include "object/upload/upload_session.h"

/* What the list makes of the object. */
typedef struct Summary {
    uint64_t size;
    Slice etag;
    ObjectChecksum checksum;
    CompletionFault fault;
} Summary;

/* "<MD5 of the parts' MD5s>-<parts>", in arena. */
Slice completion_etag(const Completion *completion, Arena *arena);
/* Texts lie in arena. After an error only the fault is set. O(parts). */
ObjectResult completion_check(const UploadSession *session, const Completion *completion,
                              Arena *arena, Summary *out_summary);
/* The completion has passed the check. */
const ObjectPartInfo *completion_parts(const UploadSession *session, const Completion *completion,
                                       const Summary *summary, Arena *arena);
