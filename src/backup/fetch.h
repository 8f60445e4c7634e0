/* Fetch: copies the files of backups into a folder. It keeps the chunks that an interrupted run has
 * left there, if their checksums fit. Blocks. */
#pragma once

#include "backup/repository.h"

typedef struct Fetch {
    Repository *repository;
    char *folder; /* borrowed */
    Buf *damages; /* gets a line for each missing or corrupt chunk; zeros stand for those */
    VEC(uint64_t) damaged_segments; /* the caller frees it */
    bool has_target_failed;         /* then target_error has the reason */
    uint64_t bytes, bytes_done, told_ns;
} Fetch;

/* Makes the folder, and removes all from it that the manifest lacks. */
MUST_CHECK Status fetch_begin(Fetch *fetch, const Manifest *manifest);
/* Leaves out the files of `but`, except segments that are shorter there. Tells its progress by
 * target_tell. */
MUST_CHECK Status fetch_files(Fetch *fetch, const Manifest *manifest, const Manifest *but);
/* With all that is in it. */
MUST_CHECK Status fetch_remove_folder(char *folder);
