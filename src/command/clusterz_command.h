/* "holdwater print-clusterz FILE", which "holdwater status -c FILE" runs: asks the monitoring port
 * in that configuration for /clusterz, with its token. */
#pragma once

#include "cli/arguments.h"

/* Exit code 0: it has printed the page in the form of an answer to CLUSTERZ. Otherwise it has
 * printed why not. 1: the server does not answer; 2: the configuration is of no use. */
int clusterz_command_run(const Arguments *arguments);
