/* MoveCommand: `holdwater move` brings the streams of one account from running servers to others
 * (docs/operations/migration.md). Exit codes: 0 all are moved; 1 some are not; 2 nothing was tried.
 */
#pragma once

#include "cli/arguments.h"

int move_command_run(const Arguments *arguments);
