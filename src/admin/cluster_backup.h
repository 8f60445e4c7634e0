/* "holdwater backup --cluster URL": a client that has each server of a cluster back its store up,
 * all at the same time, and waits for them. */
#pragma once

#include "cli/arguments.h"

/* Returns the worst exit code of the backups; a server that does not answer counts as 2. */
int cluster_backup_run(const Arguments *arguments);
