/* Symbolic links. Blocking. */
#pragma once

#include <stdbool.h>

/* path is a link whose target is missing or cannot be reached, as on a volume that is not mounted.
 */
bool symlink_is_dangling(const char *path);
