/* holdwater healthcheck: asks a server's /healthz. It is the probe of the container image. */
#pragma once

#include "cli/arguments.h"

/* Returns 0 or 1: container engines reserve the other exit codes. */
int healthcheck_command_run(const Arguments *arguments);
