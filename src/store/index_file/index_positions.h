/* The positions file: a copy of an index file's head and places, outside the folder of index files.
 * Both checkpoints may need the same index file, so only this copy tells a start which records of
 * the log are live when that file is gone or cut short. */
#pragma once

#include "store/index_file/index_stack.h"

/* <store_dir>/positions.<group>.<generation>. Owned. */
char *index_positions_path(IndexFolder folder, uint64_t generation);
/* Also of one that was not finished. */
bool index_positions_is_name(const char *name);

/* Writes and syncs the copy, unless there is one of this index file. If it fails, an earlier copy
 * stays. Blocking, and one call at a time for a store. */
MUST_CHECK Status index_positions_keep(IndexFolder folder, uint64_t generation);
/* Durably, before another index file gets that generation. OK if there is none. Blocking. */
MUST_CHECK Status index_positions_remove(IndexFolder folder, uint64_t generation);
