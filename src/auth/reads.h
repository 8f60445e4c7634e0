/* Reads: a refused publish may ask for the message that is there (HW-Want-Current,
 * docs/EXTENSIONS.md). The stream does not know the publisher, so the client's own worker checks
 * that permission. */
#pragma once

#include "auth/permissions.h"
#include "base/arena.h"

/* headers, or, when they ask for a message that the user may not get from every stream, a copy in
 * arena that asks for its number only. One search where the header is not there. */
Slice reads_withhold(const Permissions *permissions, Slice headers, Arena *arena);
