/* Services: requests of the system account to this server ($SYS.REQ.SERVER.PING.VARZ and the like),
 * answered with the pages of monitoring. */
#pragma once

#include "monitor/page.h"
#include "server/system/varz.h"

typedef struct Services Services;

/* Set-up, after the bus was made and all pages were added. pages and facts must live on. */
Services *services_new(Worker *main, Pages *pages, const VarzFacts *facts);
/* The buses have more accounts. On the main worker, while the others do not run. */
void services_add_accounts(Services *services);
/* A page that only services have; one for "/reload" must be there before the workers run. */
void services_add_action(Services *services, Slice path, PageHandler *handler, void *cookie);
/* The server as an object, for answers and events. On the main worker: numbers them. */
void services_write_server(Services *services, Buf *out);
/* {"type":...,"id":...,"timestamp":...,"server":{...}   The begin of an event; type without what
 * all have in front. On the main worker. */
void services_begin_event(Services *services, const char *type, int64_t time_ns, Buf *out);
/* After the workers were joined and the buses freed. NULL-safe. */
void services_free(Services *services);
