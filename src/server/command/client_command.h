/* The commands that are NATS clients of running servers are run by holdwater-client (src/admin),
 * which is installed in the same directory as the server. */
#pragma once

#include <stdbool.h>

bool client_command_is(int argc, char **argv);
/* Replaces this process. Returns the exit code only if that fails. */
int client_command_run(char **argv);
