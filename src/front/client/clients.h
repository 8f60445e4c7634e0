/* Clients: the client listener. One Clients per worker (worker->clients), the main worker's too:
 * that one accepts, counts connections over all workers and remembers closed clients.
 *
 * Set-up, before workers_start:  for every worker incl. the main one: worker->clients =
 * clients_new(...). Running: the listener's on_accept on the main worker calls
 * clients_accept(main->clients, fd). End: clients_shutdown(main->clients, ...); when done was
 * called: worker_quit. After workers_join: clients_free each. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "auth/auth.h"
#include "auth/hash_checks.h"
#include "base/slice.h"
#include "front/client/client_cookies.h"
#include "front/client/client_options.h"
#include "front/client/client_protocol.h"
#include "front/client/sub_table.h"
#include "io/conn_codec.h"
#include "io/worker.h"
#include "tls/tls_codec.h"

typedef struct Clients Clients;
typedef struct Client Client;
typedef struct ClientDialect ClientDialect;

/* The bus has more accounts. While the workers do not run. */
void clients_add_accounts(Clients *clients);

/* Copies options and auth. home->bus must be set (not on the main worker). ERR_SYNTAX,
 * ERR_NOT_FOUND as credentials_new, text in out_error. */
MUST_CHECK Status clients_new(Worker *home, HashChecks *checks, const ClientOptions *options,
                              const AuthOptions *auth, Buf *out_error, Clients **out_clients);
/* After workers_join (and workers_drain), before bus_free. NULL-safe; ends what is still connected.
 */
void clients_free(Clients *clients);

/* The following: on the main worker, with its Clients. */

/* The JSON object of this server for traces, which are numbered. */
void clients_write_server(Clients *clients, Buf *out);

/* The number of the next connection, for connections of other kinds: all are numbered together. */
uint64_t clients_next_id(Clients *main);

/* Takes fd, gives it to the worker with the fewest clients. */
void clients_accept(Clients *main, int fd);
/* This works like clients_accept for a connection that became a WebSocket. It takes codec and
 * cookies, which may be NULL. */
void clients_accept_websocket(Clients *main, int fd, ConnCodec *codec, ClientCookies *cookies);
/* For another protocol; takes dialect, and codec, which is that of a WebSocket or NULL. */
void clients_accept_dialect(Clients *main, const ClientProtocol *protocol, int fd, ConnCodec *codec,
                            ClientDialect *dialect);

/* Copies. Clients whose user is gone or changed are closed, and as many as are too many for lowered
 * limits on connections; subscriptions that lost permission are dropped with an -ERR. Nothing
 * changes when it fails. */
MUST_CHECK Status clients_reload(Clients *main, const ClientOptions *options,
                                 const AuthOptions *auth, Buf *out_error);

/* Closes the newest clients of an account that has too many in the cluster. */
void clients_trim_account(Clients *main, size_t account);

/* Copies: for what changes without a reload. Clients are sent INFO anew. */
void clients_tell(Clients *main, const ClientOptions *options);

/* Sends INFO ldm:true to all, waits grace_ns, then closes clients spread over duration_ns. Then
 * done runs, on the main worker. The listener is closed by the caller, before. */
void clients_lame_duck(Clients *main, uint64_t grace_ns, uint64_t duration_ns,
                       void (*done)(void *cookie), void *cookie);

/* On each worker, while the links to other servers are still open: closes the clients whose dialect
 * can delay a shutdown, each after its answer. Returns how many still wait for theirs. */
size_t clients_close_when_answered(Clients *clients);

/* Closes all; what is pending is flushed for at most flush_ns. Then done runs, on the main worker.
 * Ends a lame duck too. */
void clients_shutdown(Clients *main, uint64_t flush_ns, void (*done)(void *cookie), void *cookie);

/* Closes the client ("Kicked"). No effect when there is none. */
void clients_kick(Clients *main, uint64_t cid);

/* Sends INFO ldm:true to that client. */
void clients_send_lame_duck(Clients *main, uint64_t cid);

/* Those in force on this worker; borrowed until the next reload. */
const Credentials *clients_credentials(const Clients *clients);
/* A WebSocket client must show credentials: there are users, and none stands in for strangers. */
bool clients_websocket_needs_login(const Clients *clients);

