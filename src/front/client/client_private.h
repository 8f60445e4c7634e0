/* Client and Clients from the inside: for the files of this folder only. */
#pragma once

#include "auth/nonce.h"
#include "auth/responses.h"
#include "base/vec.h"
#include "base/wait.h"
#include "bus/bus.h"
#include "bus/trace_report.h"
#include "front/client/client.h"
#include "front/client/clients.h"
#include "front/client/request_client.h"
#include "front/client/sub_table.h"
#include "io/broadcast.h"
#include "io/clock.h"
#include "io/conn.h"
#include "proto/nats_parser.h"
#include "tls/tls_codec.h"

enum {
    /* Subscriptions of a closed client that one step removes. */
    CLIENT_SUBS_PER_TURN = 1024,

    /* A client is congested from this outbox size on: senders that can wait do. */
    CLIENT_CONGESTED_BYTES_MAX = 8 * 1024 * 1024,
    /* A publisher that waits for a congested receiver goes on after this time in any case. */
    CLIENT_STALL_MS = 10,
    /* Publishes between looks at congestion elsewhere. */
    CLIENT_PUBLISHES_PER_STALL_CHECK = 64,
    /* So many bytes of publishes cause a look too. */
    CLIENT_BYTES_PER_STALL_CHECK = 64 * 1024,
    /* What /connz keeps of a closed client; more is cut. */
    CLOSED_SUBS_MAX = 16,
    CLOSED_SUBS_BYTES_MAX = 1024,
    CLOSED_TEXT_BYTES_MAX = 256,
    CLOSED_JWT_BYTES_MAX = 16 * 1024, /* a longer one is left out */
};

/* Sub.cookie of a client that speaks NATS. For moved inboxes see key/key_rights.h. */
enum { SUB_OF_USER, SUB_OF_KEY, SUB_OF_MOVED_INBOX };

/* Opaque outside their own files. */
typedef struct HeldConnect HeldConnect;
typedef struct ClientExpiry ClientExpiry;
typedef struct ClientMove ClientMove;
typedef struct ClientLeave ClientLeave;
typedef struct ClientRecheck ClientRecheck;
typedef struct CalloutCall CalloutCall;
typedef struct LeaderWait LeaderWait;

struct Client {
    Conn conn; /* first: see io/conn.h */
    Port port;
    Clients *clients;
    uint64_t cid;
    size_t searched; /* of an incomplete line, see NatsParser */
    uint64_t payload_max;
    SubTable subs;
    uint32_t subs_max;      /* UINT32_MAX = none */
    const AuthUser *user;   /* NULL until authenticated */
    Account *account;       /* NULL until authenticated */
    Responses *responses;   /* NULL without allow_responses */
    HashCheck *check;       /* of its password, while it waits for that */
    HeldConnect *held;      /* its CONNECT, while it waits for its account or key; else NULL */
    ClientExpiry *expiry;   /* when its login ends; NULL = never */
    CalloutCall *callout;   /* NULL: no auth callout is in flight */
    ClientCookies *cookies; /* NULL = none */
    char *proxy;            /* key of the trusted proxy that it came through; NULL = none */
    ClientDialect *dialect; /* NULL: it speaks NATS */
    const ClientProtocol *protocol;
    ClientMove *move;          /* NULL: it stays on this worker */
    ClientLeave *leave;        /* NULL, or: it is closed, and some of its subscriptions are left */
    ClientRecheck *recheck;    /* NULL, or: its subscriptions are checked against new rights */
    LeaderWait *leader_wait;   /* NULL until a request in a cluster had no responder */
    ClosedClient *closed;      /* its row for /connz, once it is closing */
    const Author *last_author; /* only in the turn in which it has closed */
    char *texts;               /* ip, name, lang, version, claimed user */
    uint64_t in_msgs, in_bytes, out_msgs, out_bytes;
    int64_t start_wall_ns;
    uint64_t start_ns, last_ns; /* monotonic */
    uint64_t rtt_start_ns, rtt_ns;
    uint64_t stalled_until_ns;
    uint32_t stalls;
    TlsSession tls; /* version NULL: none */
    uint16_t unchecked_publishes, pings_out;
    uint32_t unchecked_bytes;
    Timer timer; /* authentication, then PINGs */
    Link stall_link;
    Link account_link; /* in Clients.members while it has an account */
    uint16_t ip_len, name_len, lang_len, version_len, claim_len, peer_port;
    uint8_t reason;         /* CloseReason; CLOSE_NONE = open */
    uint8_t protocol_level; /* of its CONNECT */
    bool is_verbose : 1, is_pedantic : 1, has_headers : 1, wants_no_responders : 1;
    bool is_connect_received : 1, is_first_pong_sent : 1, is_token : 1;
    bool is_announced : 1; /* on_connect was called */
    bool is_congested_counted : 1;
    bool had_queue : 1; /* it may have members of queue groups */
    bool lacks_sub : 1; /* see key_login_note_refused_sub */
    bool awaits_proxy_header : 1;
    bool is_opening : 1;   /* with TLS: the handshake is not done */
    bool is_info_due : 1;  /* INFO is sent after the handshake */
    bool is_tls_first : 1; /* the handshake comes before INFO */
};

