/* Links: what this server and another one of its cluster or super-cluster send, as frames.
 *
 * Every server has a link to every other: one for control, on the main workers, and CLUSTER_LANES
 * lanes, one socket each. A lane carries whole accounts: that of an account follows from its name,
 * and its worker is worker `lane % worker count`, on any server. So what arrives on a lane is where
 * the account lives, and all of an account between two servers keeps its order.
 *
 * Two more lanes carry no account. Replicated groups use them when the other server is far, so that
 * a full lane holds up neither their heartbeats nor their small appends.
 *
 * One Cluster per worker (worker->cluster), the main worker's too; a Peer and its links belong to
 * the worker that knows them. cluster.h finds, dials and admits the peers.
 *
 * A link is lost when its socket ends, when the other side is silent, or takes so little that the
 * outbox passes its limit: what was sent may be lost then. It begins anew by itself, with `up`. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/limits.h"
#include "base/shared.h"
#include "base/slice.h"
#include "io/worker.h"

typedef struct Cluster Cluster;
typedef struct Peer Peer;         /* another server of the cluster, as one worker knows it */
typedef struct PeerLink PeerLink; /* one socket to it: control or a lane */

/* A route leads to a server of this cluster, a gateway to one of another. Each kind has its own
 * port, credentials and certificates. After the handshake they carry the same frames. */
typedef enum LinkKind { LINK_ROUTE, LINK_GATEWAY } LinkKind;
enum { LINK_KINDS = 2 };

/* These are the Raft lanes. The bulk lane counts as congested with little backlog. */
enum { LANE_RAFT = CLUSTER_LANES, LANE_BULK, LINK_LANES };

/* A server is far from this round trip on. */
#define LINK_FAR_NS UINT64_C(5000000)

/* What a frame is. Each part of the cluster has a range of its own and names the types in it. An
 * unknown type ends the link: servers agree on the version of the frames first. */
typedef uint8_t FrameType;
enum {
    FRAME_LINK_FIRST = 1, /* links themselves: pings, who is there */
    FRAME_LINK_LAST = 31,
    FRAME_BUS_FIRST = 32, /* interest and messages */
    FRAME_BUS_LAST = 95,
    FRAME_LOG_FIRST = 96, /* replicated groups */
    FRAME_LOG_LAST = 143,
    FRAME_CALL_FIRST = 144, /* requests of JetStream, and what its servers say of themselves */
    FRAME_CALL_LAST = 159,
    FRAME_TYPES = 160,
};

/* Body of a frame. A message of the greatest size fits, with its names. The sender drops a larger
 * frame with a warning; the receiver of one ends the link. */
enum { FRAME_BODY_BYTES_MAX = LIMIT_PAYLOAD_BYTES + 512 * 1024 };

/* A body of so many bytes comes with its owner; a shorter one lies in the input of the turn. */
enum { FRAME_OWNED_BYTES = 4096 };

/* The receiver of one range of frames, on the worker of the link. A Peer and its links are valid
 * until `down` of the link returns. All functions but frame may be NULL. */
typedef struct LinkHandler {
    void *cookie;
    /* The handshake is done. What is sent from now on arrives after `up` on the other side. */
    void (*up)(void *cookie, PeerLink *link);
    /* body is borrowed for the call. owner is NULL, or what body lies in: keep it by shared_ref. */
    void (*frame)(void *cookie, PeerLink *link, FrameType type, Slice body, Shared *owner);
    /* The outbox has room again after link_is_congested. */
    void (*drained)(void *cookie, PeerLink *link);
    /* The link has closed. Called once after each `up`. */
    void (*down)(void *cookie, PeerLink *link);
    bool never_keeps; /* frame gets no owner, which saves a copy of each large body */
} LinkHandler;

/* At set-up, before workers run, on each worker's Cluster. Ranges do not overlap. Each handler
 * hears `up` and `down` of all links, control too, in the order in which they were given. */
void cluster_handle(Cluster *cluster, FrameType first, FrameType last, const LinkHandler *handler);

/* The parts make up one body; borrowed for the call. owner may be NULL; else the parts that lie in
 * it are sent from there when they are large. Never fails, never blocks: see link_is_congested. On
 * a link that is down it does nothing. */
