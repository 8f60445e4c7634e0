/* The series of /metrics for the links to other clusters. */
#pragma once

#include "monitor/gateway_servers.h"

/* On the main worker, after gateway_servers_finish. Nothing for a server without a gateway. */
void gateway_metrics_write(const GatewayServers *servers, const Cluster *main, Slice labels,
                           Buf *out);
