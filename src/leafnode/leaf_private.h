/* LeafConn and Leafnodes from the inside: for the files of this folder only. */
#pragma once

#include "auth/responses.h"
#include "base/arena.h"
#include "base/log.h"
#include "base/map.h"
#include "base/mem.h"
#include "base/nuid.h"
#include "base/vec.h"
#include "bus/bus.h"
#include "io/clock.h"
#include "io/conn.h"
#include "io/conn_codec.h"
#include "io/dial.h"
#include "jetstream/start/jetstream.h"
#include "leafnode/leaf_compression.h"
#include "leafnode/leafnodes.h"
#include "proto/leaf_parser.h"
#include "tls/tls_codec.h"

enum {
    /* A control line may be so much longer than a client's: queues are named in it. */
    LEAF_CONTROL_LINE_FACTOR = 16,
    /* Payloads from here on are shared instead of copied. */
    LEAF_SHARED_PAYLOAD_BYTES = 4096,
    /* Outbox from which a leafnode counts as congested. */
    LEAF_CONGESTED_BYTES_MAX = 8 * 1024 * 1024,
    /* Subjects in a deny list of the other side: more is a protocol violation. */
    LEAF_DENIED_SUBJECTS_MAX = 4096,
    /* The version of the protocol between servers from which on they trace messages. */
    LEAF_PROTO_TRACES = 3,
    /* URLs of one remote, those that it gossips included. */
    LEAF_URLS_MAX = 256,
    /* The inflated size of an authenticated server's message, which may hold its whole outbox. */
    LEAF_INFLATED_BYTES_MAX = 2 * LIMIT_PAYLOAD_BYTES,
    /* Messages, or bytes, between two looks at whether a stream is congested. */
    LEAF_MESSAGES_PER_STALL_CHECK = 64,
    LEAF_BYTES_PER_STALL_CHECK = 64 * 1024,
    /* The subject and queue of a subscription together: a longer one is refused. */
    LEAF_SUB_BYTES_MAX = UINT16_MAX / 2,
    /* A step removes so many subscriptions of a closed connection. */
    LEAF_SUBS_PER_TURN = 1024,
    /* A step sends a new connection so many parts of the interest (account_each_sub_part). */
    LEAF_PARTS_PER_TURN = 8,
    /* A connection is stale when it has had so many PINGs without catching up with its PONGs. */
    LEAF_PINGS_MAX = 1024 * 1024,
};

#define LEAF_LOOP_PREFIX     LIT("$LDS.")
#define LEAF_MARKER_PREFIX   LIT("$LDS.HW.")
#define LEAF_FIRST_INFO_NS   ((uint64_t)2 * NS_PER_S)
#define LEAF_DIAL_TIMEOUT_NS ((uint64_t)1 * NS_PER_S)
#define LEAF_FINISH_NS       ((uint64_t)5 * NS_PER_S)
#define LEAF_RECONNECT_NS    ((uint64_t)1 * NS_PER_S)
#define LEAF_FIRST_PING_NS   ((uint64_t)1 * NS_PER_S)
#define LEAF_LONG_DELAY_NS   ((uint64_t)30 * NS_PER_S)
#define LEAF_MIN_VERSION_NS  ((uint64_t)5 * NS_PER_S)

/* The permissions of one connection. */
typedef struct LeafRules {
    Permissions *send;    /* publish: messages to the other side; subscribe: interest sent to it */
    Permissions *cover;   /* subscribe: false for patterns of which send lets nothing through */
    Permissions *accept;  /* publish: messages from the other side; NULL = all */
    Shared *denials;      /* for Port.denials: of single queue groups there; NULL = none */
    Responses *responses; /* reply subjects allowed beyond accept; NULL without allow_responses */
} LeafRules;
void leaf_rules_free(LeafRules *rules);
bool leaf_rules_may_tell(const LeafRules *rules, Slice subject);

