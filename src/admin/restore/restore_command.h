/* "holdwater restore --stream": one stream from a backup into a running server or cluster. */
#pragma once

#include "cli/arguments.h"

/* Exit codes. INCOMPLETE: the stream exists, but it or a backup lacks something. */
enum { RESTORED, INCOMPLETE, NOT_RESTORED };

int restore_command_run(const Arguments *arguments);
/* `holdwater restore --deleted`, without a stream. */
int restore_list_run(const Arguments *arguments);
