/* A server that was restored from a backup while its original still runs would take that one's
 * place at its next restart. So it stops, and the file DUPLICATE keeps it from starting again. */
#pragma once

#include "server/server_private.h"

/* ClusterFacts.on_duplicate */
void server_on_duplicate(void *cookie);
/* Before the store is opened. ERR_EXISTS, which it has logged: the server must not start. */
MUST_CHECK Status server_check_duplicate(const Server *server);
