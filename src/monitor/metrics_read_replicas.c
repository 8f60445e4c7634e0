#include "monitor/metrics_read_replicas.h"

#include "monitor/metrics_text.h"
#include "stream/lifecycle/read_replica_view.h"
#include "stream/lifecycle/stream_assignment.h"

/* So many current ones get a series of their own, and so many others. */
enum { SERIES_MAX = 1000 };

typedef struct ReadReplicaSeries {
    Buf labels;
    uint64_t lag;
} ReadReplicaSeries;

void read_replica_stats_add(ReadReplicaStats *stats, const Stream *stream) {
    ReadReplicaView views[READ_REPLICAS_MAX];
    const size_t count = stream->is_started ? read_replicas_view(stream, views) : 0;

    stats->here += stream_is_read_replica(stream);
    stats->cut_off += stream_is_read_replica(stream) && !journal_leader(&stream->group);
    for (const ReadReplicaView *view = views; view < views + count; view++) {
        if ((view->peer.is_current ? stats->series.len : stats->not_current++) >= SERIES_MAX)
            continue;
        ReadReplicaSeries series = {.lag = view->peer.lag};
        metric_label(&series.labels, "account", account_name(stream->account));
        metric_label(&series.labels, "stream_name", stream_name(stream));
        metric_label(&series.labels, "peer_cluster", view->cluster);
        vec_push(&stats->series, series);
    }
}

void read_replica_stats_write(const ReadReplicaStats *stats, Slice labels, Buf *out) {
    static const char lag[] = "holdwater_read_replica_lag_entries";
    Buf all = {0};

    metric_one(out, "holdwater_read_replicas", METRIC_GAUGE, "Read replicas on this server", labels,
               stats->here);
    metric_one(out, "holdwater_read_replicas_leaderless", METRIC_GAUGE,
               "Read replicas here that know no leader", labels, stats->cut_off);
    metric_one(out, "holdwater_read_replicas_not_current", METRIC_GAUGE,
               "Read replicas of streams led here that are missing, offline or behind", labels,
               stats->not_current);
    if (stats->series.len)
        metric_family(out, lag, METRIC_GAUGE,
                      "Committed entries that a read replica has not acknowledged");
    for (size_t i = 0; i < stats->series.len; i++) {
        buf_clear(&all);
        buf_append(&all, labels);
        if (labels.len)
            buf_append_char(&all, ',');
        buf_append(&all, buf_slice(&stats->series.at[i].labels));
        metric_u64(out, lag, buf_slice(&all), stats->series.at[i].lag);
    }
    buf_done(&all);
}

void read_replica_stats_done(ReadReplicaStats *stats) {
    for (size_t i = 0; i < stats->series.len; i++)
        buf_done(&stats->series.at[i].labels);
    vec_done(&stats->series);
}
