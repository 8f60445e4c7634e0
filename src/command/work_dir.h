/* The temporary folder of a command that restores stores in order to read them. */
#pragma once

#include "base/buf.h"
#include "io/atomic_count.h"

/* Makes a private folder in parent; NULL: in $TMPDIR or /var/tmp. Returns its path for path_free,
 * or NULL and a sentence in out_error. */
char *work_dir_make(const char *parent, Buf *out_error);
/* From now on a signal only sets this count, so that the command can remove the folder. */
const AtomicCount *work_dir_catch_signals(void);
