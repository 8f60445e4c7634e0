/* "holdwater export-stream": the half of "holdwater restore --stream" that reads backups.
 * holdwater-client starts it, and users do not. It writes one line of JSON, which has "error", or
 * else "account", "server", "time", "config" and what the copy lacks; then the stream's archive
 * without S2. So the messages of an encrypted store reach no disk in the clear. */
#pragma once

#include "cli/arguments.h"

int export_command_run(const Arguments *arguments);
