/* holdwater key create, list and revoke: the S3 keys that a server or cluster stores. */
#pragma once

/* argv[1] is "key". Returns the exit code: 0 done, 2 not done. */
int key_command_run(int argc, char **argv);
