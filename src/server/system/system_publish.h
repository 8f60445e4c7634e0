/* Publishes the server's own messages: advisories, its stats, and answers of the system account. */
#pragma once

#include "bus/bus.h"

/* As bus_publish, from nobody. With trace_verbose the log shows it. */
size_t system_publish(Account *account, const Message *message);

/* Whether the log shows it: then it is worth saying though nobody listens. */
bool system_is_logged(void);