/* A client for monitoring: all borrowed for the call. */
typedef struct ClientInfo {
    uint64_t cid;
    Slice ip;
    uint16_t port;
    int64_t start_ns, last_activity_ns; /* wall */
    int64_t stop_ns;                    /* wall; 0 = still open */
    const char *reason;                 /* NULL = still open */
    uint64_t rtt_ns;                    /* 0 = not known yet */
    uint64_t pending_bytes;
    uint64_t in_msgs, out_msgs, in_bytes, out_bytes, stalls;
    uint64_t subscriptions;
    Slice name, lang, version;
    const char *type; /* static: "nats", "websocket", "mqtt", "redis" or "s3" */
    Slice mqtt_id;
    TlsSession tls; /* version NULL: without */
    bool is_tls_first;
    Slice proxy; /* key of the trusted proxy that it came through; empty = none */
    Slice user;  /* empty = none; "[REDACTED]" for a token */
    Slice account;
    size_t account_index;
    /* These are empty unless the client showed a JWT. */
    Slice jwt, issuer, account_name;
    const Slice *tags;
    size_t tag_count;
} ClientInfo;

typedef struct ClientSubInfo {
    Slice subject, queue, sid;
    uint64_t msgs, max;
} ClientSubInfo;

/* On clients' worker. The cids for clients_find and request_client_find, in no order; how many.
 * The caller frees them. */
size_t clients_list(const Clients *clients, uint64_t **out_cids);
/* Visits some hundred of its subscriptions. True: those were the last. */
bool client_each_sub_part(const Client *client, SubCursor *cursor,
                          void (*each)(void *cookie, const ClientSubInfo *sub), void *cookie);
/* What the client has shown of itself. */
void client_each_cert(const Client *client, void (*each)(void *cookie, const TlsPeerCert *cert),
                      void *cookie);
/* NULL when this worker has none of that cid. */
const Client *clients_find(const Clients *clients, uint64_t cid);
void client_info(const Client *client, ClientInfo *out);

typedef struct ClosedClient ClosedClient;
/* The closed clients that were remembered when a walk began, numbered as they came. */
typedef struct ClosedWalk {
    uint64_t at, end;
} ClosedWalk;
/* Main worker. At most max_closed_clients. Of a closed client's subscriptions only the first ones
 * are remembered (CLOSED_SUBS_MAX). */
ClosedWalk clients_walk_closed(const Clients *main);
/* Oldest first, without those that newer ones have pushed out meanwhile. Borrowed for the turn.
 * NULL: none is left. */
const ClosedClient *clients_next_closed(const Clients *main, ClosedWalk *walk);
const ClientInfo *closed_client_info(const ClosedClient *closed);
/* Any worker: a leafnode has ended, and is listed among the closed clients. Copies info, whose
 * reason is static. */
void clients_remember_leafnode(Clients *clients, const ClientInfo *info);
void closed_client_each_sub(const ClosedClient *closed,
                            void (*each)(void *cookie, const ClientSubInfo *sub), void *cookie);

/* Stats of one worker; add them up over all (the main worker's are zero except total). */
typedef struct ClientsStats {
    uint64_t open;  /* now */
    uint64_t total; /* ever; on the main worker only, others say 0 */
    uint64_t subscriptions;
    uint64_t in_msgs, in_bytes, out_msgs, out_bytes; /* since start */
    uint64_t slow_consumers, stale_connections, stalled_clients;
} ClientsStats;
void clients_stats(const Clients *clients, ClientsStats *out);
void clients_stats_add(ClientsStats *sum, const ClientsStats *more);

/* This costs O(the account's clients). */
void clients_account_stats(const Clients *clients, size_t account_index, ClientsStats *out);

/* What a client waited for is known, or known to be unknown: it is looked at once more. On clients'
 * worker. No effect when it has gone. */
void clients_retry(Clients *clients, uint64_t cid);

/* Advisories: called on the client's worker, when a client was authenticated (again, as another
 * user), failed to, and when it was closed, in any case. Set before workers_start; any may be NULL.
 */
typedef struct ClientsEvents {
    void *cookie;
    void (*on_connect)(void *cookie, Worker *here, const ClientInfo *info);
    void (*on_disconnect)(void *cookie, Worker *here, const ClientInfo *info);
    /* account is told why: that of the auth callout, else the global one. */
    void (*on_auth_error)(void *cookie, Worker *here, const ClientInfo *info, size_t account,
                          const char *why);
} ClientsEvents;
void clients_set_events(Clients *clients, const ClientsEvents *events);

/* Called on the client's worker for an account that is not known here: it finds out, and
 * calls clients_retry there in any case. Set before workers_start; without one, nobody is. */
typedef struct ClientsDirectory {
    void *cookie;
    void (*ask)(void *cookie, Worker *here, uint64_t cid, Slice account);
} ClientsDirectory;
void clients_set_directory(Clients *clients, const ClientsDirectory *directory);
