/* Pulses: which other servers can be reached. The main workers send each other a pulse every 200 ms
 * on their control links; a server is away when that link is down, or silent for a second. One
 * pulse stands in for the heartbeats of all quiescent groups (journal/raft/replica_quiescence.h).
 *
 * One Pulses for all workers of a server. */
#pragma once

#include "cluster/link.h"

typedef struct Pulses Pulses;

/* send puts one pulse on a control link. */
Pulses *pulses_new(Worker *main, void (*send)(PeerLink *link, bool asks_time));
/* After workers_join. */
void pulses_free(Pulses *pulses);

/* On the link's worker: any link came up or went down. */
void pulses_on_link(Pulses *pulses, PeerLink *link, bool is_up);
/* On the main worker. */
void pulses_on_pulse(Pulses *pulses, const PeerLink *link);

/* Any worker. 0: the server of that name is away. Else a number that changes whenever frames from
 * or to it may have been lost or held up. */
uint64_t pulses_epoch(const Pulses *pulses, Slice name);
