/* Prints what `holdwater restore --deleted` has found, with the commands that undo it. */
#pragma once

#include "admin/side.h"

/* found: as in command/removal/removal_list.h. False: the side's error is set. */
bool removal_report_print(Side *to, const char *account, const json_t *found);
