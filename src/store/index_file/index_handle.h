/* IndexHandle: reads an immutable file, on any thread. A server may have more index files than
 * descriptors, so all handles together keep a quarter of file_limit_kept. The one that
 * was idle longest gives up its own, and opens its path again when it is read. */
#pragma once

#include "io/disk.h"

typedef struct IndexHandle IndexHandle;

/* Opens nothing yet. */
IndexHandle *index_handle_new(const char *path);
/* NULL-safe. */
void index_handle_free(IndexHandle *handle);
const char *index_handle_path(const IndexHandle *handle);

/* The file stays open until index_handle_give. Fails as disk_open does; ERR_FULL only if no idle
 * handle has a descriptor. */
MUST_CHECK Status index_handle_take(IndexHandle *handle, DiskFile **out_file);
void index_handle_give(IndexHandle *handle);
/* ERR_CORRUPT: the file is gone or too short. ERR_IO; ERR_FULL as above. */
MUST_CHECK Status index_handle_read(IndexHandle *handle, void *to, size_t len, uint64_t offset);

/* Call this before a file is removed or replaced: its newest handle, if there is one, then keeps
 * it open. ERR_FULL: there is no descriptor for that, so the file must stay. */
MUST_CHECK Status index_handle_keep_open(const char *path);
bool index_handle_is_kept_open(const IndexHandle *handle);
