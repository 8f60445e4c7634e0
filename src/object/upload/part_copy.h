/* PartCopy: the leader copies parts of an upload within their stream, and hashes them. A copy holds
 * the claim of the upload's line, and ends with it. If it fails, it releases the claim and leaves
 * the reason in the line. */
#pragma once

#include "object/upload/upload_session.h"

typedef struct PartCopy PartCopy;

/* The first two need a free line. */

/* Brings the staged part placed + 1 into place, records it and releases the claim. */
void part_copy_place(UploadSession *session);
/* Puts the chunks of the listed parts on one subject, without records, and wakes the session when
 * it is done. appends: the list begins with the parts in place, and the others follow them. Else
 * all are rewritten on a new subject. */
void part_copy_assemble(UploadSession *session, const Completion *list, bool appends);
/* Purges what it has written on a subject of its own. */
void part_copy_discard(const PartCopy *copy);
/* NULL-safe. */
void part_copy_free(PartCopy *copy);

bool part_copy_is_done(const PartCopy *copy);
/* A new record for that part would make the copy useless. */
bool part_copy_depends_on(const PartCopy *copy, uint32_t number);
bool part_copy_assembles(const PartCopy *copy, const Completion *list);

/* The chunks of a whole object. */
typedef struct Assembly {
    Slice nuid;
    uint64_t chunks;
    Digests digests; /* SHA-256 */
} Assembly;

/* The copy must be done. The nuid lives as long as the copy. */
void part_copy_result(const PartCopy *copy, Assembly *out);
