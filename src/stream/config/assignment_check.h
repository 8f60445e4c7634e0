/* The rules that each change of an assignment keeps. Pure. */
#pragma once

#include "stream/config/assignment.h"

/* The rule that next breaks, or NULL. It is for new decisions only: an entry in a log is applied
 * whatever it says. */
const char *assignment_check(const Assignment *old, const Assignment *next);
