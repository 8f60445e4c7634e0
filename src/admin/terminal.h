/* What several commands show and ask. */
#pragma once

#include <stdint.h>

#include "base/buf.h"
#include "cli/question.h"

/* As "1.5 GiB". */
void terminal_write_bytes(Buf *out, int64_t bytes);