void link_send(PeerLink *link, FrameType type, const Slice *parts, size_t count, Shared *owner);

/* This works like link_send for parts that lie in different memory. Each of the owners may be
 * NULL. */
void link_send_each(PeerLink *link, FrameType type, const Slice *parts, Shared *const *owners,
                    size_t count);

/* link_send for a frame that is not urgent: under steady load it waits up to 5 ms for others. It
 * keeps its position in the link, so any later frame takes it along. */
void link_send_paced(PeerLink *link, FrameType type, const Slice *parts, size_t count,
                     Shared *owner);

/* link_send without a copy, for small bodies: room for size_max bytes, borrowed until the next call
 * on link; the commit says how many were written, and is a must. */
char *link_reserve(PeerLink *link, FrameType type, size_t size_max);
void link_commit(PeerLink *link, size_t size);

/* The peer reads more slowly than this side sends: senders that can wait should. At four times as
 * much backlog the link closes and is dialled again. */
bool link_is_congested(const PeerLink *link);
/* It has half of the backlog that would close it. Senders that can repeat a frame leave it out. */
bool link_is_half_full(const PeerLink *link);

/* It is congested as it leads to a far server, and that one answers: senders may wait for `drained`
 * without a limit of their own. That call also comes when the server has fallen silent. */
bool link_is_draining(PeerLink *link);

/* The other side answers a ping in order with its frames. So all frames from the answer on were
 * sent after the ping, however long they were under way. */
void link_ping(PeerLink *link);
/* When the last ping was sent that is answered (clock_mono_ns); 0: none is. */
uint64_t link_sent_after_ns(const PeerLink *link);

/* The peer has sent an invalid frame: logs the reason (static text) and closes the link, which is
 * dialled again. `down` comes later. */
void link_fail(PeerLink *link, const char *reason);

/* What monitoring shows of a link. The code that sends and receives its messages counts. */
typedef struct LinkCounts {
    uint64_t in_msgs, in_bytes, out_msgs, out_bytes;
    uint64_t subscriptions; /* that the peer has now */
} LinkCounts;
LinkCounts *link_counts(PeerLink *link);

/* The round trip to the link's peer, without time in queues; 0: it is not known yet. */
uint64_t link_distance_ns(const PeerLink *link);
/* The id of the connection, as logs and monitoring name it. */
uint64_t link_id(const PeerLink *link);
Peer *link_peer(const PeerLink *link);
bool link_is_control(const PeerLink *link);
/* Below LINK_LANES; not for the control link. */
unsigned link_lane(const PeerLink *link);
/* The other server understands FRAME_SLOW_RECEIVER, which release 0.3.0 does not. */
bool link_takes_slow_receivers(const PeerLink *link);
/* It understands FRAME_AUTHOR and the author of a FRAME_CALL, which release 0.3.0 does not. */
bool link_takes_authors(const PeerLink *link);

/* Below CLUSTER_PEERS_MAX, and the same on all workers. Another peer gets it only when all links to
 * this one are down. */
unsigned peer_index(const Peer *peer);
Slice peer_name(const Peer *peer);
Slice peer_id(const Peer *peer); /* new at each of its starts */
/* Only a server behind a gateway has this name. It is empty for one of this cluster. */
Slice peer_cluster(const Peer *peer);
/* NULL while it is down, or lives on another worker. */
PeerLink *peer_lane(const Peer *peer, unsigned lane);
/* NULL while it is down, and on all workers but the main one. */
PeerLink *peer_control(const Peer *peer);

/* NULL: there is no link to a server of that name on this worker. */
Peer *cluster_find_peer(const Cluster *cluster, Slice name);
/* Each peer that this worker has a link to. each must not end links. */
void cluster_each_peer(const Cluster *cluster, void (*each)(void *cookie, Peer *peer),
                       void *cookie);

/* These three answer on any worker; the answers change by mail. */
/* The round trip to the server of that name, without time in queues. 0: it is not known. */
uint64_t cluster_rtt_ns(const Cluster *cluster, Slice name);
/* This is the round trip to the furthest server that has a link. */
uint64_t cluster_rtt_max_ns(const Cluster *cluster);
/* The server of that name is far. */
bool cluster_is_far(const Cluster *cluster, Slice name);