/* An encoded message, shared by the clients that have that sid. */
typedef struct SharedEncoding {
    uint64_t broadcast_id; /* Message.broadcast_id */
    Slice sid;             /* in text */
    Slice text;
} SharedEncoding;

/* Options and all they point to. */
typedef struct OwnedOptions {
    ClientOptions options;
    Slice *connect_urls, *websocket_urls, *tags, *metadata;
    AccountLimits *limits;
    char *bytes;
} OwnedOptions;

OwnedOptions *owned_options_new(const ClientOptions *options);
void owned_options_free(OwnedOptions *owned);

/* State that only the main worker has. */
typedef struct ClientsMain {
    uint64_t last_cid;
    uint64_t *open_by_worker;
    uint64_t open;
    uint64_t rate_began_ns, handshakes; /* handshakes in the current second */
    VEC(uint64_t) open_by_account;
    VEC(uint64_t) anonymous_by_account; /* of those, request clients without a login */
    ClosedClient **ring;                /* ring_cap slots once used */
    size_t ring_cap;
    uint64_t ring_end; /* how many have come into the ring */
    void (*done)(void *cookie);
    void *cookie;
    Timer end_timer; /* shutdown does not wait longer */
} ClientsMain;

struct Clients {
    Worker *home;
    HashChecks *checks;
    OwnedOptions *owned;
    const ClientOptions *options; /* in owned */
    Credentials *credentials;
    struct KeyLogins *key_logins; /* NULL until a client has used a stored key */
    NonceSecret nonce_secret;
    Map64 by_cid;
    Map64 request_clients; /* by cid; not in stats.open */
    Map64 presences;       /* by cid, of client_presence.c */
    ClientsStats stats;
    ClientsStats *by_account; /* of closed clients, and total */
    List **members;           /* by account: its clients here */
    size_t account_count;
    List stalled; /* in the order in which they resume */
    List waiting_for_streams;
    DrainWait stream_wait; /* for them */
    Timer stall_timer;
    uint32_t congested; /* clients here */
    uint64_t traces;    /* events sent */
    bool is_lame_duck;
    Timer closing_timer; /* lame duck: closes some clients at each tick */
    uint64_t closing_until_ns;
    size_t closing_at;
    ClientsEvents events;
    ClientsDirectory directory;
    uint64_t service_sequence;
    SharedEncoding said[BROADCAST_LANES];
    ClientsMain *main; /* NULL on other workers */
};

/* client.c */
/* Takes fd, codec, cookies and dialect (NULL: none). With a refusal, sends that as -ERR and closes.
 */
void client_open(Clients *clients, const ClientProtocol *protocol, int fd, ConnCodec *codec,
                 ClientCookies *cookies, ClientDialect *dialect, uint64_t cid, const char *refusal);
