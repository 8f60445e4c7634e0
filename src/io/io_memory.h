/* IoMemory: memory for unbuffered reads and writes. Aligned to pages; where it is large, in huge
 * ones, so that the system has less to look up at each transfer. */
#pragma once

#include <stddef.h>

enum { IO_MEMORY_HUGE_BYTES = 2 * 1024 * 1024 };

/* Zeroed. Aborts when memory is out. */
char *io_memory_new(size_t bytes);
/* NULL-safe; bytes as given to io_memory_new. */
void io_memory_free(char *memory, size_t bytes);
/* All that is not freed. */
size_t io_memory_bytes(void);

/* The first huge page in memory that holds IO_MEMORY_HUGE_BYTES more than len: asks the system to
 * back len from there on with huge ones. Wants memory that nothing was written to yet. */
char *io_memory_prefer_huge(char *memory, size_t len);
