/* holdwater healthcheck: asks a server's /healthz. It is the probe of the container image. */
#pragma once

#include <stdbool.h>

bool healthcheck_command_is(const char *word);
/* Returns 0 or 1: container engines reserve the other exit codes. */
int healthcheck_command_run(int argc, char **argv);
