/* holdwater failover: repeats META.FAILOVER until all streams of a cluster are in another. */
#pragma once

/* Returns the exit code. */
int failover_command_run(int argc, char **argv);
