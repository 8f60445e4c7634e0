/* StepDown: a leader on this server transfers its lead to another replica. The group's entries wait
 * meanwhile, and go on here if the transfer fails. */
#pragma once

#include "base/limits.h"
#include "stream/call/group_view.h"

/* preferred: the server that shall lead, or 0. ERR_NOT_FOUND: no other replica is there. ERR_BUSY:
 * something else has paused the group: ask again. */
MUST_CHECK Status step_down(JetStream *js, JournalGroup *group, uint32_t preferred);

/* Whether that peer of a leader has the data, the vote and the disk to take over at once. */
bool step_down_is_peer_ready(const PeerView *peer);

/* The server leaves, or is unfit: steps down from the next groups that this worker leads and
 * another server can take. Returns how many step-downs are under way or wait for their turn;
 * call it again until that is 0. */
size_t step_down_all(JetStream *js);
/* This steps down only from the groups that are reluctant here (journal_set_reluctant), and not
 * elsewhere. */
void step_down_reluctant(JetStream *js);

typedef struct SlowDisk {
    bool is_hanging;                    /* nobody waits for its writes, which get no reply then */
    uint32_t faster[CLUSTER_PEERS_MAX]; /* the servers with much faster disks */
    size_t faster_count;
} SlowDisk;
/* This steps down only from the groups in which the faster servers are a majority. */
void step_down_for_disk(JetStream *js, const SlowDisk *disk);

typedef struct Successors {
    uint32_t servers[CLUSTER_PEERS_MAX];
    size_t count;
} Successors;
/* This server has a broken link. Steps down from the next groups that have a ready replica on one
 * of these servers. */
void step_down_for_link(JetStream *js, const Successors *successors);

/* On the catalog's worker: the server is about to leave, so the others count it as unfit
 * (unfit.h) for a few seconds. */
void step_down_announce(const JetStream *js);

/* JetStream ends on this worker. */
void step_downs_done(JetStream *js);
