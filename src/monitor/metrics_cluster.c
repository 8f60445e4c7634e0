#include "monitor/metrics_cluster.h"

#include "catalog/health/diagnosis_text.h"
#include "catalog/health/group_health.h"
#include "monitor/metrics_text.h"
#include "stream/lifecycle/read_replica_view.h"
#include "stream/lifecycle/stream_assignment.h"
#include "stream/lifecycle/stream_lifecycle.h"

/* Degraded streams with a series of their own, the worst first. */
enum { NAMED_STREAMS_MAX = 100 };

static uint64_t count_offline(const Diagnosis *diagnosis) {
    uint64_t count = 0;
    for (size_t i = 0; i < diagnosis->server_count; i++)
        count += diagnosis_misses(&diagnosis->servers[i]);
    return count;
}

static void add_stream(ReplicationStats *stats, const GroupView *view) {
    for (size_t i = 0; i < view->count; i++)
        if (view->peers[i].lag > stats->lag_max)
            stats->lag_max = view->peers[i].lag;
    stats->replicas++;
    stats->leaders += group_view_leads(view);
    stats->leaderless += view->leader.len == 0;
    stats->not_current += group_health_of_replica(&view->status) != GROUP_SETTLED;
}

void replication_stats_add(ReplicationStats *stats, const JetStream *js) {
    GroupView view;
    uint64_t group;
    void *value;

    stats->clock_skew_ns = cluster_clock_skew_ns(js->clock);
    if (js->catalog) {
        meta_view_take(js->catalog, &stats->meta);
        stats->diagnosis =
            diagnosis_new(js->catalog, (DiagnosisQuery){.streams_max = NAMED_STREAMS_MAX});
    }
    for (size_t at = 0;
         stats->meta.is_clustered && map64_next(&js->streams, &at, &group, &value);) {
        const Stream *stream = value;
        if (stream->is_hidden)
            continue;
        read_replica_stats_add(&stats->read_replicas, stream);
        if (!stream_is_read_replica(stream) && stream_view_voters(stream, &view))
            add_stream(stats, &view);
    }
}

void replication_stats_done(ReplicationStats *stats) {
    diagnosis_free(stats->diagnosis);
    read_replica_stats_done(&stats->read_replicas);
}

static void write_peers(const Diagnosis *diagnosis, Slice common, Buf *out) {
    static const char name[] = "holdwater_cluster_peer_offline";
    Buf labels = {0};

    metric_family(out, name, METRIC_GAUGE, "1 while this server does not hear that member");
    for (size_t i = 0; i < diagnosis->server_count; i++) {
        buf_clear(&labels);
        buf_append(&labels, common);
        metric_label(&labels, "peer", diagnosis->servers[i].name);
        metric_label(&labels, "peer_cluster", diagnosis->servers[i].cluster);
        metric_u64(out, name, buf_slice(&labels), diagnosis_misses(&diagnosis->servers[i]));
    }
    buf_done(&labels);
}

static void write_clusters(const Diagnosis *diagnosis, Slice common, Buf *out) {
    static const struct {
        const char *name, *help;
    } families[] = {
        {"holdwater_region_servers", "Members in that cluster of the super-cluster"},
        {"holdwater_region_servers_online", "Members there that this server hears"},
        {"holdwater_region_replicas", "Replicas of streams that are assigned to them"},
    };
    Buf labels = {0};

    for (size_t f = 0; f < sizeof families / sizeof families[0] && diagnosis->cluster_count; f++) {
        metric_family(out, families[f].name, METRIC_GAUGE, families[f].help);
        for (size_t i = 0; i < diagnosis->cluster_count; i++) {
            const ClusterDiagnosis *cluster = &diagnosis->clusters[i];
            const uint32_t values[] = {cluster->servers, cluster->online, cluster->replicas};
            buf_clear(&labels);
            buf_append(&labels, common);
            metric_label(&labels, "peer_cluster", cluster->name);
            metric_u64(out, families[f].name, buf_slice(&labels), values[f]);
        }
    }
    buf_done(&labels);
}

