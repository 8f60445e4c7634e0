/* What mem.c counts of each thread. */
#pragma once

#include <stdint.h>

/* This is how many blocks of 128 KiB or more the calling thread has asked for. */
uint64_t mem_large_blocks(void);
