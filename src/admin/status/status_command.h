/* holdwater status: the servers, what is wrong, and the last backups. */
#pragma once

/* argv[1] is "status". Returns the exit code. */
int status_command_run(int argc, char **argv);
