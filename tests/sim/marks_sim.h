/* Marks: a few bytes in a payload by which the simulated disk is searched for it. They look random,
 * so that compression leaves them as they are. */
#pragma once

#include "base/map.h"

enum { MARK_BYTES = 8 };

typedef Map64 Marks;

/* Printable, and not terminated. */
void mark_write(unsigned number, char to[MARK_BYTES]);
void marks_add(Marks *marks, unsigned number);
/* Ends the seed when a file has one of them, except in bad/. Frees marks. */
void marks_expect_gone(Marks *marks);
