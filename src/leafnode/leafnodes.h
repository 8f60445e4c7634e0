/* Leafnodes: other servers that share interest and messages of one account with this one. Either
 * side may have connected: the one that did is the spoke, the other its hub, unless its
 * configuration says otherwise. What goes over the wire is in proto/leaf_parser.h.
 *
 * One Leafnodes per worker (worker->leafnodes), the main worker's too. The main one accepts and
 * authenticates leafnodes, and dials the remotes. After its handshake a connection lives on the
 * home of its account (account_home). There it is a port of the bus with the other side's interest,
 * and sends the other side all remaining interest. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "auth/auth.h"
#include "auth/hash_checks.h"
#include "base/buf.h"
#include "io/conn_codec.h"
#include "io/offload.h"
#include "io/worker.h"
#include "leafnode/leaf_options.h"

typedef struct Leafnodes Leafnodes;
typedef struct LeafConn LeafConn;

/* What this server tells leafnodes of itself. Lives as long as the server. */
typedef struct LeafFacts {
    Slice server_id, server_name, version, git_commit, go;
    Slice cluster; /* empty = none: it connects to nobody */
    Slice domain;  /* of JetStream; empty = none */
    bool has_jetstream, has_gateway, no_header_support;
    const bool *account_has_jetstream;    /* by index; NULL: none has */
    const bool *account_shares_jetstream; /* by index: its default_js_domain is empty */
    size_t account_count, system_account;
    unsigned api_level;
    uint64_t max_payload;
    size_t max_control_line, max_pending;
    uint64_t ping_interval_ns, write_deadline_ns;
    unsigned ping_max;
    Slice host;        /* where it listens for leafnodes; set before leafnodes_new */
    uint16_t port;     /* 0 = it does not */
    uint64_t max_subs; /* of a connection, 0 = none */
    /* Connections of all kinds are numbered together. On the main worker. */
    uint64_t (*next_id)(void *cookie);
    /* There too: an account with a limit on leafnodes has so many here now. */
    void (*on_count)(void *cookie, size_t account, uint64_t count);
    /* Finds an account that is not known, then calls leafnodes_retry; may be NULL. */
    void (*find_account)(void *cookie, Slice account, uint64_t id);
    void *cookie;
    Offload *offload;        /* looks up names */
    HashChecks *hash_checks; /* of passwords */
    /* For the auth callout. */
    const struct ServerKeys *keys;
    const Slice *tags;
    size_t tag_count;
    uint64_t callout_timeout_ns;
} LeafFacts;

/* Set-up, for every worker incl. the main one. facts must live on. */
Leafnodes *leafnodes_new(Worker *home, const LeafFacts *facts);
/* facts have more accounts, as the bus has. While the workers do not run. */
void leafnodes_add_accounts(Leafnodes *leafnodes);
/* JetStream is open, and the workers do not run yet. From now on the leafnodes tell the other side
 * of its streams, and ping their hubs when one begins to lead. */
void leafnodes_attach(Leafnodes *leafnodes);
/* After workers_join, before bus_free. NULL-safe. */
void leafnodes_free(Leafnodes *leafnodes);

/* The following: on the main worker, with its Leafnodes. */

/* Copies. users: who may connect as a client, for those that options name nobody for. At the start
 * and by each reload: connections whose user is gone are closed, remotes that are gone or disabled
 * are left, new ones dialled once leafnodes_start was called. ERR_SYNTAX, ERR_NOT_FOUND: as
 * credentials_new; nothing changes then. */
MUST_CHECK Status leafnodes_configure(Leafnodes *main, const LeafOptions *options,
                                      const AuthOptions *users, Buf *out_error);
/* "host:port" where leafnodes reach the servers of this cluster. */
typedef struct LeafUrls {
    const Slice *tcp, *websocket;
    size_t tcp_count, websocket_count;
} LeafUrls;
/* Copies. Remotes are told, so that they can fail over to another server. */
void leafnodes_set_urls(Leafnodes *main, const LeafUrls *urls);
/* Workers run: begins to dial. */
void leafnodes_start(Leafnodes *main);
/* Takes fd, and codec: that of a WebSocket, or NULL. is_deflated: that one compresses. */
void leafnodes_accept(Leafnodes *main, int fd, ConnCodec *codec, bool is_deflated);
/* find_account has ended, with or without the account: the login goes on. */
void leafnodes_retry(Leafnodes *main, uint64_t id);
/* Ends that connection, which lives on home; a remote is dialled again. */
void leafnodes_kick(Leafnodes *main, Worker *home, uint64_t id);
/* Whether a remote that is not disabled has no connection. NULL-safe. */
bool leafnodes_lack_remote(const Leafnodes *main);
/* No more dialling. */
void leafnodes_stop_dialling(Leafnodes *main);
/* No more dialling, nobody is let in any more. Then leafnodes_close_all on every worker, a turn at
 * least before it quits. */
void leafnodes_shutdown(Leafnodes *main);
/* What the leafnodes of an account may take of this server. */
typedef struct LeafLimits {
    bool has_max;
    uint64_t max_to_admit, max_to_keep; /* connections */
    uint64_t max_subs, max_payload;     /* of each; 0 = no limit */
} LeafLimits;
/* On the main worker. Closes the newest of those that are too many. */
void leafnodes_set_limits(Leafnodes *main, size_t account, const LeafLimits *limits);

/* On leafnodes' worker. */
void leafnodes_close_all(Leafnodes *leafnodes);

/* A connection for monitoring: all borrowed for the call. */
typedef struct LeafInfo {
    uint64_t id;
    Slice name, account, ip;
    Slice user, version; /* as it said when it came; empty when it was dialled */
    Slice compression;
    Slice proxy; /* key of the trusted proxy that it came through; empty = none */
    size_t account_index;
    uint16_t port;
    bool is_spoke, is_isolated, is_dialled, is_websocket;
    int64_t start_ns; /* wall */
    uint64_t rtt_ns;  /* 0 = not known yet */
    uint64_t in_msgs, out_msgs, in_bytes, out_bytes;
    size_t subscriptions;
} LeafInfo;

/* Advisories: on the connection's worker when it is agreed upon, and when it has ended, in any case
 * once it was. on_refuse: on the main worker, of one that is no user's; it has no account. Set
 * before workers_start. */
typedef struct LeafEvents {
    void *cookie;
    void (*on_connect)(void *cookie, Worker *here, const LeafInfo *info);
    void (*on_disconnect)(void *cookie, Worker *here, const LeafInfo *info, const char *reason);
    void (*on_refuse)(void *cookie, Worker *main, const LeafInfo *info, const char *reason);
} LeafEvents;
void leafnodes_set_events(Leafnodes *leafnodes, const LeafEvents *events);

/* On leafnodes' worker. */
void leafnodes_each(const Leafnodes *leafnodes,
                    void (*each)(void *cookie, const LeafInfo *info, const LeafConn *leaf),
                    void *cookie);
/* The subscriptions of the other side that may get nothing, and so are not in the bus. */
void leaf_each_barred_sub(const LeafConn *leaf, void (*each)(void *cookie, Slice subject),
                          void *cookie);

/* Stats of one worker; add them up over all. */
typedef struct LeafStats {
    uint64_t open;
    uint64_t in_msgs, in_bytes, out_msgs, out_bytes; /* since start */
    uint64_t slow_consumers, stale_connections;
} LeafStats;
void leafnodes_stats(const Leafnodes *leafnodes, LeafStats *out);
/* This counts one account alone. */
void leafnodes_account_stats(const Leafnodes *leafnodes, size_t account, LeafStats *out);
