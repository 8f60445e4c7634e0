/* The checks of a start that need no port, no store and no network. */
#pragma once

#include "config/options.h"

/* A start begins with it. */
MUST_CHECK Status server_check_start(const Options *options, Buf *out_error);
/* For -t: also builds the logins and accounts, as a start does later, and throws them away.
 * From here on, the warnings of the log go to stderr. */
MUST_CHECK Status server_check_all(const Options *options, Buf *out_error);

/* Parts of server_check_start, in server_websocket.c and server_cluster.c. */
MUST_CHECK Status server_check_websocket(const Options *options, Buf *out_error);
MUST_CHECK Status server_check_cluster(const Options *options, Buf *out_error);
