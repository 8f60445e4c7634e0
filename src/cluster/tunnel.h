/* Tunnel: carries a connection from a server of another cluster to the gateway port of a member of
 * this one, like HTTP's CONNECT. It only copies bytes: the two ends make their own handshake in it,
 * with their own TLS. On the main worker, which also runs while the store is read. */
#pragma once

#include "cluster/cluster_private.h"

/* Why there can be no tunnel to the server with that id; NULL: there can. */
const char *tunnel_refusal(const Cluster *main, Slice to);
/* Takes fd and codec (may be NULL) of an authenticated peer, and sends it reply first. id: of that
 * connection. `to` has passed tunnel_refusal. */
void tunnel_open(Cluster *main, uint64_t id, int fd, ConnCodec *codec, Slice to, Slice reply);

void tunnels_close(Cluster *main);
/* After workers_join. */
void tunnels_free(Cluster *main);
