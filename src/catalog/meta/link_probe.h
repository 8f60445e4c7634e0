/* LinkProbes: show within two seconds that a link is broken, for which the summaries that
 * link_watch.h reads take up to eight. From SECOND_REDIS_LEVEL on, on the catalog's worker.
 *
 * A server that misses the heartbeats of another tells all servers so, again and again. Those that
 * still hear the other pass the probe on to it, and its answer back. A dead server gives no answer,
 * so answers that keep coming by way of a third server prove that only the link is down. */
#pragma once

#include "catalog/catalog.h"

typedef struct LinkProbes LinkProbes;

LinkProbes *link_probes_new(Catalog *catalog);
void link_probes_free(LinkProbes *probes);

/* The heartbeats of some server have ended or returned. For any catalog. */
void link_probes_on_heartbeats(Catalog *catalog);
void link_probes_on_message(LinkProbes *probes, Slice sender, Slice body);

/* heard has the u32 numbers of the servers that the listener's summary names. The result lacks
 * those that it has missed since, and may lie in the memory of the turn. */
Slice link_probes_correct(const LinkProbes *probes, uint32_t listener, Slice heard);
