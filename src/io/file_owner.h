/* Root may run a command on the store or the backups of the server's user, who must be able to use
 * the result. Each file changes its owner as it is made, so that holds for a killed command too. */
#pragma once

/* If this process is root's, what disk.h makes from now on belongs to the owner of its folder,
 * unless anybody may write there. Call it before any thread starts. */
void file_owner_follow_folders(void);

/* For disk_posix.c, after it may have made path. A failure is logged. */
void file_owner_on_made(const char *path);
