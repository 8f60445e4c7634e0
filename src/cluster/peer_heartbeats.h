/* PeerHeartbeats: which other servers can be reached. The main workers send each other a peer
 * heartbeat every 200 ms on their control links; a server is away when that link is down, or silent
 * for a second. One peer heartbeat stands in for the heartbeats of all quiescent groups
 * (journal/raft/replica_quiescence.h).
 *
 * One PeerHeartbeats for all workers of a server. */
#pragma once

#include "cluster/link.h"

typedef struct PeerHeartbeats PeerHeartbeats;

/* send puts one peer heartbeat on a control link. */
PeerHeartbeats *peer_heartbeats_new(Worker *main, void (*send)(PeerLink *link, bool asks_time));
/* After workers_join. */
void peer_heartbeats_free(PeerHeartbeats *peer_heartbeats);

/* On the link's worker: any link came up or went down. */
void peer_heartbeats_on_link(PeerHeartbeats *peer_heartbeats, PeerLink *link, bool is_up);
/* On the main worker. */
void peer_heartbeats_on_heartbeat(PeerHeartbeats *peer_heartbeats, const PeerLink *link);

/* Any worker. 0: the server of that name is away. Else a number that changes whenever frames from
 * or to it may have been lost or held up. */
uint64_t peer_heartbeats_epoch(const PeerHeartbeats *peer_heartbeats, Slice name);
