/* The output folder of `holdwater init`. Changes are collected first, so a run that is refused
 * writes nothing. Files get mode 600 and folders 700. */
#pragma once

#include "base/vec.h"
#include "command/init/settings.h"

typedef struct InitFile {
    const char *folder, *path;
    Slice text;
    const char *temporary; /* NULL until the file is written */
    bool has_made_folder;
} InitFile;

typedef struct InitFolder {
    Arena *arena;
    Buf *error;
    Slice path;
    VEC(InitFile) files;
} InitFolder;

/* part: a host, or "operator". */
const char *init_folder_path(const InitFolder *folder, Slice part, const char *name);
MUST_CHECK Status init_folder_read(InitFolder *folder, const char *path, Slice *out_text);
/* This works like init_folder_read, but an absent file is empty. */
MUST_CHECK Status init_folder_read_optional(InitFolder *folder, const char *path, Slice *out_text);
MUST_CHECK Status init_folder_check_absent(InitFolder *folder, Slice part);
/* Copies text. */
void init_folder_put(InitFolder *folder, Slice part, const char *name, Slice text);
/* The file as it will be after the commit. False: it will be absent, or it cannot be read. */
bool init_folder_preview(const InitFolder *folder, const char *path, Slice *out_text);
/* Writes all files under temporary names, then renames them in their order. */
MUST_CHECK Status init_folder_commit(InitFolder *folder);
