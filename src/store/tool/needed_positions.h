/* The positions files that a copy of a store needs: those whose index file is missing, or no longer
 * gives all its positions. A restore makes the others from the index files. */
#pragma once

#include "store/tool/kept_file.h"

/* Adds those of dir to files. Reads the positions of all messages. */
MUST_CHECK Status needed_positions_list(const char *dir, KeptFiles *files);
/* Copies them durably, and adds to *out_bytes. */
MUST_CHECK Status needed_positions_copy(const char *dir, const char *to_dir, uint64_t *out_bytes);
