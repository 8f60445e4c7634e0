/* Greeting: the handshake of two servers, on the main worker. When both sides agree, the connection
 * becomes a link. Private to greeting*.c. */
#pragma once

#include "cluster/cluster_private.h"
#include "proto/conf_password.h"

enum { SALT_LEN = 29 }; /* "$2a$11$" and the salt: what a bcrypt hash begins with */

typedef enum GreetingPhase {
    AWAITS_CONNECT, /* accepted: INFO was sent */
    AWAITS_INFO,    /* dialled */
    AWAITS_HASH,    /* bcrypt of the password, with the peer's salt */
    AWAITS_ANSWER,  /* CONNECT was sent */
    ENDED,
} GreetingPhase;

/* Whom a dialled connection speaks to. */
typedef enum GreetingPath {
    PATH_DIRECT,
    PATH_ASKS_FOR_TUNNEL, /* the server that was reached, in place of the wanted one */
    PATH_IN_TUNNEL,       /* the wanted one */
} GreetingPath;

struct Greeting {
    Conn conn; /* first: see io/conn.h */
    Cluster *cluster;
    uint64_t id;
    GreetingPhase phase;
    GreetingPath path;
    Slice wanted, via; /* unless it is direct: Hello.tunnel_to and Hello.via */
    LinkKind kind;
    DialPurpose purpose;     /* dialled; route and session 0: accepted. Texts in arena */
    Arena *arena;            /* owned until it moves on */
    Hello hello;             /* of the other side */
    Compression compression; /* as this side offers it */
    Slice nonce, ip;
    Slice secret; /* dialled: what the answer is to prove */
    uint16_t port;
    Timer timer;
};

#define GREETING_LOG(greeting, level, ...)                                                         \
    cluster_log_as((level), (greeting)->kind, (greeting)->ip, (greeting)->port, (greeting)->id,    \
                   __VA_ARGS__)

static inline bool greeting_is_dialled(const Greeting *greeting) {
    return greeting->purpose.route || greeting->purpose.session;
}
static inline bool greeting_is_for_lane(const Greeting *greeting) {
    return greeting->purpose.session != 0;
}
/* The options are those of the cluster block or the gateway block. They are borrowed until a
 * reload. */
static inline const ClusterOptions *greeting_options(const Greeting *greeting) {
    return cluster_options_of(greeting->cluster->main, greeting->kind);
}
/* The peer's cluster, as link_kind_for takes it. */
static inline Slice greeting_peer_cluster(const Greeting *greeting) {
    return greeting->kind == LINK_GATEWAY ? greeting->hello.gateway : (Slice){0};
}

/* Whether this server's port asks for user and password. */
bool greeting_has_secret(const Greeting *greeting);
/* verify_cert_and_check_known_urls, verify_and_map: not every certificate of the authority joins.
 */
bool greeting_is_certificate_known(Greeting *greeting);
/* The peer has the id of a member, but not its name, its cluster or its kind of link. */
bool greeting_is_impostor(const Greeting *greeting);

/* What this server says of itself. */
Hello greeting_own_hello(const Greeting *greeting);
void greeting_send(Greeting *greeting, const char *verb, const Hello *hello);

/* Sends -ERR and closes. */
void greeting_refuse(Greeting *greeting, const char *error);
/* Closes, and sends nothing. */
void greeting_fail(Greeting *greeting, const char *reason);
/* This closes too, when neither side is at fault. */
void greeting_leave(Greeting *greeting);

/* Whether another member has the peer's name. That member may have lost power and be back under a
 * new id, so this also pings its link. A server of another cluster keeps none of this cluster out:
 * it loses its link to that one. */
bool greeting_is_name_taken(const Greeting *greeting, Buf *out_reason);

/* Whether this server has dialled that one for a control link, and has sent CONNECT. */
bool greeting_is_under_way(const ClusterMain *main, Slice id);

/* Both sides have agreed: moves socket and arena to the home of the lane. The link sends reply
 * first; early is input that was read already. */
void greeting_move_on(Greeting *greeting, unsigned lane, Slice reply, Slice early);

/* The tunnel is agreed: the handshake begins again, TLS included. */
void greeting_enter_tunnel(Greeting *greeting, Slice early);
/* The accepting side of that: moves the socket to a tunnel, which sends reply first. */
void greeting_open_tunnel(Greeting *greeting, Slice reply);

/* A line with its JSON; early: what came behind it. greeting_accept.c, greeting_dial.c. */
void greeting_on_connect(Greeting *greeting, Slice json, Slice early);
void greeting_on_info(Greeting *greeting, Slice json, Slice early);
