/* The console's files. console/build.sh generates their table. */
#pragma once

#include "base/slice.h"

typedef struct ConsoleFile {
    const char *path, *type;
    Slice gzip;
    size_t plain_bytes;
} ConsoleFile;

/* Ends with an entry without path. A build without npm has no other entry. */
extern const ConsoleFile console_files[];
