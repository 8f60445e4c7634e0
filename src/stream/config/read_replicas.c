#include "stream/config/read_replicas.h"

#include "stream/config/s3_metadata.h"

bool read_clusters_have(const ReadClusters *clusters, Slice name) {
    for (size_t i = 0; i < clusters->count; i++)
        if (slice_equal(clusters->at[i], name))
            return true;
    return false;
}

ReadClusters read_clusters_parse(Slice text) {
    ReadClusters clusters = {0};

    if (slice_equal_ignoring_case(slice_trim(text), READ_REPLICAS_NONE))
        return clusters;
    for (Slice name; !clusters.has_more && slice_cut(&text, ',', &name);) {
        name = slice_trim(name);
        if (name.len == 0 || read_clusters_have(&clusters, name))
            continue;
        if (clusters.count < READ_REPLICAS_MAX)
            clusters.at[clusters.count++] = name;
        else
            clusters.has_more = true;
    }
    return clusters;
}

const Slice *read_clusters_text(const StreamConfig *config) {
    for (size_t i = 0; i < config->metadata_count; i++)
        if (slice_equal(config->metadata[i].key, READ_REPLICAS_KEY))
            return &config->metadata[i].value;
    return NULL;
}

void read_clusters_swap(ReadClusters *clusters, Slice home, Slice former) {
    for (size_t i = 0; i < clusters->count && !read_clusters_have(clusters, former); i++)
        if (slice_equal(clusters->at[i], home))
            clusters->at[i] = former;
}

ReadClusters read_clusters_of(const StreamConfig *config) {
    const Slice *text = read_clusters_text(config);
    return text ? read_clusters_parse(*text) : (ReadClusters){0};
}

void read_clusters_set(StreamConfig *config, Slice text) {
    s3_metadata_set(config, READ_REPLICAS_KEY, text);
}

int64_t stream_config_copies(const StreamConfig *config) {
    const ReadClusters clusters = read_clusters_of(config);
    return (config->num_replicas > 1 ? config->num_replicas : 1) + (int64_t)clusters.count -
           read_clusters_have(&clusters, config->placement_cluster);
}