/* Lists of subjects; borrowed. */
typedef struct LeafRuleParts {
    SubjectRules send, interest, accept;
    bool has_accept;
    bool is_hub; /* a hub sends interest in its JetStream API; the spoke may ignore it */
    const Slice *deny_send, *deny_interest; /* denied in addition */
    size_t deny_send_count, deny_interest_count;
} LeafRuleParts;
/* Adds the denials that JetStream domains need. ERR_SYNTAX: a subject is invalid. */
MUST_CHECK Status leaf_rules_make(const LeafFacts *facts, size_t account, Slice remote_domain,
                                  const LeafRuleParts *parts, Buf *out_error, LeafRules *out);

/* Where a solicited connection goes; all of it in its arena. */
typedef struct LeafTarget {
    Arena *arena;              /* owned */
    uint64_t remote;           /* which LeafRemote of the main worker; its id */
    LeafRemoteOptions options; /* with one url: the one that was dialled; has a TLS context */
    Slice tls_name;            /* the name that the other side's certificate must have */
    uint64_t dial_timeout_ns, write_deadline_ns;
    bool retries_writes;
    DialAddress address;
    char ip[46];
    Slice token; /* of the credentials' file; its seed is in options */
} LeafTarget;
void leaf_target_free(LeafTarget *target);
/* What its socket connects to: the remote's URL or its proxy. */
static inline const LeafUrl *leaf_target_first_hop(const LeafTarget *target) {
    const LeafRemoteOptions *options = &target->options;
    return options->proxy.host.len && options->urls[0].is_websocket ? &options->proxy
                                                                    : &options->urls[0];
}

/* Whether clients on the other side may use extensions (bus/extensions.h). */
typedef enum LeafExtensions {
    LEAF_EXTENSIONS_UNCHECKED, /* only those that the permissions of the link name */
    LEAF_EXTENSIONS_CHECKED,   /* that server checks their permissions */
    LEAF_EXTENSIONS_ALLOWED,   /* allow_extensions */
} LeafExtensions;

/* The limits in a user's JWT, without its account's. UINT64_MAX = none. */
typedef struct LeafUserLimits {
    uint64_t subs, payload;
} LeafUserLimits;

/* A connection that the main worker has authenticated, on its way to its home. */
typedef struct LeafAdmission {
    Mail mail;    /* first */
    Arena *arena; /* owned, as are the texts */
    int fd;
    ConnCodec *codec; /* owned; NULL: none */
    uint64_t id;
    size_t account;
    LeafRules rules;
    LeafExtensions extensions;
    LeafUserLimits user_limits;
    Slice name, cluster, domain, remote_account, user, version, proxy;
    Compression compression; /* as agreed */
    int64_t start_ns;
    bool is_spoke, is_isolated, is_websocket, has_headers, has_traces;
    uint64_t write_deadline_ns;
    bool retries_writes;
    Slice info;  /* the INFO line that confirms the login */
    Slice early; /* input that followed the CONNECT */
} LeafAdmission;

/* A subscription of the other side (LS+). */
typedef struct LeafSub {
    Sub *sub; /* NULL: permissions deny all of it, so it is not on the bus */
    uint32_t members;
    uint16_t subject_len, key_len;
    bool is_implied; /* made for a request's reply subject; the other side sent no LS+ */
    char key[];      /* subject, or subject and queue with a blank between them */
} LeafSub;
static inline Slice leaf_sub_subject(const LeafSub *sub) {
    return slice_from(sub->key, sub->subject_len);
}
static inline Slice leaf_sub_queue(const LeafSub *sub) {
    return sub->key_len > sub->subject_len
               ? slice_from(sub->key + sub->subject_len + 1, sub->key_len - sub->subject_len - 1)
               : (Slice){NULL, 0};
}

typedef enum LeafPhase {
    LEAF_AWAITS_INFO,   /* solicited: no INFO yet */
    LEAF_AWAITS_ANSWER, /* solicited: CONNECT was sent */
    LEAF_OPENED,
    LEAF_CLOSING,
} LeafPhase;

/* How far an attempt to connect to a remote has come. */
typedef enum LeafReach {
    LEAF_UNREACHED,
    LEAF_TLS_FAILED,
    LEAF_REACHED, /* an INFO has come, after the handshake if there is one */
} LeafReach;

