/* Hello: the handshake of two servers, before they send frames. It has lines of text like the NATS
 * protocol, so a client or a nats-server at the wrong port gets an error that it can read:
 *
 *     who accepts: INFO {"link":1, who it is, "nonce"}
 *     who dials:   CONNECT {"link":1, who it is, "lane", "nonce", "user", "proof"}
 *     who accepts: INFO {"agreed":true, "proof"}     or -ERR 'why not'
 *
 * On the gateway port both sides also name their cluster in "gateway", as nats-server does there.
 * A CONNECT with "tunnel_to" asks for another server: once that is agreed, all begins again with
 * it.
 *
 * Passwords do not go over the wire: a proof is an HMAC over the other side's nonce. */
#pragma once

#include <stdint.h>

#include "base/arena.h"
#include "base/buf.h"
#include "base/slice.h"

/* The version of the frames and their contents, CLUSTER_LANES included. */
enum { LINK_VERSION = 1 };

/* In place of a JetStreamIdentity.id: the server is still reading its store. */
#define JETSTREAM_ID_UNKNOWN UINT64_MAX

typedef struct Hello {
    int64_t link; /* version; 0 = the other side is no Holdwater route */
    Slice server_id, server_name, version;
    Slice cluster, gateway;
    bool dynamic; /* the cluster's name is generated */
    /* Every peer has these features. Releases up to 0.5.0 use them only if the flags are set. */
    bool congestion, reroutes, generations, raft_lanes, checks_extensions;
    bool authors;          /* It understands FRAME_AUTHOR, and the author of a FRAME_CALL. */
    bool slow_receivers;   /* It understands FRAME_SLOW_RECEIVER. */
    Slice compression;     /* its mode for lanes; empty: it cannot compress */
    uint64_t jetstream_id; /* cluster_set_jetstream_id */
    Slice nonce;
    bool auth_required, agreed;
    Slice salt; /* of the password, which is bcrypt: the proof is made with its hash */
    Slice user, proof;
    Slice prev_proof; /* in a CONNECT: the same for prev_password */
    bool is_lane;     /* else control */
    int64_t lane;
    bool tunnels;    /* Releases up to 0.5.0 ask a gateway for a tunnel only if it sets this. */
    Slice tunnel_to; /* the id of the server that is wanted: see tunnel.h */
    Slice via;       /* in a tunnel: the name of the server that carries it */
    /* Fields by which other kinds of connections are recognised. */
    Slice lang;              /* a client's CONNECT */
    uint64_t client_id;      /* a client port's INFO */
    int64_t route_pool_size; /* nats-server's cluster port */
} Hello;

/* Both sides of a handshake give this reason. Release 0.3.0 cannot read all earlier stores. */
#define HELLO_TOO_OLD                                                                              \
    "releases before 0.3.0 cannot run beside this one: install 0.4.0 on all servers first, or "    \
    "stop them all for the upgrade"

/* The handshake has no number of a release. But 0.1.0 and 0.2.0 differ from all later ones in that
 * they set the first of these flags without the second. */
static inline bool hello_is_too_old(const Hello *hello) {
    return hello->congestion && !hello->generations;
}

/* Texts lie in arena. */
MUST_CHECK Status hello_read(Slice json, Arena *arena, Hello *out);
/* verb: "INFO" or "CONNECT". */
void hello_write(Buf *out, const char *verb, const Hello *hello);

/* The proof of server_id, who knows secret, for the server that made nonce. Text, appended. */
void hello_prove(Buf *out, Slice secret, Slice nonce, Slice server_id);
/* Compares in constant time. */
bool hello_is_proof(Slice proof, Slice secret, Slice nonce, Slice server_id);

/* Another server, as a member gossips it. */
typedef struct GossipMember {
    Slice id, name;
    Slice address, gateway_address; /* "host:port" of those ports; may be empty */
    Slice cluster;                  /* in Gossip.gateways */
    bool jetstream;                 /* it is known to have it */
} GossipMember;

/* A member counts as untold until its first gossip. */
enum { JETSTREAM_UNTOLD, JETSTREAM_PRESENT, JETSTREAM_ABSENT };

/* Gossip: what a member sends over the control link, whenever it changes. */
typedef struct Gossip {
    Slice cluster;
    bool dynamic;
    bool ldm;              /* takes no more clients */
    bool counts;           /* Releases up to 0.5.0 send FRAME_COUNT only if it is set. */
    int64_t jetstream;     /* JETSTREAM_* */
    uint64_t jetstream_id; /* as in Hello */
    Slice address;         /* where it listens for members; without a host: the one that is seen */
    Slice gateway_address; /* the same for gateways */
    /* Where its gateway listens, whatever it advertises. No host: on all addresses. */
    Slice gateway_host;
    int64_t gateway_port;
    Slice *client_urls, *websocket_urls, *leafnode_urls, *redis_urls;
    size_t client_url_count, websocket_url_count, leafnode_url_count, redis_url_count;
    /* The servers to which it has a link: of its cluster, and of others. */
    GossipMember *members, *gateways;
    size_t member_count, gateway_count;
} Gossip;

MUST_CHECK Status gossip_read(Slice json, Arena *arena, Gossip *out);
void gossip_write(Buf *out, const Gossip *gossip);
/* Among the servers of the sender's own cluster; NULL: none has that id. */
const GossipMember *gossip_find_member(const Gossip *gossip, Slice id);
