/* ExportFile: where an export goes. A regular file gets its name only when it is whole and on disk,
 * so a failure leaves an earlier export as it was. A process has one at a time. */
#pragma once

#include "base/buf.h"

typedef struct ExportFile {
    int fd;
    Buf path, partial; /* both empty: a pipe, a device or standard output */
} ExportFile;

/* path: NULL or "-" for standard output. export_file_close is due in any case. All three functions
 * set errno when they fail. */
bool export_file_open(ExportFile *file, const char *path);
bool export_file_write(ExportFile *file, Slice bytes);
bool export_file_finish(ExportFile *file);
/* Removes what was not finished. */
void export_file_close(ExportFile *file);
