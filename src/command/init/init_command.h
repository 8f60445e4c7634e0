/* `holdwater init`: writes the files of a new cluster, or changes its hosts, regions, settings,
 * secrets or certificates. It contacts nobody. */
#pragma once

#include "cli/arguments.h"

/* Returns the exit code: 0, or 2 after a message on stderr. */
int init_command_run(const Arguments *arguments);
