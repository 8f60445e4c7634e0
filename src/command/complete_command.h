/* "holdwater complete -- holdwater WORD...": what the completions of the shells offer for the last
 * word, one candidate a line. They offer files if it prints none. */
#pragma once

#include "cli/arguments.h"

int complete_command_run(const Arguments *arguments);
