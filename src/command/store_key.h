/* The key of an encrypted store, as an operator hands it to a command. */
#pragma once

#include "base/arena.h"
#include "base/status.h"

/* The key in the text of the file at path, without what an editor has added. Blanks may belong to a
 * key that init has not made, so they stay, with a warning on stderr. Empty: there is no key. */
Slice store_key_parse(Slice text, const char *path, Arena *arena);
/* The key comes from that file, or without one from HOLDWATER_KEY. The caller owns it, and it is
 * NULL if neither is given. */
MUST_CHECK Status store_key_read(const char *path, char **out_key);