/* The cluster name that the other side was told (leaf_shared_name.c). */
typedef enum LeafNaming {
    LEAF_NAME_FIXED,
    LEAF_NAME_OF_CLUSTER, /* until a marker comes */
    LEAF_NAME_SHARED,
} LeafNaming;

typedef struct LeafAccount LeafAccount;
typedef struct LeafWays LeafWays;

struct LeafConn {
    Conn conn; /* first: see io/conn.h */
    Port port;
    Leafnodes *leafnodes;
    uint64_t id;
    LeafAccount *account;
    LeafTarget *target; /* NULL: the other side connected */
    Arena *arena;       /* texts */
    LeafRules rules;
    LeafExtensions extensions;
    LeafUserLimits user_limits;
    size_t searched;
    Slice arriving;          /* the subject of the message that is being published */
    size_t loop_subjects;    /* how many the other side has ever subscribed to */
    Map subs;                /* key -> LeafSub */
    Map barred;              /* the subs that are not on the bus */
    size_t implied_subs;     /* of subs */
    LeafWays *ways;          /* back through gateways; NULL = none */
    struct LeafLeave *leave; /* not NULL while its subscriptions are removed in steps */
    struct LeafWalk *walk;   /* not NULL while all interest is sent to it in steps */
    Slice name, cluster, domain, remote_account, user, version, proxy;
    Compression compression; /* as agreed */
    Slice first_info;        /* its JSON, if that came before the handshake of TLS */
    bool has_agreed_compression;
    uint64_t dial_until_ns; /* mono; 0 once the socket is known to be connected */
    DrainWait stream_wait;  /* input is paused until a congested stream has drained */
    size_t unchecked_messages, unchecked_bytes;
    int64_t start_ns; /* wall */
    LeafPhase phase;
    LeafNaming naming;
    Timer marker_timer;
    LeafReach reach;
    bool is_spoke, is_isolated, is_websocket, has_headers;
    bool has_traces;    /* the other side sends its own trace events */
    bool has_jetstream; /* the other side has; only a solicited connection learns it */
    bool is_listed;     /* in account->leafs */
    uint64_t in_msgs, in_bytes, out_msgs, out_bytes;
    uint64_t rtt_start_ns, rtt_ns;
    unsigned pings_out;
    VEC(uint64_t) pings;         /* when each PING was sent, since all were answered */
    size_t pongs;                /* how many of them are answered */
    uint64_t sent_after_ns;      /* the other side has sent what is read now after this time */
    Timer timer;                 /* INFO, answer, then PINGs */
    uint64_t reconnect_delay_ns; /* the main worker waits so long before it dials again */
    const char *reason;
    uint16_t peer_port;
    char ip[46];
};

/* All leafnode connections of an account, on its home. */
struct LeafAccount {
    InterestTap tap;
    Leafnodes *leafnodes;
    Account *account;
    VEC(LeafConn *) leafs; /* opened ones */
    LeafLimits limits;
    LeafStats ended;         /* of closed connections */
    Buf ack_prefix;          /* "<domain>.<account>.", before the stream in long acks */
    uint64_t shared_id;      /* not 0: its remotes use the shared name of that super-cluster */
    char loop[5 + NUID_LEN]; /* "$LDS.<nuid>", for loop detection; empty until used */
};

typedef struct LeafMain LeafMain;

struct Leafnodes {
    Worker *home;
    const LeafFacts *facts;
    LeafEvents events;
    LeafAccount **accounts; /* [account_count]; used where this is the home */
    size_t account_count;
    Map64 by_id;
    Map64 callouts; /* of leaf_callout.c, on worker 0 */
    Map64 cut_off;  /* of leaf_migrate.c: by the index of an account */
    uint64_t slow_consumers, stale_connections;
    uint64_t traces; /* events sent */
    bool is_ending;  /* the server stops: homes post nothing more to the main worker */
    LeafMain *main;  /* NULL on other workers */
};