static void write_degraded_streams(const Diagnosis *diagnosis, Slice common, Buf *out) {
    static const char name[] = "holdwater_cluster_stream_degraded";
    Buf labels = {0};

    if (diagnosis->stream_count)
        metric_family(out, name, METRIC_GAUGE, "1 for each of the worst streams, with its state");
    for (size_t i = 0; i < diagnosis->stream_count; i++) {
        const StreamDiagnosis *stream = &diagnosis->streams[i];
        buf_clear(&labels);
        buf_append(&labels, common);
        metric_label(&labels, "account", stream->account);
        metric_label(&labels, "stream_name", stream->name);
        metric_label(&labels, "stream_cluster", stream->cluster);
        metric_label(&labels, "state", slice_of_text(stream_condition_name(stream->condition)));
        if (stream->awaited_stream)
            metric_label(&labels, "awaited_stream", stream->awaited_stream->name);
        metric_u64(out, name, buf_slice(&labels), 1);
    }
    buf_done(&labels);
}

static void write_single_copies(const Diagnosis *diagnosis, Slice common, Buf *out) {
    static const char name[] = "holdwater_cluster_stream_single_copy";
    Buf labels = {0};

    if (diagnosis->single_copy_count)
        metric_family(out, name, METRIC_GAUGE, "1 for each of up to 100 streams with one replica");
    for (size_t i = 0; i < diagnosis->single_copy_count; i++) {
        buf_clear(&labels);
        buf_append(&labels, common);
        metric_label(&labels, "account", diagnosis->single_copies[i].account);
        metric_label(&labels, "stream_name", diagnosis->single_copies[i].name);
        metric_u64(out, name, buf_slice(&labels), 1);
    }
    buf_done(&labels);
}

void replication_stats_write(const ReplicationStats *stats, Slice labels, Buf *out) {
    const GroupView *meta = &stats->meta.group;
    const Diagnosis *diagnosis = stats->diagnosis;

    if (!diagnosis)
        return;
    const struct {
        const char *name, *help;
        uint64_t value;
    } gauges[] = {
        {"holdwater_cluster_servers", "Members of the meta group", meta->count},
        {"holdwater_cluster_servers_offline", "Members that this server does not hear",
         count_offline(diagnosis)},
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
         "Streams led here with fewer current replicas than num_replicas",
         diagnosis->under_replicated_led_here},
        {"holdwater_cluster_streams_offline", "Streams of the cluster that no server can serve",
         diagnosis->counts[CONDITION_OFFLINE]},
        {"holdwater_cluster_streams_without_quorum", "Streams of the cluster that have no leader",
         diagnosis->counts[CONDITION_NO_QUORUM]},
        {"holdwater_cluster_streams_held",
         "Streams of the cluster that wait for the outcome of a transaction",
         diagnosis->counts[CONDITION_HELD]},
        {"holdwater_cluster_streams_single_copy", "Streams of the cluster that have one replica",
         diagnosis->single_copy_total},
        {"holdwater_cluster_lag_max_entries",
         "Largest lag of a replica here, or of a follower of one", stats->lag_max},
    };
    static const char skew[] = "holdwater_cluster_clock_skew_seconds";

    for (size_t i = 0; i < sizeof gauges / sizeof gauges[0]; i++)
        metric_one(out, gauges[i].name, METRIC_GAUGE, gauges[i].help, labels, gauges[i].value);
    metric_family(out, skew, METRIC_GAUGE, "How far this server's clock is ahead of the cluster's");
    metric_double(out, skew, labels, (double)stats->clock_skew_ns / NS_PER_S);
    write_peers(diagnosis, labels, out);
    write_clusters(diagnosis, labels, out);
    write_degraded_streams(diagnosis, labels, out);
    write_single_copies(diagnosis, labels, out);
    read_replica_stats_write(&stats->read_replicas, labels, out);
}
