/* holdwater status: the servers, what is wrong, and the last backups. */
#pragma once

#include "cli/arguments.h"

/* Returns the exit code. */
int status_command_run(const Arguments *arguments);