static inline Worker *leaf_main_worker(const Leafnodes *leafnodes) {
    return leafnodes->home->all[leafnodes->home->count];
}
static inline Worker *leaf_home_of(const Leafnodes *leafnodes, size_t account) {
    return account_home(bus_account(leafnodes->home->all[0]->bus, account));
}
static inline Slice leaf_loop_subject(const LeafAccount *account) {
    return slice_from(account->loop, sizeof account->loop);
}

/* leaf_shared_name.c */
/* Before CONNECT is sent. */
void leaf_choose_name(LeafConn *leaf);
/* When the connection has opened. It tries again by marker_timer. */
void leaf_tell_marker(LeafConn *leaf);
void leaf_on_marker_timer(Timer *timer);
/* The other side has subscribed to subject. True: that has closed the connection. */
bool leaf_follow_marker(LeafConn *leaf, Slice subject);

/* leaf.c: a connection on its home. */
LeafConn *leaf_new(Leafnodes *leafnodes, uint64_t id, size_t account);
/* Takes fd and codec. False: there is no connection, and leaf is freed. */
bool leaf_open_conn(LeafConn *leaf, int fd, ConnCodec *codec, uint64_t write_deadline_ns,
                    bool retries_writes);
/* Takes admission. */
void leaf_open_admitted(Leafnodes *leafnodes, LeafAdmission *admission);
/* The handshake is done: interest and messages flow from now on. */
void leaf_begin(LeafConn *leaf);
/* -ERR error unless NULL; what is pending is flushed. */
void leaf_close(LeafConn *leaf, const char *reason, const char *error);
void leaf_info(const LeafConn *leaf, LeafInfo *out);
/* After workers_join. */
void leaf_discard(LeafConn *leaf);
/* The connection must be closed and have no subscriptions. */
void leaf_free(LeafConn *leaf);
void leaf_send_error(LeafConn *leaf, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* verb: "Publish" or "Subscription". The subject is escaped as nats-server does it. */
void leaf_send_violation(LeafConn *leaf, const char *verb, Slice subject);
void leaf_log(const LeafConn *leaf, LogLevel level, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
#define LEAF_LOG(leaf, level, ...)                                                                 \
    do {                                                                                           \
        if (log_wants(level))                                                                      \
            leaf_log((leaf), (level), __VA_ARGS__);                                                \
    } while (0)
/* This logs for a connection that is not a LeafConn yet. */
void leaf_log_as(LogLevel level, const Conn *conn, const char *ip, uint16_t port, uint64_t id,
                 const char *format, ...) __attribute__((format(printf, 6, 7)));
void leaf_handle_loop(LeafConn *leaf, bool tells);

/* leaf_input.c */
size_t leaf_on_data(Conn *conn, char *data, size_t len);
/* Acts on the complete operations that followed the CONNECT, and keeps the rest. */
void leaf_take_early(LeafConn *leaf, Slice early);

/* leaf_pings.c */
void leaf_start_pings(LeafConn *leaf);
void leaf_on_ping_interval(LeafConn *leaf);
/* The other side answers in order with its messages, so the PONG moves sent_after_ns to now. */
void leaf_ping(LeafConn *leaf);
void leaf_on_pong(LeafConn *leaf);
/* Sets the level that the round trip time calls for. */
void leaf_adapt_compression(LeafConn *leaf);

/* leaf_solicit.c: the handshake of a connection that this server dialled. */
/* Takes target. */
void leaf_open_solicited(Leafnodes *leafnodes, uint64_t id, int fd, LeafTarget *target);
void leaf_on_greeting_timeout(LeafConn *leaf);
/* rest: the input behind the INFO. True: a new codec has taken it. */
bool leaf_on_info(LeafConn *leaf, Slice json, Slice rest);
void leaf_on_handshake(Conn *conn, const char *why);
/* leaf_websocket.c: to the first URL of remote. */
ConnCodec *leaf_websocket_new(const LeafRemoteOptions *remote);
/* leaf_tunnel.c */
ConnCodec *leaf_tunnel_new(const LeafUrl *proxy, const LeafUrl *url);
/* leaf_callout.c: after workers_join. */
void leaf_discard_callouts(Leafnodes *leafnodes);

/* leaf_guests.c: the handshake of accepted connections, on the main worker. */
typedef struct LeafGuests LeafGuests;
LeafGuests *leaf_guests_new(Leafnodes *main);
void leaf_guests_free(LeafGuests *guests);
/* codec: that of a WebSocket, taken; else NULL. */
void leaf_guests_accept(LeafGuests *guests, int fd, ConnCodec *codec, bool is_deflated);
/* The resolver has answered for the account that the connection waited for. */
void leaf_guests_retry(LeafGuests *guests, uint64_t id);
MUST_CHECK Status leaf_guests_configure(LeafGuests *guests, const LeafOptions *options,
                                        const AuthOptions *users, Buf *out_error);
void leaf_guests_set_urls(LeafGuests *guests, const LeafUrls *urls);
void leaf_guests_close_all(LeafGuests *guests);
/* From a home: an accepted connection has closed. */
void leaf_guests_tell_end(Leafnodes *home, uint64_t id);
/* Closes that connection, or those of that remote. From the main worker. */
void leaf_close_elsewhere(Leafnodes *main, Worker *home, uint64_t id, uint64_t remote,
                          const char *reason);

/* leaf_remotes.c and leaf_dial.c: on the main worker. */
typedef struct LeafRemotes LeafRemotes;
LeafRemotes *leaf_remotes_new(Leafnodes *main);
void leaf_remotes_free(LeafRemotes *remotes);
void leaf_remotes_configure(LeafRemotes *remotes, const LeafOptions *options);
void leaf_remotes_start(LeafRemotes *remotes);
void leaf_remotes_stop(LeafRemotes *remotes);
/* From a home: that remote is connected. */
void leaf_remotes_tell_begin(Leafnodes *home, uint64_t remote);
/* From a home: the connection of that remote has ended. */
void leaf_remotes_tell_end(Leafnodes *home, uint64_t remote, uint64_t delay_ns, LeafReach reach);
/* From a home: the URLs that the remote has gossiped. */
void leaf_remotes_tell_urls(Leafnodes *home, uint64_t remote, const Slice *urls, size_t count);

struct LeafMain {
    LeafGuests *guests;
    LeafRemotes *remotes;
};

/* leaf_message.c */
extern const PortOps LEAF_PORT_OPS, LEAF_HUB_PORT_OPS;
/* Sets which side is the hub. Before leaf_begin. */
static inline void leaf_set_spoke(LeafConn *leaf, bool is_spoke) {
    leaf->is_spoke = is_spoke;
    leaf->port.ops = is_spoke ? &LEAF_HUB_PORT_OPS : &LEAF_PORT_OPS;
}
void leaf_on_message(LeafConn *leaf, const LeafOp *op);

/* leaf_gateway.c */
/* Strips the routing prefix that a gateway has put on a reply subject, if there is one. */
Slice leaf_plain_reply(Slice reply);
/* Remembers the gateway prefix of a reply subject that has one. Not inside a delivery. */
void leaf_keep_way(LeafConn *leaf, Slice reply);
Slice leaf_with_way(const LeafWays *ways, Slice subject);
/* Leaves the subscriptions. */
void leaf_forget_ways(LeafConn *leaf);

/* leaf_subs.c: interest of the other side. */
void leaf_on_sub(LeafConn *leaf, const LeafOp *op);
void leaf_on_unsub(LeafConn *leaf, const LeafOp *op);
/* Acts as if the other side had sent LS+ for the literal subject, unless it has. No limit counts
 * it. */
void leaf_imply_sub(LeafConn *leaf, Slice subject);
void leaf_drop_implied_sub(LeafConn *leaf, Slice subject);
/* Nothing reaches the other side any more, so others shall have the share of its queue groups.
 * Removes LEAF_SUBS_PER_TURN at most. */
void leaf_remove_some_subs(LeafConn *leaf);
/* For a closing connection. Very many subscriptions go in steps, and get no messages meanwhile. */
void leaf_remove_subs(LeafConn *leaf);
/* Calls leaf_free, at once or after the last of those steps. */
void leaf_free_when_left(LeafConn *leaf);
LeafSub *leaf_find_sub(const LeafConn *leaf, Slice subject, Slice queue);

/* leaf_interest.c: interest sent to the other side. */
/* Sends all interest to a new connection, in steps if there is much; changes meanwhile go out at
 * once. */
void leaf_tell_all(LeafConn *leaf);
/* Before a request, during those steps: sends the interest in its reply subject. */
void leaf_tell_of_inbox(LeafConn *leaf, Slice reply);
/* Ends those steps, if there are any. */
void leaf_stop_telling(LeafConn *leaf);
/* JetStream on this worker reports that a stream came or went. */
void leaf_on_stream(JetStream *js, const StreamRef *ref, bool is_there);
/* from has changed its interest. */
void leaf_tell_change(LeafConn *from, Slice subject, Slice queue, uint32_t before, uint32_t after);
void leaf_account_init(LeafAccount *account, Leafnodes *leafnodes, size_t index);
void leaf_account_done(LeafAccount *account);
void leaf_account_add(LeafAccount *account, LeafConn *leaf);
void leaf_account_remove(LeafAccount *account, LeafConn *leaf);

/* leaf_texts.c: INFO and CONNECT. */
typedef struct LeafHello { /* the fields of an INFO or a CONNECT that this server uses */
    bool headers, jetstream, is_hub, isolate, connect_info, info_on_connect, tls_required;
    bool hw_checks_extensions;
    int64_t proto, protocol; /* of an INFO; of a CONNECT */
    uint64_t client_id;
    Slice server_id, server_name, name, version, cluster, domain, remote_account, compression;
    Slice compress_mode, user, pass, auth_token, nkey, sig, jwt, nonce, lang, gateway, proxy_sig;
    Slice *leafnode_urls, *ws_connect_urls, *deny_pub;
    size_t leafnode_url_count, ws_connect_url_count, deny_pub_count;
    bool has_import, has_export;
    Slice *import_allow, *import_deny, *export_allow, *export_deny;
    size_t import_allow_count, import_deny_count, export_allow_count, export_deny_count;
} LeafHello;
/* Texts lie in arena. */
MUST_CHECK Status leaf_read_hello(Slice json, Arena *arena, LeafHello *out);

typedef struct LeafInfoParts {
    uint64_t id;
    Slice ip, nonce;   /* nonce: in the first INFO */
    bool is_connected; /* false: the first INFO */
    Slice account;
    bool is_system;
    bool needs_tls, verifies_tls;
    CompressionMode compression;           /* in the first INFO */
    const PermissionsOptions *permissions; /* NULL: none */
    LeafUrls urls;
} LeafInfoParts;
void leaf_write_info(Buf *out, const LeafFacts *facts, const LeafInfoParts *parts);
/* nonce: of the other side's INFO. ERR_UNSUPPORTED: it cannot be signed. */
MUST_CHECK Status leaf_write_connect(Buf *out, const LeafFacts *facts, const LeafTarget *target,
                                     Slice account, Slice nonce, CompressionMode compression);

/* leaf_limits.c */
/* False: its account has no room for it, and it was closed. */
bool leaf_account_admit(LeafConn *leaf);
/* After a connection was added or removed. */
void leaf_account_tell_count(const LeafAccount *account);
/* NULL-safe. */
LeafUserLimits leaf_user_limits(const AuthUser *user);
uint64_t leaf_max_subs(const LeafConn *leaf);
uint64_t leaf_max_payload(const LeafConn *leaf);

/* The result of a check may travel in a header. */
static inline LeafExtensions leaf_extensions(bool are_allowed, const LeafFacts *facts,
                                             const LeafHello *hello) {
    if (are_allowed)
        return LEAF_EXTENSIONS_ALLOWED;
    return hello->hw_checks_extensions && hello->headers && !facts->no_header_support
               ? LEAF_EXTENSIONS_CHECKED
               : LEAF_EXTENSIONS_UNCHECKED;
}

/* leaf_recompress.c. On the main worker. remote 0: of the accepted connections. */
void leaf_recompress(Leafnodes *main, uint64_t remote, const Compression *before,
                     const Compression *now);
