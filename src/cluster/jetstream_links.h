/* All that JetStream needs of the other servers, for each worker: calls, replication, peer
 * heartbeats. */
#pragma once

#include "cluster/cluster.h"
#include "io/worker.h"
#include "stream/call/remote_request.h"
#include "stream/config/jetstream_options.h"

typedef struct JetStreamLinkSet JetStreamLinkSet;

/* Set-up, when each worker has its Cluster. named: a first guess at
 * cluster_named_count. */
JetStreamLinkSet *jetstream_links_new(Worker **all, size_t named);
/* Set-up, on a server with a gateway: copies cluster_others_with_jetstream. */
void jetstream_links_open_gateway(JetStreamLinkSet *set, const Slice *names, size_t count);
/* After that, on the main worker: they may have changed. */
void jetstream_links_on_clusters(JetStreamLinkSet *set, const Slice *names, size_t count);
/* On the main worker: members came, went, or have gossip. */
void jetstream_links_on_members(JetStreamLinkSet *set, const Cluster *main);
/* Set-up. on_tell runs on the main worker before each message of the catalog goes out, and so at
 * least once a second. */
void jetstream_links_watch(JetStreamLinkSet *set, void (*on_tell)(void *cookie), void *cookie);
/* Passes cluster_may_have_peers on to JetStream. */
void jetstream_links_expect_peers(JetStreamLinkSet *set, bool may_have_peers);
/* What JetStream has announced last; zero without JetStream. */
JetStreamIdentity jetstream_links_identity(const JetStreamLinkSet *set);
/* After jetstream_close. NULL-safe. */
void jetstream_links_free(JetStreamLinkSet *set);
/* For JetStreamOptions.links; lives as long as set. NULL when set is. */
const JetStreamLinks *jetstream_links_of(const JetStreamLinkSet *set);
