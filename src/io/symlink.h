/* Symbolic links. Blocking. */
#pragma once

/* path is a link whose target cannot be reached. */
bool symlink_is_broken(const char *path);
/* The link is broken because its target is missing, as on a volume that is not mounted. */
bool symlink_is_dangling(const char *path);
