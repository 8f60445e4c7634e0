/* holdwater balance: gets a plan from the meta leader, and has it make those moves. */
#pragma once

#include "cli/arguments.h"

/* Returns the exit code. */
int balance_command_run(const Arguments *arguments);
