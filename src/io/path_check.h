/* What a path leads to, and whether this process may use it. An error never counts as absence.
 * Blocking, and of the real file system also in the simulation. */
#pragma once

#include "base/buf.h"
#include "base/status.h"

typedef enum PathState {
    PATH_ABSENT,
    PATH_PRESENT,
    PATH_UNKNOWN, /* errno says why; ENOENT: a link on the way leads nowhere */
} PathState;
PathState path_state(const char *path);

typedef enum PathUse { PATH_READ, PATH_WRITE } PathUse; /* the second includes the first */

/* OK: the file or folder can be used so, or is absent. ERR_IO: errno is set, and out_why gets a
 * sentence with the path, the cause and the remedy. */
MUST_CHECK Status path_check(const char *path, PathUse use, Buf *out_why);
/* This works like path_check, without errno, for reading a folder and all up to depth levels below
 * it. */
MUST_CHECK Status path_check_tree(const char *path, unsigned depth, Buf *out_why);

/* ERR_SYNTAX, with a sentence in out_why: it looks like a URL, or like a remote path of scp or
 * rclone. The sentence does not repeat a password. */
MUST_CHECK Status path_check_local(Slice path, Buf *out_why);

/* Puts the working directory before a relative path. */
void path_write_absolute(Buf *out, Slice path);
bool path_is_on_same_file_system(const char *one, const char *other);
