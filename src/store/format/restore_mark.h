/* RESTORING: an empty file that a restore writes first and removes last. Without it a server would
 * take half a restore for a store that has lost its SUPER, and serve it. All functions block. */
#pragma once

#include "base/status.h"

/* Both durably. */
MUST_CHECK Status restore_mark_set(const char *dir);
MUST_CHECK Status restore_mark_clear(const char *dir);
/* OK: it is set. Only ERR_NOT_FOUND says that it is not. */
MUST_CHECK Status restore_mark_find(const char *dir);
