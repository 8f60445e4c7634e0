/* PeerHandshake: the handshake of two servers, on the main worker. When both sides agree, the
 * connection becomes a link. Private to handshake*.c. */
#pragma once

#include "cluster/cluster_private.h"
#include "proto/conf_password.h"

enum { SALT_LEN = 29 }; /* "$2a$11$" and the salt: what a bcrypt hash begins with */

typedef enum HandshakePhase {
    AWAITS_CONNECT, /* accepted: INFO was sent */
    AWAITS_INFO,    /* dialled */
    AWAITS_HASH,    /* bcrypt of the password, with the peer's salt */
    AWAITS_ANSWER,  /* CONNECT was sent */
    ENDED,
} HandshakePhase;

/* Whom a dialled connection speaks to. */
typedef enum HandshakePath {
    PATH_DIRECT,
    PATH_ASKS_FOR_TUNNEL, /* the server that was reached, in place of the wanted one */
    PATH_IN_TUNNEL,       /* the wanted one */
} HandshakePath;

struct PeerHandshake {
    Conn conn; /* first: see io/conn.h */
    Cluster *cluster;
    uint64_t id;
    HandshakePhase phase;
    HandshakePath path;
    Slice wanted, via; /* unless it is direct: Hello.tunnel_to and Hello.via */
    LinkKind kind;
    DialPurpose purpose;     /* dialled; route and session 0: accepted. Texts in arena */
    Arena *arena;            /* owned until it moves on */
    Hello hello;             /* of the other side */
    Compression compression; /* as this side offers it */
    Slice nonce, ip;
    Slice secret;      /* what the answer is to prove */
    Slice prev_secret; /* dialled: what it may prove instead; may be empty */
    uint16_t port;
    Timer timer;
};

#define HANDSHAKE_LOG(handshake, level, ...)                                                       \
    cluster_log_as((level), (handshake)->kind, (handshake)->ip, (handshake)->port,                 \
                   (handshake)->id, __VA_ARGS__)

static inline bool handshake_is_dialled(const PeerHandshake *handshake) {
    return handshake->purpose.route || handshake->purpose.session;
}
static inline bool handshake_is_for_lane(const PeerHandshake *handshake) {
    return handshake->purpose.session != 0;
}
/* The options are those of the cluster block or the gateway block. They are borrowed until a
 * reload. */
static inline const ClusterOptions *handshake_options(const PeerHandshake *handshake) {
    return cluster_options_of(handshake->cluster->main, handshake->kind);
}
/* The peer's cluster, as link_kind_for takes it. */
static inline Slice handshake_peer_cluster(const PeerHandshake *handshake) {
    return handshake->kind == LINK_GATEWAY ? handshake->hello.gateway : (Slice){0};
}

/* Whether this server's port asks for user and password. */
bool handshake_has_secret(const PeerHandshake *handshake);
/* verify_cert_and_check_known_urls, verify_and_map: not every certificate of the authority joins.
 */
bool handshake_is_certificate_known(PeerHandshake *handshake);
/* The peer has the id of a member, but not its name, its cluster or its kind of link. */
bool handshake_is_impostor(const PeerHandshake *handshake);

/* What this server says of itself. */
Hello handshake_own_hello(const PeerHandshake *handshake);
void handshake_send(PeerHandshake *handshake, const char *verb, const Hello *hello);

/* Sends -ERR and closes. */
void handshake_refuse(PeerHandshake *handshake, const char *error);
/* Closes, and sends nothing. */
void handshake_fail(PeerHandshake *handshake, const char *reason);
/* This closes too, when neither side is at fault. */
void handshake_leave(PeerHandshake *handshake);

/* Whether another member has the peer's name. That member may have lost power and be back under a
 * new id, so this also pings its link. A server of another cluster keeps none of this cluster out:
 * it loses its link to that one. */
bool handshake_is_name_taken(const PeerHandshake *handshake, Buf *out_reason);

/* Whether this server has dialled that one for a control link, and has sent CONNECT. */
bool handshake_is_under_way(const ClusterMain *main, Slice id);

/* Both sides have agreed: moves socket and arena to the home of the lane. The link sends reply
 * first; early is input that was read already. */
void handshake_move_on(PeerHandshake *handshake, unsigned lane, Slice reply, Slice early);

/* The tunnel is agreed: the handshake begins again, TLS included. */
void handshake_enter_tunnel(PeerHandshake *handshake, Slice early);
/* The accepting side of that: moves the socket to a tunnel, which sends reply first. */
void handshake_open_tunnel(PeerHandshake *handshake, Slice reply);

/* A line with its JSON; early: what came behind it. handshake_accept.c, handshake_dial.c. */
void handshake_on_connect(PeerHandshake *handshake, Slice json, Slice early);
void handshake_on_info(PeerHandshake *handshake, Slice json, Slice early);
