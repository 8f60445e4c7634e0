/* Service: an import that is a subscription in the importer's account, on every worker. A request
 * changes its account on the worker and server where it came in, and from there on is a message of
 * the exporter like any other. */
#pragma once

#include "bus/import_private.h"

void service_port_init(Bus *bus);

void service_start(Import *import);
void service_stop(Import *import);

/* sub has SUB_IMPORT: passes a request or a response on. False: nobody gets it. */
bool service_deliver(Sub *sub, Slice to, const Message *message);

/* Whether the receivers behind such a subscription are congested; of_stream: streams among them. */
bool service_is_congested(const Sub *sub, Slice to, bool of_stream);
