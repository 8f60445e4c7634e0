/* Server: everything, from options to the last line of the log. One per process. */
#pragma once

#include "config/command_line.h"
#include "config/options.h"

enum { SERVER_RESTARTS = -1 };

/* Runs until a signal ends it. Takes options; borrows line. Returns the exit code, or
 * SERVER_RESTARTS when the program has to start again. */
int server_run(const CommandLine *line, Options *options);
