/* holdwater bucket set: changes single settings of a bucket or stream, and nothing else. */
#pragma once

#include "cli/arguments.h"

int bucket_command_run(const Arguments *arguments);
