/* "holdwater restore --stream": one stream from a backup into a running server or cluster. */
#pragma once

/* Returns 0; 1: the stream exists, but it or a backup lacks something; 2: it is not restored. */
int restore_command_run(int argc, char **argv);
