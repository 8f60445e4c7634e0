/* ImportCommand: takes over the store of nats-server by hand:
 *   import DIR [-sd TARGET] [--dry-run] [--partial] [--key-file FILE] [--json]
 * DIR and TARGET are store directories, as configurations name them, or the folders "jetstream" in
 * them; without TARGET the streams go to where those of nats-server are. A key opens what is
 * encrypted and encrypts what is new (store_command.h). Exit codes: 0 done, and whole; 1 done, but
 * not all could be read; 2 not done. */
#pragma once

#include "cli/arguments.h"

int import_command_run(const Arguments *arguments);
