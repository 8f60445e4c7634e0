/* Heartbeat: what the server tells of itself in the system account: $SYS.SERVER.<id>.STATSZ every
 * ten seconds, .LAMEDUCK and .SHUTDOWN. While nobody listens there is no beat: the first one comes
 * soon after somebody has begun to. */
#pragma once

#include "server/system/services.h"

typedef struct Heartbeat Heartbeat;

/* Set-up. services and facts must live on. */
Heartbeat *heartbeat_new(Worker *main, Services *services, const VarzFacts *facts);
/* $SYS.SERVER.<id>.<what>, with nothing but the server in it. On the main worker, while the others
 * run. */
void heartbeat_tell(Heartbeat *heartbeat, Slice what);
/* On the main worker: no beat any more. */
void heartbeat_stop(Heartbeat *heartbeat);
/* After the workers were freed. NULL-safe. */
void heartbeat_free(Heartbeat *heartbeat);
