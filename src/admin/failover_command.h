/* holdwater failover: repeats META.FAILOVER until all streams of a cluster are in another. */
#pragma once

#include "cli/arguments.h"

/* Returns the exit code. */
int failover_command_run(const Arguments *arguments);
