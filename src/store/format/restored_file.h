/* RESTORED: the point that a store was restored to, as one line of JSON. A member of a cluster
 * removes the file when its replica of the meta group has healed. All functions block. */
#pragma once

#include <stdint.h>

#include "base/status.h"

typedef struct RestoredFile {
    int64_t time_ns; /* the store has the state of this time; 0: not known */
    int64_t at_ns;   /* the argument of --at; 0: none */
    uint64_t block;  /* the argument of --seq; 0: none */
    bool is_latest;  /* at_ns is no argument, but the latest point of the backups */
} RestoredFile;

/* ERR_NOT_FOUND: the store was not restored. ERR_CORRUPT, ERR_IO. */
MUST_CHECK Status restored_file_read(const char *dir, RestoredFile *out_file);
MUST_CHECK Status restored_file_write(const char *dir, const RestoredFile *file);
MUST_CHECK Status restored_file_remove(const char *dir);
