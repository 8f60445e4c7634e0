/* The commands that are NATS clients of running servers are run by holdwater-client (src/admin),
 * which is installed in the same directory as the server. */
#pragma once

/* Replaces this process. Returns the exit code only if that fails. */
int client_command_run(char **argv);
