/* What several commands show and ask. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"

/* As "1.5 GiB". */
void terminal_write_bytes(Buf *out, int64_t bytes);
/* After a question on stdout: reads a line. False: it is not "yes". */
bool terminal_read_yes(void);
