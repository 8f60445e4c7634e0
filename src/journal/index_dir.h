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

/* Gives each needed file of dir a positions file in store_dir, and removes all others of both
 * kinds, with their parity files. Returns the bytes of those that stay. Blocks. */
uint64_t index_dir_sweep(const char *store_dir, const char *dir, const IndexFileNames *needed);
