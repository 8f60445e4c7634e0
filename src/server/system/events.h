/* Events: the system account's events about clients and leafnodes: $SYS.ACCOUNT.<account>.CONNECT,
 * .DISCONNECT and .SERVER.CONNS, $SYS.SERVER.<id>.CLIENT.AUTH.ERR. The worker of a connection makes
 * one only when the subject has a subscriber somewhere. */
#pragma once

#include "server/system/services.h"

typedef struct Events Events;

/* Set-up, after the clients and the leafnodes of all workers were made. services and facts must
 * live on. */
Events *events_new(Worker *main, Services *services, const MonitorFacts *facts);
/* The buses have more accounts. On the main worker, while the others do not run. */
void events_add_accounts(Events *events);
/* On the main worker: an advisory on $SYS.SERVER.<id>.<subject>; a comma in front of each member.
 */
void events_advise(Events *events, Slice subject, const char *type, Slice members);
/* On the main worker, before the clients are closed: nothing is told any more. */
void events_stop(Events *events);
/* After the workers were freed. NULL-safe. */
void events_free(Events *events);
