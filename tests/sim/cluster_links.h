/* Single broken links in the simulated cluster. */
#pragma once

#include "cluster_sim.h"

/* In a step of a random run, one link breaks up to three times, and may stay broken. The clients
 * work meanwhile by way of `use`. */
void links_disturb(void (*use)(unsigned via));

/* Runs until neither end of that link leads the meta group, or a stream that has a voter on another
 * server. Then each of these streams must serve through every server. */
void links_require_service(unsigned one, unsigned other, uint64_t ms_max);
/* Runs for so long, and fails if the lead of such a group returns to an end of that link. */
void links_require_leaders_stay_away(unsigned one, unsigned other, uint64_t ms);
/* Breaks one link of a settled cluster, lets it come and go, and requires both of the above. The
 * cluster is settled again afterwards. */
void links_audit(void);

/* cluster_sim.c. It runs only those random runs that have broken links. */
void cluster_run_with_broken_links(void);
extern const ClusterScenario cluster_link_scenarios[];
