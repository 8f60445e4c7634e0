#include "server/system/server_stats.h"

#include "bus/import.h"

void server_stats_add(ServerStats *sum, Worker *here) {
    BusStats bus;
    ClientsStats clients;
    clients_stats(here->clients, &clients);
    clients_stats_add(&sum->clients, &clients);
    if (here->leafnodes)
        leafnodes_stats(here->leafnodes, &sum->leafs);
    if (here->cluster) {
        cluster_stats(here->cluster, LINK_ROUTE, &sum->routes);
        cluster_stats(here->cluster, LINK_GATEWAY, &sum->gateways);
    }
    if (here->bus == NULL) /* the main worker */
        return;
    bus_stats(here->bus, &bus);
    sum->bus.subscriptions += bus.subscriptions;
    sum->dropped_responses += bus_dropped_responses(here->bus);
    monitor_add_usage(here, &sum->usage);
}

ServerFlow server_stats_flow(const ServerStats *sum) {
    const ClientsStats *clients = &sum->clients;
    const LeafStats *leafs = &sum->leafs;
    const LinkCounts *routes = &sum->routes.counts, *gateways = &sum->gateways.counts;
    return (ServerFlow){clients->in_msgs + leafs->in_msgs + routes->in_msgs + gateways->in_msgs,
                        clients->in_bytes + leafs->in_bytes + routes->in_bytes + gateways->in_bytes,
                        clients->out_msgs + leafs->out_msgs + routes->out_msgs + gateways->out_msgs,
                        clients->out_bytes + leafs->out_bytes + routes->out_bytes +
                            gateways->out_bytes};
}

uint64_t server_stats_slow(const ServerStats *sum) {
    return sum->clients.slow_consumers + sum->leafs.slow_consumers + sum->routes.slow_consumers +
           sum->gateways.slow_consumers;
}

uint64_t server_stats_stale(const ServerStats *sum) {
    return sum->clients.stale_connections + sum->leafs.stale_connections +
           sum->routes.stale_connections + sum->gateways.stale_connections;
}
