/* What the start and every command check before they touch a store or a backup's target. The
 * readers behind it may then take a file that does not open for lost or corrupt: no permission or
 * unmounted volume hides it. A failure appends its cause and the remedy to out_why. Blocking. */
#pragma once

#include "io/path_check.h"

/* dir need not exist. ERR_IO: one of its files cannot be used so, or a folder cannot be searched
 * for another store. ERR_EXISTS: a server whose store_dir leads to dir would find another store. */
MUST_CHECK Status store_access_check(const char *dir, PathUse use, Buf *out_why);
