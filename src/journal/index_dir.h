/* The folder of a store's index files: <group>.<generation>.run, where the generation is that of
 * the checkpoint for which the file was written. */
#pragma once

#include <stdint.h>

#include "base/vec.h"
#include "journal/journal.h"

typedef struct IndexFileName {
    uint32_t group;
    uint64_t generation;
} IndexFileName;
typedef VEC(IndexFileName) IndexFileNames;

/* Adds the files that a state of the group needs. */
void index_dir_note_needs(IndexFileNames *needed, const JournalGroup *group, Slice state);

/* Removes every file of dir that is not needed. Returns the bytes of the others. Blocks. */
uint64_t index_dir_sweep(const char *dir, const IndexFileNames *needed);
