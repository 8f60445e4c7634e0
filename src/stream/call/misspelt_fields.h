/* No client library checks the requests of our extensions, so a misspelt condition would be dropped
 * in silence. These find a field that was probably meant to be one of ours: a typo, a usual
 * synonym, or a header in its place. Other unknown fields are left to the caller. */
#pragma once

#include "stream/call/call.h"

/* Fails with 10025 for such a field of the body, and with 19102 for such a header; the text names
 * the right field. Of a standard request, only the fields that we have added count. A body that is
 * no JSON passes. O(length of the body). */
ApiError misspelt_fields_check(const ApiCall *call, const JsonSchema *schema);

/* Appends the paths of the fields that the schema lacks or that are null, as JSON strings with
 * commas between them: "note","ops[1].id". Returns their number, of which it writes
 * UNKNOWN_FIELDS_LISTED at most. */
enum { UNKNOWN_FIELDS_LISTED = 100 };
size_t ignored_fields_write(Buf *out, Slice body, const JsonSchema *schema, Arena *arena);
