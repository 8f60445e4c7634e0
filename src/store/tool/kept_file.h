/* KeptFile: a segment, checkpoint or index file that a backup's target keeps for good. */
#pragma once

#include "base/buf.h"
#include "base/status.h"
#include "base/vec.h"

typedef enum KeptKind { KEPT_SEGMENT, KEPT_CHECKPOINT, KEPT_INDEX_FILE, KEPT_POSITIONS } KeptKind;

typedef struct KeptFile {
    KeptKind kind;
    uint64_t group;  /* of an index file or a positions file */
    uint64_t number; /* or generation */
    uint64_t bytes;  /* of a segment. 0 for the others, which hold their own length */
} KeptFile;
typedef VEC(KeptFile) KeptFiles;

/* Its path within the target, such as "log/3.log", and back. */
void kept_file_write(Buf *out, const KeptFile *file);
bool kept_file_parse(const char *path, KeptFile *out_file);
/* "<group>.<generation><suffix>". */
bool kept_file_parse_index_name(const char *name, const char *suffix, KeptFile *out_file);
/* kept_file_parse leaves these out, since BACKUP does not list them. */
bool kept_file_parse_positions(const char *path, KeptFile *out_file);
/* Owned; path_free. */
char *kept_file_path(const char *target, const KeptFile *file);

/* Adds those that the target has. ERR_IO. */
MUST_CHECK Status kept_files_list(const char *target, KeptFiles *files);
/* Sorts them. Of the same file the entry with the most bytes stays. */
void kept_files_merge(KeptFiles *files);
