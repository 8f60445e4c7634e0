/* The part of StoreCheck that is not the log: index files, files that are not the store's, bad/. */
#pragma once

#include "store/tool/store_check.h"

/* Adds to check. ERR_IO. */
MUST_CHECK Status store_check_files(const char *dir, StoreCheck *check);
/* Reads one index file. ERR_NOT_FOUND; ERR_CORRUPT: it is damaged, or cannot be read. */
MUST_CHECK Status store_check_index_file(const char *dir, const KeptFile *file);
