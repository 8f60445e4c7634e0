/* holdwater key create, list and revoke: the S3 keys that a server or cluster stores. */
#pragma once

#include "cli/arguments.h"

/* Returns the exit code: 0 done, 2 not done. */
int key_command_run(const Arguments *arguments);
