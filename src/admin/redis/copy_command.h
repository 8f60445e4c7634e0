/* "holdwater copy-redis": copies a running Redis or Valkey into a key-value bucket. */
#pragma once

/* Returns the exit code. */
int copy_command_run(int argc, char **argv);
