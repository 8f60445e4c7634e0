/* PeerPorts from the inside: for peer_*.c only. */
#pragma once

#include "base/buf.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/vec.h"
#include "bus/generation.h"
#include "bus/stream_interest.h"
#include "cluster/peer_port.h"
#include "proto/bus_frame.h"

enum {
    FRAME_ACCOUNT = FRAME_BUS_FIRST,
    FRAME_INTEREST,
    FRAME_MESSAGE,
    FRAME_CONGESTION,
    FRAME_REROUTED, /* u8 how often it was rerouted (bus/reroute.h) | as FRAME_MESSAGE */
    FRAME_RETIRED,  /* Earlier releases have it, and send it only to a peer that asks for it. */
    /* Each has one u64, a generation (peer_generation.c): */
    FRAME_GENERATION,    /* that of the messages that follow */
    FRAME_SYNC,          /* the receiver raises its workers to it */
    FRAME_SYNCED,        /* the answer, in order: the highest of its workers */
    FRAME_AUTHOR,        /* of the messages that follow: u8 AuthorKind | name */
    FRAME_SLOW_RECEIVER, /* as FRAME_CONGESTION, for the deliveries of consumers */
};

enum {
    /* Payloads from here on are shared instead of copied. */
    PEER_SHARED_PAYLOAD_BYTES = 4096,
    /* A turn removes so many subscriptions of a peer that has gone. */
    PEER_SUBS_PER_TURN = 1024,
    /* A turn walks so many parts of the interest (account_each_sub_part), for peers that connect or
       leave. */
    PEER_PARTS_PER_TURN = 8,
    /* A lane checks for congestion after so many bytes; each message counts the second value on
       top. */
    PEER_BYTES_PER_CHECK = 128 * 1024,
    PEER_CHECK_BYTES_PER_MESSAGE = 1024,
    /* With so many congested subjects of an account, all publishers to that server wait. */
    PEER_CONGESTED_SUBJECTS_MAX = 64,
    /* Consumers do not wait for further slow receivers of an account. */
    PEER_SLOW_SUBJECTS_MAX = 256,
};

typedef struct PeerLane PeerLane;
typedef struct PeerAccount PeerAccount;
typedef VEC(Slice) PeerSubjects; /* owns their texts */

/* Another server in one account. */
typedef struct PeerPort {
    Port port;
    PeerLane *lane; /* NULL: its link is down, its subscriptions are being removed */
    PeerAccount *account;
    uint32_t number; /* of the account there */
    bool was_congested;
    Slice origin;    /* of the message that it publishes now */
    bool is_walking; /* it walks the account's interest, to send it or to fill left */
    uint32_t walk_at;
    VEC(Sub *) left; /* once its link is down: the subscriptions to remove */
    PeerSubjects congested_here, congested_there; /* see peer_congestion.c */
    PeerSubjects slow_here, slow_there;
    DrainWait stream_wait; /* for the end of congested_here and slow_here */
} PeerPort;

/* Zeroed, it is the server. */
typedef struct LaneAuthor {
    AuthorKind kind;
    Buf name;
} LaneAuthor;

/* One lane to another server, while it is up. */
struct PeerLane {
    PeerPorts *ports;
    PeerLink *link;
    LinkCounts *counts; /* of link */
    LinkKind kind;
    PeerPort **at; /* by account index; NULL: the other server does not have it */
    size_t count;
    size_t unchecked_bytes;  /* see PEER_BYTES_PER_CHECK */
    VEC(PeerPort *) telling; /* ports that have not been sent all interest yet */
    Task tell_task;
    bool relays;      /* the other server has no JetStream: it gets our interest in the API */
    bool has_relayed; /* it may have been sent that interest */
    uint64_t serial;  /* counts the lanes of this worker, from 1 */
    uint64_t generation_in, generation_out; /* of the last message in each direction */
    LaneAuthor author_in, author_out;       /* likewise */
    VEC(GenerationAsker) askers;            /* wait for FRAME_SYNCED; a silent link closes */
    uint64_t loss_check_ns, drop_until_ns;  /* peer_lost.c */
};

/* An account on its home. */
struct PeerAccount {
    InterestTap tap; /* both listen while there are ports */
    StreamTap stream_tap;
    PeerPorts *ports;
    Account *account;
    VEC(PeerPort *) peers;
    LinkCounts counts[LINK_KINDS]; /* of its messages, since the start */
};

struct PeerPorts {
    Worker *home;
    const PeerFacts *facts;
    Permissions *permissions; /* NULL: everything may cross */
    PeerAccount **accounts;   /* [account_count]; NULL where this is not the home */
    size_t account_count;
    PeerLane *lanes[CLUSTER_PEERS_MAX][CLUSTER_LANES];
    bool relays[CLUSTER_PEERS_MAX]; /* for lanes that connect later */
    VEC(PeerPort *) gone;           /* ports with subscriptions in left */
    Task remove_task, announce_task;
    size_t announced; /* accounts that were announced to peers */
    uint64_t last_serial;
    const uint64_t *generation; /* bus_generation */
};

/* NULL: everything may cross. Those of the cluster block do not apply to gateways. */
static inline Permissions *peer_lane_permissions(const PeerLane *lane) {
    return lane->kind == LINK_ROUTE ? lane->ports->permissions : NULL;
}

/* peer_message.c */
extern const PortOps PEER_PORT_OPS[LINK_KINDS];
/* False: the body was no message. */
bool peer_on_message(PeerLane *lane, Slice body, Shared *owner);
bool peer_on_rerouted(PeerLane *lane, Slice body, Shared *owner);
bool peer_on_author(PeerLane *lane, Slice body);

/* peer_congestion.c */
/* After a message from peer: tells it to pause its publishers if subject is congested here. */
void peer_check_congestion(PeerPort *peer, Slice subject, Slice reply);
void peer_on_congestion(PeerPort *peer, FrameType type, const CongestionFrame *frame);
bool peer_has_slow_receiver(Port *port, Slice subject);
bool peer_has_congested_stream(Port *port, Slice subject);
/* Forgets the congested subjects of both sides. Idempotent. */
void peer_congestion_done(PeerPort *peer);

/* peer_interest.c */
void peer_account_init(PeerAccount *account, PeerPorts *ports, Account *bus_account);
/* Begins to send it all interest of its account. */
void peer_tell_all(PeerPort *peer);
/* Sends more of the interest that waits. */
void peer_tell_more(PeerLane *lane);
/* Before a request, while the peer lacks some interest: sends that in the reply subject. */
void peer_tell_of_inbox(PeerPort *peer, Slice reply);
/* The peer's interest has changed. */
void peer_on_interest(PeerPort *peer, const InterestFrame *frame);

/* peer_generation.c */
void peer_generations_init(PeerPorts *ports);
/* Before a message whose generation is not generation_out. */
void peer_tell_generation(PeerLane *lane, uint64_t generation);
/* False: the frame is not valid. */
bool peer_on_generation(PeerLane *lane, FrameType type, Slice body);
/* The link has closed, so nobody waits for its answers. */
void peer_end_syncs(PeerLane *lane);

/* peer_lost.c. For each message in a super-cluster with JetStream. True: drop it. */
bool peer_may_be_outdated(PeerLane *lane);
