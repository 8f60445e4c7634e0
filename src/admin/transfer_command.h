/* holdwater transfer: gives the streams of one account to another. */
#pragma once

#include "cli/arguments.h"

int transfer_command_run(const Arguments *arguments);
