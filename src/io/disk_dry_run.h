/* A dry run of code that writes files. Only the real disk has it. */
#pragma once

/* From now on this process changes no file through disk.h: changes succeed and have no effect, and
 * disk_lock only looks whether another process has the lock. It cannot be undone, so it is for a
 * child (child.h). Call it before any thread starts. */
void disk_begin_dry_run(void);
