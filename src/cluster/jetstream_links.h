/* All that JetStream needs of the other servers, for each worker: calls, replication, pulses. */
#pragma once

#include "cluster/cluster.h"
#include "io/worker.h"
#include "jetstream/config/jetstream_options.h"

typedef struct JetStreamLinkSet JetStreamLinkSet;

/* Set-up, when each worker has its Cluster. named: a first guess at cluster_named_count. */
JetStreamLinkSet *jetstream_links_new(Worker **all, size_t named);
/* On the main worker: members came, went, or have news. */
void jetstream_links_on_members(JetStreamLinkSet *set, const Cluster *main);
/* After jetstream_close. NULL-safe. */
void jetstream_links_free(JetStreamLinkSet *set);
/* For JetStreamOptions.links; lives as long as set. NULL when set is. */
const JetStreamLinks *jetstream_links_of(const JetStreamLinkSet *set);
