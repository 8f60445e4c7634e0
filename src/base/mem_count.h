/* The large blocks of each thread. */
#pragma once

#include <stdint.h>

/* This is how many blocks of 128 KiB or more the calling thread has asked for. */
uint64_t mem_large_blocks(void);
/* From now on, such blocks of the calling thread get pages of their own. That is slower, but they
 * leave nothing behind in its heap. */
void mem_map_large_blocks(void);
