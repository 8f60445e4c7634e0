/* "holdwater export-stream": the half of "holdwater restore --stream" that reads backups.
 * holdwater-client starts it, and users do not. It writes one line of JSON, which has "error", or
 * else "account", "server", "time", "config", "contents" and what the copy lacks; then the
 * stream's archive without S2. So the messages of an encrypted store reach no disk in the clear.
 * With --removals it writes only the line of removal/removal_search.h. */
#pragma once

#include "cli/arguments.h"

int export_command_run(const Arguments *arguments);
