/* ImportFile: reads the keys of a file or pipe of JSON lines, and holds one line at a time. It
 * refuses an export that does not reach its last line. */
#pragma once

#include <sys/types.h>

#include "admin/bucket/key_line.h"

typedef enum ImportStep { IMPORT_KEY, IMPORT_END, IMPORT_FAILED } ImportStep;

typedef struct ImportFile {
    const char *name; /* for messages */
    bool can_rewind;
    uint64_t line_number;
    uint64_t left_out;    /* by the exports so far */
    uint64_t open_export; /* the line at which the present export began; 0: none is open */
    Buf why;              /* after a failure */

    int fd;
    off_t begin;
    size_t line_bytes_max;
    Buf input;
    size_t taken; /* of input */
    bool is_at_end, has_content;
    Arena *arena;
} ImportFile;

/* path: "-" for standard input. import_file_close is due in any case. */
bool import_file_open(ImportFile *file, const char *path, size_t line_bytes_max);
/* The line's texts last until the next call. */
ImportStep import_file_next(ImportFile *file, KeyLine *out_line);
bool import_file_rewind(ImportFile *file);
void import_file_close(ImportFile *file);
