#include "monitor/metrics_cluster.h"

#include "jetstream/lifecycle/stream.h"
#include "monitor/metrics_text.h"

static uint64_t count_offline(const GroupView *view) {
    uint64_t count = 0;
    for (size_t i = 0; i < view->count; i++)
        count += view->peers[i].is_offline;
    return count;
}

static void add_stream(ReplicationStats *stats, const Stream *stream, const GroupView *view) {
    int64_t voters_online = 0;

    for (size_t i = 0; i < view->count; i++) {
        const PeerView *peer = &view->peers[i];
        voters_online += !peer->is_offline && !peer->is_learner;
        stats->lag_max = peer->lag > stats->lag_max ? peer->lag : stats->lag_max;
    }
    stats->replicas++;
    stats->leaders += group_view_leads(view);
    stats->leaderless += view->leader.len == 0;
    stats->not_current += group_view_trouble(view) != NULL;
    stats->under_replicated +=
        group_view_leads(view) && voters_online < stream->config->num_replicas;
}

void replication_stats_add(ReplicationStats *stats, const JetStream *js) {
    GroupView view;
    uint64_t group;
    void *value;

    stats->clock_skew_ns = cluster_clock_skew_ns(js->clock);
    if (js->catalog)
        meta_view_take(js->catalog, &stats->meta);
    for (size_t at = 0;
         stats->meta.is_clustered && map64_next(&js->streams, &at, &group, &value);) {
        const Stream *stream = value;
        if (!stream->is_hidden && group_view_take(js, &stream->group, &view))
            add_stream(stats, stream, &view);
    }
}

void replication_stats_write(const ReplicationStats *stats, Slice labels, Buf *out) {
    const GroupView *meta = &stats->meta.group;
    const struct {
        const char *name, *help;
        uint64_t value;
    } gauges[] = {
        {"holdwater_cluster_servers", "Members of the meta group", meta->count},
        {"holdwater_cluster_servers_offline", "Members that this server does not hear",
         count_offline(meta)},
        {"holdwater_cluster_has_meta_leader", "1 while this server knows a meta leader",
         meta->leader.len > 0},
        {"holdwater_cluster_meta_term", "Grows with each election of a meta leader",
         meta->status.term},
        {"holdwater_cluster_replicas", "Replicas of streams on this server", stats->replicas},
        {"holdwater_cluster_replicas_leading", "Replicas here that lead", stats->leaders},
        {"holdwater_cluster_replicas_leaderless", "Replicas here that know no leader",
         stats->leaderless},
        {"holdwater_cluster_replicas_not_current", "Replicas here that fail the health check",
         stats->not_current},
        {"holdwater_cluster_streams_under_replicated",
         "Streams led here with fewer voters online than num_replicas", stats->under_replicated},
        {"holdwater_cluster_lag_max_entries",
         "Largest lag of a replica here, or of a follower of one", stats->lag_max},
    };
    static const char skew[] = "holdwater_cluster_clock_skew_seconds";

    if (!stats->meta.is_clustered)
        return;
    for (size_t i = 0; i < sizeof gauges / sizeof gauges[0]; i++)
        metric_one(out, gauges[i].name, METRIC_GAUGE, gauges[i].help, labels, gauges[i].value);
    metric_family(out, skew, METRIC_GAUGE, "How far this server's clock is ahead of the cluster's");
    metric_double(out, skew, labels, (double)stats->clock_skew_ns / NS_PER_S);
}
