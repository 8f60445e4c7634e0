/* PeerPorts: the other servers of the cluster at the bus. In each account that both have, another
 * server is a port (PORT_PEER): its interest is entered there as subscriptions, and it gets each
 * message that it wants once, with the queue groups that are left to it. What it sends is delivered
 * here and to leafnodes. It goes to a third server only when it is rerouted (bus/reroute.h): all
 * are joined with all.
 *
 * One PeerPorts per worker, which serves the accounts whose home that worker is. What servers say
 * to each other is in proto/bus_frame.h. */
#pragma once

#include "auth/permissions.h"
#include "bus/bus.h"
#include "cluster/link.h"

typedef struct PeerPorts PeerPorts;

/* Live as long as the server. */
typedef struct PeerFacts {
    Slice server_name;
    /* cluster.permissions: publish has what is imported, subscribe what is exported. NULL: all. */
    const PermissionsOptions *permissions;
    /* A resolver may load an account that a peer has named. On here. NULL: there is none. */
    void (*want_account)(void *cookie, Worker *here, Slice name);
    void *cookie;
    /* The JSON object of this server, for the traces of messages. On here. */
    void (*write_server)(Worker *here, Buf *out);
} PeerFacts;

/* At set-up, with home's Cluster, after its bus was made: takes the frames of the bus. */
PeerPorts *peer_ports_new(Cluster *cluster, Worker *home, const PeerFacts *facts);
/* The bus has more accounts. While the workers do not run. */
void peer_ports_add_accounts(PeerPorts *ports);
/* Copies the permissions of a reload, while no lane is up. NULL: all is permitted. */
void peer_ports_permit(PeerPorts *ports, const PermissionsOptions *permissions);
/* Which servers have no JetStream, by peer_index: they relay their clients' requests to it. */
void peer_ports_set_relays(PeerPorts *ports, const bool relays[CLUSTER_PEERS_MAX]);
/* After workers_join. NULL-safe. */
void peer_ports_free(PeerPorts *ports);
