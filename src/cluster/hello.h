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

#include <stdbool.h>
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
    bool dynamic;           /* the cluster's name is generated */
    bool congestion;        /* it understands FRAME_CONGESTION */
    bool reroutes;          /* and FRAME_REROUTED */
    bool withdrawals;       /* and FRAME_WITHDRAWAL */
    bool generations;       /* and FRAME_GENERATION, FRAME_SYNC and FRAME_SYNCED */
    bool authors;           /* and FRAME_AUTHOR, and the author of a FRAME_CALL */
    bool slow_receivers;    /* and FRAME_SLOW_RECEIVER */
    bool raft_lanes;        /* it accepts LANE_RAFT and LANE_BULK */
    bool checks_extensions; /* by the permissions of its clients (bus/extensions.h) */
    Slice compression;      /* its mode for lanes; empty: it cannot compress */
    uint64_t jetstream_id;  /* cluster_set_jetstream_id; older releases send none */
    Slice nonce;
    bool auth_required, agreed;
    Slice salt; /* of the password, which is bcrypt: the proof is made with its hash */
    Slice user, proof;
    bool is_lane; /* else control */
    int64_t lane;
    bool tunnels;    /* it understands tunnel_to */
    Slice tunnel_to; /* the id of the server that is wanted: see tunnel.h */
    Slice via;       /* in a tunnel: the name of the server that carries it */
    /* Fields by which other kinds of connections are recognised. */
    Slice lang;              /* a client's CONNECT */
    uint64_t client_id;      /* a client port's INFO */
    int64_t route_pool_size; /* nats-server's cluster port */
} Hello;

/* Texts lie in arena. */
MUST_CHECK Status hello_read(Slice json, Arena *arena, Hello *out);
/* verb: "INFO" or "CONNECT". */
void hello_write(Buf *out, const char *verb, const Hello *hello);

/* The proof of server_id, who knows secret, for the server that made nonce. Text, appended. */
void hello_prove(Buf *out, Slice secret, Slice nonce, Slice server_id);
/* Compares in constant time. */
bool hello_is_proof(Slice proof, Slice secret, Slice nonce, Slice server_id);

/* Another server, as a member gossips it. */
typedef struct NewsMember {
    Slice id, name;
    Slice address, gateway_address; /* "host:port" of those ports; may be empty */
    Slice cluster;                  /* in News.gateways */
    bool jetstream;                 /* it is known to have it */
} NewsMember;

/* Older releases do not tell. */
enum { JETSTREAM_UNTOLD, JETSTREAM_PRESENT, JETSTREAM_ABSENT };

/* Gossip: what a member sends over the control link, whenever it changes. */
typedef struct News {
    Slice cluster;
    bool dynamic;
    bool ldm;              /* takes no more clients */
    bool counts;           /* understands FRAME_COUNT */
    int64_t jetstream;     /* JETSTREAM_* */
    uint64_t jetstream_id; /* as in Hello */
    Slice address;         /* where it listens for members; without a host: the one that is seen */
    Slice gateway_address; /* the same for gateways */
    /* Where its gateway listens, whatever it advertises. No host: on all addresses. */
    Slice gateway_host;
    int64_t gateway_port;
    Slice *client_urls, *websocket_urls, *leafnode_urls;
    size_t client_url_count, websocket_url_count, leafnode_url_count;
    /* The servers to which it has a link: of its cluster, and of others. */
    NewsMember *members, *gateways;
    size_t member_count, gateway_count;
} News;

MUST_CHECK Status news_read(Slice json, Arena *arena, News *out);
void news_write(Buf *out, const News *news);
/* Among the servers of the sender's own cluster; NULL: none has that id. */
const NewsMember *news_find_member(const News *news, Slice id);
