/* The operator of a simulated super-cluster, who does what `holdwater failover` does. `use` sends
 * requests of clients meanwhile, and may be NULL. */
#pragma once

#include "cluster_clients.h"

/* One META.FAILOVER. */
Request *failover_ask(unsigned via, unsigned from, unsigned to, const char *action);
/* Repeats it until no stream can go further, and returns the last answer. With `use`, servers
 * outside `from` have faults meanwhile. */
const char *failover_run(unsigned from, unsigned to, const char *action, void (*use)(unsigned via));

/* The meta group has no quorum without that region. */
bool failover_needs_rescue(unsigned region);
/* It has most votes, as some running server knows them. A small region has them after a failover,
 * until the servers that return are voters again. */
bool failover_has_meta_majority(unsigned region);
/* Ends all other faults, cuts the region off and takes its clients away; its servers may crash too.
 * For each of its streams that has a replica elsewhere, the ledger goes back to the one that has
 * applied most. The ledger still requires all of the other streams. */
void failover_lose(unsigned region);
/* All its servers end, and then start. */
void failover_restart(unsigned region);
/* A lost region restarts while it is still cut off. For so long its clients publish to the streams
 * that have failed over, and the seed fails if one takes a message. */
void failover_start_without_link(unsigned region, unsigned ms);
/* It comes back with its stores, and gets its clients when it has joined. */
void failover_return(unsigned region, void (*use)(unsigned via));

/* Past the links: whether server n confirms that replica of the meta group when asker asks for it;
 * and server n hears such a confirmation from sender (catalog/meta/membership.h). */
bool failover_confirms(unsigned n, unsigned asker, uint64_t replica);
void failover_hear_confirmation(unsigned n, unsigned sender, uint64_t replica);
