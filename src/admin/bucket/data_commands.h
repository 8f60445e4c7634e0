/* holdwater bucket list, export, import and history. Each returns the exit code. */
#pragma once

#include "cli/arguments.h"

int bucket_list_run(const Arguments *arguments);
int bucket_export_run(const Arguments *arguments);
int bucket_import_run(const Arguments *arguments);
int bucket_history_run(const Arguments *arguments);
