/* The clusters in which a stream wants a read replica: a list with commas in its metadata. */
#pragma once

#include "stream/config/assignment.h"
#include "stream/config/stream_config.h"

#define READ_REPLICAS_KEY  LIT("holdwater.read_replicas")
#define READ_REPLICAS_NONE LIT("none")

/* The names point into the text. Each is there once. */
typedef struct ReadClusters {
    Slice at[READ_REPLICAS_MAX];
    size_t count;
    bool has_more; /* than fit */
} ReadClusters;

/* Blanks around names, and empty names, are dropped. The text "none" names no cluster. */
ReadClusters read_clusters_parse(Slice text);
ReadClusters read_clusters_of(const StreamConfig *config);
bool read_clusters_have(const ReadClusters *clusters, Slice name);
/* After a failover, the former cluster gets the read replica that the new home had. */
void read_clusters_swap(ReadClusters *clusters, Slice home, Slice former);

/* NULL: config lacks the key. */
const Slice *read_clusters_text(const StreamConfig *config);
/* Copies text. An empty one removes the key. */
void read_clusters_set(StreamConfig *config, Slice text);

/* The most copies that the stream can have: its voters, and one for each named cluster but that of
 * its placement. */
int64_t stream_config_copies(const StreamConfig *config);
