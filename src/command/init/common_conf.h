/* operator/common.conf has the settings of all hosts. Each host's folder gets a copy, so that the
 * folder stays all that the host needs, and holdwater.conf includes that copy.
 *
 * The server does not merge two blocks of one name. So the contents of the jetstream and accounts
 * blocks go into files of their own, which holdwater.conf includes inside its blocks. */
#pragma once

#include "command/init/files.h"

enum { COMMON_COPIES = 3 };

/* The texts of a host's copies. */
typedef struct CommonCopies {
    Slice texts[COMMON_COPIES];
} CommonCopies;

/* Reads and checks the file, and notes it in init->settings. A folder of an earlier release goes
 * without it until --update, or until the operator writes one. out_copies is then left alone. */
MUST_CHECK Status init_common_read(Init *init, CommonCopies *out_copies);
/* Puts the copies for each host. Fails if a host's copy was edited. */
MUST_CHECK Status init_common_put(Init *init, const CommonCopies *copies);
/* Whether a host's file of that name is such a copy. Its lines have the numbers of the original. */
bool init_common_is_copy(Slice name);
