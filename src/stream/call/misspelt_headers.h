/* Finds a header that was probably meant to be one of an extension: it has another case or prefix,
 * a typo, or a usual synonym. Streams would store it as the application's own, and gets ignore it.
 */
#pragma once

#include "base/arena.h"
#include "base/slice.h"

typedef enum HeaderUse {
    HEADERS_OF_GET,
    HEADERS_OF_PUBLISH,
    /* Also the standard headers of a publish. Elsewhere nats-server's behaviour forbids that. */
    HEADERS_OF_TRANSACTION,
} HeaderUse;

/* `name, did you mean "Right-Name"?` for the first such header of the block, in arena. Empty: it
 * has none. */
Slice misspelt_header_find(Slice block, HeaderUse use, Arena *arena);
