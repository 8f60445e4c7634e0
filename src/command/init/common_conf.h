/* operator/common.conf has the settings of all hosts. Each host's folder gets a copy, so that the
 * folder stays all that the host needs, and holdwater.conf includes that copy. */
#pragma once

#include "command/init/files.h"

/* Reads and checks the file, and notes it in init->settings. A folder of an earlier release goes
 * without it until --update, or until the operator writes one. out_text is then left alone. */
MUST_CHECK Status init_common_read(Init *init, Slice *out_text);
/* Puts a copy for each host. Fails if a host's copy was edited. */
MUST_CHECK Status init_common_put(Init *init, Slice text);
