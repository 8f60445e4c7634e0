/* ClusterHistory: the members of a cluster agree on one history (history_file.h). Each tells its
 * own, and takes any later one from a member that it works with. That needs no quorum, so restored
 * servers agree before they have a leader. On the catalog's worker. */
#pragma once

#include "catalog/catalog.h"
#include "store/format/history_file.h"

typedef struct ClusterHistory ClusterHistory;

/* Set-up: reads the store's file. */
ClusterHistory *cluster_history_new(Catalog *catalog);
void cluster_history_free(ClusterHistory *history);

/* Before each report, so that a new server knows the history by the time it is a member. */
void cluster_history_tell(ClusterHistory *history);
void cluster_history_on_message(ClusterHistory *history, Slice server, Slice body);

/* The cluster goes on without some of its servers. */
void cluster_history_begin(const Catalog *catalog, HistoryCause cause);
/* It may be ahead of the file. Outside a cluster only the file counts, and this is all zeros. */
History cluster_history_of(const Catalog *catalog);
