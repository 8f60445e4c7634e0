/* The commands that work on a store without a server: backup, restore, check-store and
 * decrypt-archive.
 * Exit codes: 0 done, and whole; 1 done, and something is damaged; 2 not done. */
#pragma once

#include "cli/arguments.h"

int store_command_run(const Arguments *arguments);
/* Turns "backup list" into "backup --list", and so on, unless a store or target has that name. */
void store_command_take_word(int argc, char **argv);
