/* "holdwater restore --stream": one stream from a backup into a running server or cluster. */
#pragma once

/* Exit codes. INCOMPLETE: the stream exists, but it or a backup lacks something. */
enum { RESTORED, INCOMPLETE, NOT_RESTORED };

int restore_command_run(int argc, char **argv);
