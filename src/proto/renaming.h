/* Renaming: the two names of imported subjects, the exporter's (remote) and the importer's (local).
 * The local one refers to the stars of the remote one as "*" (in order), "$2" or "{{wildcard(2)}}":
 *
 *     remote "orders.*.*"    local "shop.$2.$1"    orders.eu.7 <-> shop.7.eu */
#pragma once

#include "base/buf.h"
#include "base/slice.h"

typedef struct Renaming Renaming;

/* Neither is empty. Copies. ERR_SYNTAX: out_error (may be NULL) gets the reason. */
MUST_CHECK Status renaming_new(Slice remote, Slice local, Buf *out_error, Renaming **out_renaming);
/* NULL-safe. */
void renaming_free(Renaming *renaming);

/* The local name with a star for each reference. */
Slice renaming_local_pattern(const Renaming *renaming);

/* The other name of a subject or pattern that lies within the one side. The result is subject
 * itself, or lies in the renaming or in room, which is overwritten. */
Slice renaming_to_local(const Renaming *renaming, Slice subject, Buf *room);
Slice renaming_to_remote(const Renaming *renaming, Slice subject, Buf *room);
