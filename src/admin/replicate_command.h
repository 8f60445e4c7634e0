/* holdwater replicate: scales up the streams that have one replica, and waits for the new ones. */
#pragma once

#include "cli/arguments.h"

int replicate_command_run(const Arguments *arguments);
