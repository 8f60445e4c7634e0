#include "monitor/metrics_gateways.h"

#include "io/clock.h"
#include "monitor/metrics_text.h"

static void write_connected(const GatewayServers *servers, const GatewayOptions *options,
                            Slice common, Buf *out) {
    static const char name[] = "holdwater_gateway_connected_servers";
    Buf labels = {0};

    for (size_t i = 0, written = 0; i < options->remote_count; i++) {
        const Slice cluster = options->remotes[i].name;
        uint64_t count = 0;
        if (slice_equal(cluster, options->link.name))
            continue;
        if (written++ == 0)
            metric_family(out, name, METRIC_GAUGE, "Linked servers of a cluster in gateways");
        for (size_t k = 0; k < servers->all.len; k++)
            count += slice_equal(servers->all.at[k].remote_cluster, cluster);
        buf_clear(&labels);
        buf_append(&labels, common);
        metric_label(&labels, "peer_cluster", cluster);
        metric_u64(out, name, buf_slice(&labels), count);
    }
    buf_done(&labels);
}

/* Each server has series of its own, as its counters restart with its links. */
static void write_links(const GatewayServers *servers, Slice common, Buf *out) {
    static const struct {
        const char *name, *help;
        MetricType type;
    } families[] = {
        {"holdwater_gateway_rtt_seconds", "Round trip to that server", METRIC_GAUGE},
        {"holdwater_gateway_pending_bytes", "Bytes that wait to be sent to it", METRIC_GAUGE},
        {"holdwater_gateway_sent_bytes_total", "Bytes of messages sent to it", METRIC_COUNTER},
        {"holdwater_gateway_received_bytes_total", "Bytes of messages from it", METRIC_COUNTER},
    };
    Buf labels = {0};

    for (size_t f = 0; f < sizeof families / sizeof families[0] && servers->all.len; f++) {
        metric_family(out, families[f].name, families[f].type, families[f].help);
        for (size_t i = 0; i < servers->all.len; i++) {
            const LinkInfo *link = &servers->all.at[i];
            const double values[] = {(double)link->rtt_ns / NS_PER_S, (double)link->pending_bytes,
                                     (double)link->counts.out_bytes, (double)link->counts.in_bytes};
            buf_clear(&labels);
            buf_append(&labels, common);
            metric_label(&labels, "peer", link->remote_name);
            metric_label(&labels, "peer_cluster", link->remote_cluster);
            metric_double(out, families[f].name, buf_slice(&labels), values[f]);
        }
    }
    buf_done(&labels);
}

void gateway_metrics_write(const GatewayServers *servers, const Cluster *main, Slice labels,
                           Buf *out) {
    if (!main)
        return;
    metric_family(out, "holdwater_missing_links", METRIC_GAUGE,
                  "Servers that others reach and this one does not");
    metric_u64(out, "holdwater_missing_links", labels, cluster_missing_link_count(main));
    write_connected(servers, cluster_gateway_options(main), labels, out);
    write_links(servers, labels, out);
}
