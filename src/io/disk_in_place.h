/* What btrfs needs beyond disk.h. It copies on write, so an overwrite takes new space, unless the
 * file had the attribute "C" from its creation on. Blocking. */
#pragma once

#include "base/status.h"

/* Gives the attribute to the files and folders that are made in dir from now on. ERR_UNSUPPORTED:
 * the file system is another. ERR_IO: errno says why not. */
MUST_CHECK Status disk_overwrite_in_place(const char *dir);
/* The file is on btrfs, and lacks the attribute. */
bool disk_copies_on_write(const char *path);
/* Returns when disk_free_bytes counts what was written and removed. btrfs would take 30 s. */
void disk_refresh_free_bytes(const char *dir);
