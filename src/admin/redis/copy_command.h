/* "holdwater copy-redis": copies a running Redis or Valkey into a key-value bucket. */
#pragma once

#include "cli/arguments.h"

/* Returns the exit code. */
int copy_command_run(const Arguments *arguments);
