/* SERVER: who ran on the store last, as one line of JSON. It is for people and their tools: no
 * server acts on it. All functions block. */
#pragma once

#include "base/arena.h"
#include "base/status.h"

/* Each may be empty. */
typedef struct ServerFile {
    Slice server, cluster, store_dir;
} ServerFile;

/* Empty if there is none, or it cannot be read. The texts are in arena. */
ServerFile server_file_read(const char *dir, Arena *arena);
/* Writes nothing if the file says so already. */
MUST_CHECK Status server_file_write(const char *dir, const ServerFile *file);
