/* The commands that work on a store without a server: backup, restore, check-store and
 * decrypt-archive.
 * The key of an encrypted store is the text in FILE, without a line's end behind it, or that of the
 * environment variable HOLDWATER_KEY.
 * Exit codes: 0 done, and whole; 1 done, and something is damaged; 2 not done. */
#pragma once

#include "base/status.h"
#include "cli/arguments.h"

int store_command_run(const Arguments *arguments);
/* The key as above; owned, NULL when there is none. file may be NULL. */
MUST_CHECK Status store_command_read_key(const char *file, char **out_key);