/* Opens its connection on the worker of clients. False: that failed, and the client is freed. */
bool client_settle(Client *client, Clients *clients, int fd, ConnCodec *codec);
/* Before its CONNECT. */
void client_set_peer(Client *client, const char *ip, uint16_t port);
/* The server works on its login or its request, so the delay is not the client's. */
static inline bool client_is_waiting(const Client *client) {
    return (client->conn.pauses & (PAUSE_LOGIN | PAUSE_REQUEST)) != 0;
}
static inline bool client_is_websocket(const Client *client) {
    return client->protocol->listener == LISTENER_WEBSOCKET;
}
static inline const ClientTls *client_tls(const Client *client) {
    return &client->clients->options->tls[client->protocol->login];
}
static inline AuthConnection client_way(const Client *client) {
    return client->protocol->way;
}
/* As monitoring calls it. */
static inline const char *client_type(const Client *client) {
    return client->protocol->type;
}
static inline Slice client_mqtt_id(const Client *client) {
    return client->protocol->has_mqtt_id ? client->dialect->id : (Slice){0};
}
/* Whether the user's allowed_connection_types include this connection's. */
static inline bool client_may_be(const Client *client, const AuthUser *user) {
    return user->connections == 0 || (user->connections & client_way(client)) != 0;
}
/* After workers_join: frees it, without telling anyone. */
void client_discard(Client *client);
void client_free(Client *client);
void client_send_error(Client *client, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* What a client wrote, in quotes and escaped as nats-server does it, for errors. Lasts the turn. */
const char *client_quote(const Client *client, Slice text);
void client_send_ok(Client *client);
/* Sends a line that may precede a TLS handshake, and then goes in plain text. */
void client_send_first(Client *client, Slice line);

/* client_input.c */
size_t client_on_data(Conn *conn, char *data, size_t len);

/* client_tls.c */
/* Waits for the handshake, whose first bytes are early. True: there is no TLS, the client may
 * speak. */
bool client_start(Client *client, Slice early);
/* No handshake came first: sends INFO. */
void client_fall_back(Client *client);
void client_on_handshake(Conn *conn, const char *why);
/* After a reload: false when pinned_certs of its listener no longer has its key. */
bool client_is_still_pinned(const Client *client);
/* With verify_and_map: sets the user of claim from the certificate. False: it names no user. */
bool client_map_certificate(const Client *client, AuthClaim *claim);
/* The timer fired before the handshake ended. */
void client_on_handshake_timer(Client *client);

/* client_proxy_header.c */
void client_await_proxy_header(Client *client);
void client_on_proxy_header_timer(Client *client);
/* Returns how many bytes it used. */
size_t client_read_proxy_header(Client *client, Slice bytes);

/* client.c: the transport is ready, and the client must authenticate from now on. */
void client_begin(Client *client);

/* client_connect.c */
/* Logs in a client that sends no CONNECT. False: it was closed, or has to wait. */
bool client_connect_anonymously(Client *client);
void client_bind(Client *client, const AuthUser *user);
void client_unbind(Client *client);
/* After a reload: user is the same one in the new Credentials. */
void client_rebind(Client *client, const AuthUser *user);
void client_apply_limits(Client *client);
/* This refuses the login that is under way. */
void client_refuse(Client *client);
/* This does so without the advisories. It closes the client, unless its dialect keeps it open. */
void client_end_login(Client *client, CloseReason reason);
/* This closes the client in any case. */
void client_refuse_for(Client *client, CloseReason reason);
/* Only sends the advisories of a refusal; see ClientsEvents. */
void client_report_refusal(Client *client, CloseReason reason, size_t account, const char *why);
/* Takes user, if it came with a JWT. */
void client_connect_as(Client *client, const AuthUser *user);
/* Logs the identity that the client claimed. */
void client_log_refusal(const Client *client, const char *why);
/* The main worker's answer about the account's connections. */
void client_on_account_verdict(Clients *clients, uint64_t cid, bool is_admitted);

/* client_held.c */
/* The callout has ended, or the search for the account that it named. */
void client_finish_callout(Client *client);
/* Holds the CONNECT until clients_retry, which gives json to client_connect again. False: it was
 * held before, or no resolver can be asked. */
bool client_hold_for_account(Client *client, Slice json, Slice account);
/* Holds the CONNECT until the returned wait ends, and then calls done. */
Wait *client_hold(Client *client, Slice json, void (*done)(Client *client, WaitEnd end));
void client_retry_held(Client *client);
void client_forget_held(Client *client);

/* client_callout.c */
/* issuer: as auth_callout wants it. False: there is no callout. */
bool client_ask_callout(Client *client, const AuthClaim *claim, Slice issuer);

/* client_move.c */
/* Its connection has ended here. True: it goes on elsewhere, and is not this worker's any more. */
bool client_depart(Client *client);

/* client_expiry.c */
/* Sets or cancels the timer that ends the login of its user. */
void client_update_expiry(Client *client);

/* client_publish.c */
void client_publish(Client *client, const NatsOp *op);

/* client_stall.c */
void client_on_stream_drained(DrainWait *wait);
void client_resume_stalled(Clients *clients);
void client_on_stall_timer(Timer *timer);

/* client_leader_wait.c */
/* Nobody got the message, which has a reply subject. The client gets "no responders" if it wants
 * that, unless the message is for a stream whose next leader comes in time. May pause reading. */
void client_on_unanswered(Client *client, const Message *message);
/* True: the message is for a stream that is between two leaders, and is published later. Reading is
 * paused then. */
bool client_holds_for_leader(Client *client, const Message *message);
void client_forget_leader_wait(Client *client);

/* client_user_info.c */
void client_answer_user_info(Client *client, Slice reply);
/* The JSON object of this server. */
void client_write_server(const Clients *clients, unsigned flags, uint64_t sequence, Buf *out);

/* client_sub.c */
void client_subscribe(Client *client, const NatsOp *op);
void client_unsubscribe(Client *client, const NatsOp *op);
void client_remove_subs(Client *client);
/* Nothing reaches the client any more, so other members shall have its share. Of very many, one
 * call removes about CLIENT_SUBS_PER_TURN. */
void client_remove_queue_members(Client *client);
/* Whether its permissions allow the subscription. */
bool client_is_permitted(const Client *client, Slice subject, Slice queue);
/* Its port gets client_denials. The former ones apply to none of its subscriptions. */
void client_take_denials(Client *client);

/* client_recheck.c */
/* The client has new rights: drops what is no longer allowed. With has_lower_limit it is closed if
 * more than subs_max are left then. */
void client_recheck_subs(Client *client, bool has_lower_limit);
void client_forget_recheck(Client *client);

/* client_deliver.c */
extern const PortOps CLIENT_PORT_OPS;
void client_send_no_responders(Client *client, Slice subject, Slice reply);

/* client_info.c */
typedef enum InfoKind { INFO_FIRST, INFO_CONNECTED, INFO_UPDATE } InfoKind;
void client_send_info(Client *client, InfoKind kind);

/* client_ping.c */
void client_start_timer(Client *client);
void client_on_timer(Timer *timer);
void client_start_pings(Client *client);
void client_on_ping(Client *client);
void client_on_pong(Client *client);

/* client_log.c: call only when log_wants. */
void client_trace_in(const Client *client, const NatsOp *op);
void client_trace_out(const Client *client, Slice line);
void client_trace_delsub(const Client *client, const Sub *sub);

/* clients.c, on the main worker: counts a new connection for the worker that has the fewest. */
Worker *clients_count_new(Clients *main);

/* request_client.c. request_clients_next: *at begins at 0; NULL at the end. */
RequestClient *request_clients_next(const Clients *clients, size_t *at);
void request_client_on_verdict(RequestClient *client, size_t account, bool is_admitted);
void request_client_close(RequestClient *client, CloseReason reason);
void request_client_close_when_idle(RequestClient *client, CloseReason reason);

/* clients_quota.c */
typedef enum AccountEvent { ACCOUNT_JOIN, ACCOUNT_LEAVE, ACCOUNT_ASK } AccountEvent;
/* Tells the main worker, which counts the connections of accounts. ACCOUNT_ASK, after ACCOUNT_JOIN:
 * client_on_account_verdict comes, or request_client_on_verdict. */
void clients_post_account(Clients *clients, uint64_t cid, size_t account, AccountEvent event);
void clients_post_request_client(const RequestClient *client, AccountEvent event);
bool clients_account_is_limited(const Clients *clients, size_t account);

/* On the main worker, which has new options. */
void clients_on_new_quotas(Clients *main);

/* closed_client.c */
/* Copies the client's texts and subscriptions, before they are freed. */
ClosedClient *closed_client_new(const Client *client, CloseReason reason);
/* Takes closed and posts it to the main worker, once the connection is gone. */
void closed_client_send(Clients *clients, ClosedClient *closed);
/* This works like closed_client_send for a RequestClient. It copies info, whose reason is
 * static. */
void closed_client_send_info(Clients *clients, const ClientInfo *info);
/* A connection that never became a client: only the count matters. */
void closed_client_send_gone(Clients *clients);
void closed_client_free(ClosedClient *closed);
void clients_forget_closed(Clients *main);

/* clients_admin.c */
void clients_check_end(Clients *main);
void clients_on_closing_timer(Timer *timer);
void clients_on_end_timer(Timer *timer);

/* client_tracing.c */
/* Begins the trace that a message asks for; release it after bus_publish. to: its mapped subject.
 * error: why the message is refused, or empty. */
Trace *client_trace_message(Client *client, const NatsOp *op, Slice to,
                            const TraceRequest *trace_request, Slice error);
/* A message over the limit, of which only the beginning is there. */
void client_trace_too_big(Client *client, const NatsOp *op);
uint64_t client_rtt_ns(Port *port);

/* client_presence.c */
void client_presence(Port *port, Buf *out);
void client_end_presence(const Client *client);
/* With clients; the bus frees the subscriptions. */
void client_forget_presences(Clients *clients);

static inline Slice client_ip(const Client *client) {
    return slice_from(client->texts, client->ip_len);
}
static inline Slice client_name(const Client *client) {
    return slice_from(client->texts + client->ip_len, client->name_len);
}
static inline Slice client_lang(const Client *client) {
    return slice_from(client->texts + client->ip_len + client->name_len, client->lang_len);
}
static inline Slice client_version(const Client *client) {
    return slice_from(client->texts + client->ip_len + client->name_len + client->lang_len,
                      client->version_len);
}
/* Shown to people: "[REDACTED]" for a token, the claimed one while there is none. */
static inline Slice client_user_name(const Client *client) {
    if (client->is_token)
        return LIT("[REDACTED]");
    if (client->user)
        return client->user->name;
    return slice_from(client->texts + client->ip_len + client->name_len + client->lang_len +
                          client->version_len,
                      client->claim_len);
}

/* client_leave.c */
/* Stops all deliveries to the client, and removes its subscriptions in steps. */
void client_leave(Client *client);
/* Takes client, which is closed. */
void client_free_when_left(Client *client);
