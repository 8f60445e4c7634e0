/* LeafOptions: the leafnodes block of the configuration, as plain data. Slices are borrowed. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "auth/auth.h"
#include "base/slice.h"
#include "compression/compression.h"
#include "tls/tls_options.h"

typedef struct LeafUrl {
    Slice host, user, password; /* user empty = none */
    uint16_t port;
    bool has_password;
    bool wants_tls; /* "tls://", "wss://" */
    bool is_websocket;
    bool certifies_address; /* no option: a guess at its certificate, for the next attempt */
    Slice path;             /* of a WebSocket; empty, or "/x" */
} LeafUrl;

/* A server that this one connects to. */
typedef struct LeafRemoteOptions {
    const LeafUrl *urls;
    size_t url_count;
    Slice account_name; /* ours; empty = the global one */
    size_t account;     /* its index */
    Slice seed;         /* of the key that it proves to have; empty = none */
    Slice credentials;  /* a file with a token and its seed; empty = none */
    Slice cluster_name; /* that the other side is told; empty = the real one */
    const Slice *deny_imports, *deny_exports;
    size_t deny_import_count, deny_export_count;
    bool is_hub;      /* we play the hub although we connect */
    bool is_in_order; /* urls are tried as they stand */
    bool is_disabled;
    bool ignores_discovered; /* urls that the other side tells of */
    bool is_isolated;        /* it does not hear of the interest of other leafs */
    bool asks_isolation;     /* we do not want to hear of that */
    bool allows_extensions;  /* to its clients, even if it does not check their permissions */
    bool migrates;           /* without this remote, others lead the account's streams */
    int64_t migrate_delay_ns;
    int64_t dial_timeout_ns, first_info_timeout_ns; /* 0 = default */
    Compression compression;
    bool asks_deflate, asks_no_masking; /* of a WebSocket */
    LeafUrl proxy;            /* an HTTP proxy that WebSockets go through; no host = none */
    int64_t proxy_timeout_ns; /* 0 = the dial timeout */
    TlsOptions tls;
} LeafRemoteOptions;

typedef struct LeafOptions {
    Slice host, advertise;
    int64_t port; /* 0 = no listener, -1 = any */
    bool no_advertise, is_isolated;
    bool allows_extensions; /* as of a remote, for those that connect */
    /* Who may connect; none of it: as clients may. */
    Slice user, password;
    Slice key;          /* public; in place of user */
    Slice account_name; /* of user or key, empty = the global one */
    size_t account;
    UserOptions *users;
    size_t user_count;
    double auth_timeout_s; /* 0 = 2 */
    Slice min_version;
    bool needs_proxy;
    bool retries_writes; /* write_timeout: retry */
    Compression compression;
    int64_t reconnect_ns, dial_timeout_ns, write_deadline_ns; /* 0 = default */
    int64_t ping_interval_ns, ping_max;                       /* 0 = as for clients */
    TlsOptions tls;
    const LeafRemoteOptions *remotes;
    size_t remote_count;
} LeafOptions;
