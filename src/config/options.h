/* Options: what the server was told by its configuration file and command line, as plain data.
 *
 * Filled by tables of directives (directive.h), not by code. Texts live in the options' own memory.
 * A reload builds another Options. Of this one only two things change after options_load: is_open,
 * and the names of accounts that a later configuration brings. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "auth/auth.h"
#include "auth/callout.h"
#include "auth/trust.h"
#include "base/arena.h"
#include "base/buf.h"
#include "base/slice.h"
#include "base/vec.h"
#include "bus/bus.h"
#include "cluster/gateway_options.h"
#include "front/client/client_cookies.h"
#include "front/s3/s3_options.h"
#include "leafnode/leaf_options.h"
#include "proto/conf.h"
#include "proto/renaming.h"
#include "tls/tls_options.h"

typedef struct CommandLine CommandLine;

/* Which accounts[] are always there; the same indexes as in the bus. */
enum { ACCOUNT_GLOBAL = 0, ACCOUNT_SYSTEM = 1 };

typedef struct TextList {
    Slice *at;
    size_t count;
} TextList;

/* key, value, key, value: count is that of the slices. */
typedef TextList TextPairs;

typedef struct FlagPair {
    Slice name;
    bool is_on;
} FlagPair;

typedef struct MappingOptions {
    Slice from;
    MappingDest *dests;
    size_t count;
} MappingOptions;

typedef VEC(MappingOptions) MappingList;

/* -1 = no limit. */
typedef struct AccountJetStreamOptions {
    int64_t max_memory, max_file, max_streams, max_consumers, max_ack_pending;
    int64_t memory_stream_max, file_stream_max; /* bytes of one stream */
    bool max_bytes_required;
    bool dedup;          /* large payloads that are equal are stored once */
    Slice read_replicas; /* the default of its streams */
} AccountJetStreamOptions;

/* An import that holds: import_grants.h. */
typedef struct ImportGrant {
    const ImportOptions *import;
    ImportSpec spec;
    Renaming *renaming; /* owned */
} ImportGrant;

typedef struct AccountOptions {
    Slice name;
    bool is_configured; /* the file names it */
    bool has_jetstream;
    AccountJetStreamOptions jetstream;
    AccountJetStreamOptions tiers[CLAIM_TIERS]; /* by replicas, from 1 */
    unsigned tier_set;                          /* bit i: tiers[i] is there; 0: it has no tiers */
    int64_t max_connections, max_leafs;         /* -1 = none of its own; 0 = nobody may come */
    int64_t max_subs, max_payload;              /* 0 or -1 = none of its own */
    PermissionsOptions default_permissions;
    MappingList mappings;
    ExportList exports;
    ImportList imports;
    VEC(ImportGrant) grants;
    Slice trace_dest;      /* empty: none */
    int64_t trace_percent; /* 0: not said */
} AccountOptions;

static inline AccountOptions account_options_unlimited(Slice name) {
    return (AccountOptions){.name = name,
                            .max_connections = -1,
                            .max_leafs = -1,
                            .jetstream = {-1, -1, -1, -1, -1, -1, -1, false, true}};
}

typedef struct AuthorizationOptions {
    Slice user, password, token;
    double timeout_s;
    PermissionsOptions default_permissions;
    VEC(UserOptions) users; /* of all accounts */
    CalloutOptions callout; /* no issuer: there is none */
    bool needs_proxy;
    bool is_configured;
} AuthorizationOptions;

typedef struct JetStreamBatchOptions {
    int64_t max_inflight_per_stream, max_inflight_total, max_msgs, timeout_ns;
} JetStreamBatchOptions;

typedef struct JetStreamLimitsOptions {
    int64_t max_consumers_default; /* 0 = ours: none */
    int64_t max_ack_pending, max_ha_assets, max_request_batch, duplicate_window_ns;
    JetStreamBatchOptions batch;
} JetStreamLimitsOptions;

/* port 0: no WebSockets. */
typedef struct WebSocketServerOptions {
    Slice host, advertise;
    int64_t port; /* -1 = any */
    bool is_without_tls, is_same_origin, is_compressed;
    TextList allowed_origins;
    TextPairs headers;
    ListenerLogin login;
    ClientCookies cookies;                          /* their names */
    int64_t handshake_timeout_ns, ping_interval_ns; /* 0 = default */
    TlsOptions tls;
} WebSocketServerOptions;

/* port 0: no MQTT. Other numbers: 0 = default. */
typedef struct MqttOptions {
    Slice host, js_domain;
    int64_t port; /* -1 = any */
    ListenerLogin login;
    TlsOptions tls;
    int64_t ack_wait_ns, api_timeout_ns, inactive_threshold_ns, max_ack_pending, stream_replicas;
    bool has_memory_consumers, rejects_qos2, downgrades_qos2;
} MqttOptions;

/* With port 0 there is no Redis port. */
typedef struct RedisOptions {
    Slice host, advertise;
    int64_t port; /* -1 = any */
    ListenerLogin login;
    TlsOptions tls;
    TextList databases; /* These are buckets. */
    Slice name;         /* Sentinel's clients ask for this service. */
    bool refuses_scripts;
    bool is_open; /* It serves clients without a login, which the redis block has not asked for. */
} RedisOptions;

/* When store_dir holds the store of nats-server and none of ours. */
typedef enum TakeoverMode {
    TAKEOVER_WHOLE,   /* taken over; what cannot be read refuses the start */
    TAKEOVER_PARTIAL, /* what can be read is */
    TAKEOVER_OFF,     /* the start is empty */
} TakeoverMode;

/* Whether the certificates of listeners are shown with a fresh word of their authority. */
typedef struct OcspOptions {
    enum {
        OCSP_AUTO,   /* those that say that they must be */
        OCSP_ALWAYS, /* all; the server ends when one is revoked */
        OCSP_MUST,   /* as auto; the server ends when one is revoked */
        OCSP_NEVER,
    } mode;
    TextList urls; /* instead of those in the certificates */
} OcspOptions;

/* ocsp_cache: of the responses that ocsp_peer gets. */
typedef struct OcspCacheOptions {
    bool is_off, preserve_revoked;
    Slice dir;              /* empty = "_rc_" */
    double save_interval_s; /* 0 = 5 minutes */
} OcspCacheOptions;

/* Those of the command line take the place of the file's block. */
typedef struct TlsFlags {
    bool is_on, is_off, verify;
    TlsPair pair;
    Slice ca_file;
} TlsFlags;

/* As the log says it. */
#define CIPHER_NAME_CHACHA LIT("ChaCha20-Poly1305")
#define CIPHER_NAME_AES    LIT("AES-GCM")

typedef struct JetStreamServerOptions {
    bool is_enabled, is_strict;
    bool is_open;    /* a store was opened with these: some of them cannot change any more */
    Slice store_dir; /* as configured; empty = the default */
    Slice domain, unique_tag;
    int64_t max_memory, max_file; /* -1 = derived from the machine */
    int64_t sync_interval_ns;     /* 0 = always */
    int64_t checkpoint_bytes;     /* of log between two checkpoints; 0 = the store's default */
    int64_t index_check_bytes;    /* of index files that a start checks before it serves */
    int64_t stale_watcher_timeout_ns;
    int64_t upload_timeout_ns;       /* 0 = the default */
    int64_t heal_after_ns;           /* 0 = off */
    int64_t scrub_interval_ns;       /* 0 = off */
    int64_t scrub_rate;              /* bytes a second */
    Slice cipher;                    /* CIPHER_NAME_CHACHA or CIPHER_NAME_AES */
    Slice key, key_before;           /* empty = none; only their lengths once they are forgotten */
    Slice key_mark, key_before_mark; /* what equal keys have in common */
    bool is_key_shared, is_key_before_shared; /* something else has the same bytes */
    bool dedup;                               /* large payloads that are equal are stored once */
    Slice read_replicas;                      /* for accounts without their own */
    bool keys_without_quorum;                 /* stored keys work without a meta leader */
    bool strict_reservations;                 /* they hold before the server is nearly full */
    int64_t min_replicas;                     /* 0 = not set */
    int64_t max_cluster_level;                /* 0 = any */
    int64_t segment_bytes;                    /* of the log; 0 = the store's default */
    bool clean; /* what is live moves out of segments that hold little of it */
    TakeoverMode takeover;
    Slice backup_dir;                              /* the target without a backup block */
    int64_t max_buffered_msgs, max_buffered_bytes; /* of one stream; 0 = ours */
    JetStreamLimitsOptions limits;
} JetStreamServerOptions;

/* Empty texts are not set. Without "to" there is no block. */
typedef struct BackupBlock {
    Slice to; /* a folder, or "s3://bucket/prefix" */
    Slice endpoint, region, ca_file, access_key, secret_key, credentials_file;
    int64_t every_ns; /* 0: only on request */
    int64_t keep_ns;  /* 0: for ever */
    int64_t unsent_log_bytes_max;
} BackupBlock;

/* Where tokens of accounts come from. */
typedef enum ResolverKind {
    RESOLVER_NONE,
    RESOLVER_MEMORY, /* those in the configuration */
    RESOLVER_URL,    /* asked for one by one */
    RESOLVER_FULL,   /* a folder with all of them */
    RESOLVER_CACHE,  /* a folder with those that were asked for */
} ResolverKind;

typedef struct ResolverOptions {
    ResolverKind kind;
    Slice url, dir;
    bool allow_delete, hard_delete;
    int64_t limit;                           /* tokens in the folder; 0 = default */
    int64_t ttl_ns, interval_ns, timeout_ns; /* 0 = default */
} ResolverOptions;

/* Operators vouch for accounts, which vouch for users: nobody is named in the configuration. */
typedef struct OperatorOptions {
    TextList tokens;      /* of operators */
    TextList keys;        /* all that vouch for accounts */
    TextList strict_keys; /* those of operators with strict_signing_key_usage */
    Slice system_account; /* as an operator's token names it */
    bool has_trusted_keys;
    Slice account_server_url;
    ResolverOptions resolver;
    TlsOptions tls;    /* for the resolver's URL */
    TextPairs preload; /* account, token */
    TextList pinned;   /* the only accounts that there may be; none = all */
    Slice sentinel;    /* the token of those who show none */
} OperatorOptions;
static inline bool operator_is_set(const OperatorOptions *operators) {
    return operators->keys.count > 0;
}

typedef enum ConsoleMode {
    CONSOLE_DEFAULT, /* the monitoring port serves the page */
    CONSOLE_ON,      /* and takes its WebSocket */
    CONSOLE_OFF,
} ConsoleMode;

typedef struct Options {
    Arena *arena;
    Conf *conf;        /* NULL without a file */
    Slice config_file; /* empty = none */
    char digest[80];   /* "sha256:<hex>"; "" without a file */

    Slice server_name, host, client_advertise;
    int64_t port; /* -1 = any */
    int64_t workers;

    Slice http_host, http_base_path;
    int64_t http_port, https_port; /* 0 = none, -1 = any; one of them at most */
    Slice monitor_token;           /* empty = no login */
    ConsoleMode console;
    TextList console_hosts;

    bool debug, trace, trace_verbose, trace_headers, logtime, logtime_utc;
    Slice log_file;
    bool syslog;         /* without log_file: lines go to this machine's syslog */
    Slice remote_syslog; /* or to that one: "udp://host:514" */
    int64_t log_size_limit, log_max_num, max_traced_bytes;
    Slice pid_file, ports_file_dir;

    int64_t max_connections, max_control_line, max_payload, max_pending, max_subs, max_sub_tokens,
        max_closed_clients, max_pending_responses, memory_limit;
    int64_t ping_interval_ns, ping_max, write_deadline_ns;
    int64_t lame_duck_duration_ns, lame_duck_grace_ns, lame_duck_delay_ns;
    bool no_header_support, no_fast_producer_stall, no_short_first_ping;
    bool watches_certificates;

    TlsOptions tls;
    TlsFlags tls_flags;
    OcspOptions ocsp;
    OcspCacheOptions ocsp_cache;
    bool allow_non_tls;
    bool proxy_protocol;
    bool retries_writes; /* write_timeout: retry */
    TextList proxies;    /* public keys of the trusted ones */

    AuthorizationOptions authorization;
    OperatorOptions operators;
    Trust *trust; /* with operators: theirs, and the accounts known by tokens; owned */
    VEC(AccountOptions) accounts;
    Slice no_auth_user, system_account;
    bool no_system_account;   /* without JetStream, which needs it */
    TextPairs default_domain; /* account, domain: where JetStream of accounts without any is */
    const MappingOptions *domain_mappings; /* those that lead there, for each pair in turn */
    bool has_accounts; /* the file configures accounts beyond the global one's mappings */
    bool has_plain_passwords;

    JetStreamServerOptions jetstream;
    BackupBlock backup;
    struct DeclaredBucket *buckets;
    size_t bucket_count;
    WebSocketServerOptions websocket;
    MqttOptions mqtt;
    RedisOptions redis;
    S3Options s3;
    LeafOptions leafnodes;
    ClusterOptions cluster;
    GatewayOptions gateway;
    Slice cluster_listen, cluster_routes; /* as the command line has them */

    TextList tags;
    TextPairs metadata;
    VEC(FlagPair) feature_flags; /* as configured: ask feature_flags.h */
    Buf oddities;                /* lines about values that are probably not what was meant */
    VEC(Slice) ignored; /* options that were accepted without effect: see options_write_ignored */
} Options;

/* Appends a line for each option and feature flag that is set and has no effect. */
void options_write_ignored(const Options *options, Buf *out);

/* Reads the file the command line names, if any, applies the command line over it and the defaults
 * below it, and checks what depends on each other. ERR_SYNTAX: out_errors has one message a line.
 * out_warnings may get lines too, also on success. known: NULL, or the accounts of the running
 * server, which keep their indexes. Any thread: it touches nothing but the configuration files. */
MUST_CHECK Status options_load(const CommandLine *line, const TextList *known, Buf *out_errors,
                               Buf *out_warnings, Options **out_options);

/* This works like options_load for a text, and without a command line when line is NULL. source
 * gives includes and environment. */
MUST_CHECK Status options_parse(const CommandLine *line, const TextList *known, Slice file_name,
                                Slice text, const ConfSource *source, Buf *out_errors,
                                Buf *out_warnings, Options **out_options);
void options_free(Options *options);
/* By index. The list is in arena; the names are borrowed. */
TextList options_account_names(const Options *options, Arena *arena);
/* The keys of encryption were used: overwrites them. They are compared by their marks. */
void options_forget_keys(Options *options);
/* Part of building: from here on only key and key_before tell them. */
void options_hide_keys(Options *options);

/* What must hold for a start, beyond the syntax: -t does not ask. ERR_SYNTAX: text in out_error. */
MUST_CHECK Status options_check_start(const Options *options, Buf *out_error);

/* Part of options_check_start. */
MUST_CHECK Status options_check_operator(const Options *options, Buf *out_error);
MUST_CHECK Status options_check_callout(const Options *options, Buf *out_error);
MUST_CHECK Status options_check_websocket(const Options *options, Buf *out_error);
MUST_CHECK Status options_check_mqtt(const Options *options, Buf *out_error);
MUST_CHECK Status options_check_redis(const Options *options, Buf *out_error);
MUST_CHECK Status options_check_s3(const Options *options, Buf *out_error);
/* listener: "websocket". */
MUST_CHECK Status options_check_listener_login(const Options *options, const ListenerLogin *login,
                                               const char *listener, Buf *out_error);
/* Part of building, when all users and accounts are known. */
void options_resolve_callout(Options *options);

/* Whether a certificate gets an OCSP staple. must_staple: it says that it comes with one. */
bool options_want_staple(const OcspOptions *options, bool must_staple);

/* Part of building, and of options_check_start: default_js_domain. */
void options_map_domains(Options *options);
/* Adds the account's mappings to its default domain, unless it has JetStream here. */
void options_map_domain(const Options *options, AccountOptions *account);
/* Then the account's JetStream requests cross leafnode connections as they are. */
bool options_has_empty_domain(const Options *options, Slice account);
MUST_CHECK Status options_check_domains(const Options *options, Buf *out_error);

/* Part of building: what the command line says of TLS. ERR_NOT_FOUND, ERR_SYNTAX. */
MUST_CHECK Status options_apply_tls_flags(Options *options, Buf *errors);
void options_free_tls(Options *options);
/* All tls blocks, also those that are not set: for (i = 0; options_tls_at(options, i, &one); i++)
 */
typedef struct TlsSection {
    const TlsOptions *tls;
    const char *kind; /* of its connections, as logs and advisories say it: "Client" */
    bool accepts;
} TlsSection;
bool options_tls_at(const Options *options, size_t index, TlsSection *out);
/* For --help_tls. */
void options_write_tls_names(Buf *out);

/* Part of options_check_start. */
MUST_CHECK Status options_check_cluster(const Options *options, Buf *out_error);
MUST_CHECK Status options_check_gateway(const Options *options, Buf *out_error);
MUST_CHECK Status options_check_leafnodes(const Options *options, Buf *out_error);

/* What a reload changes. out_changed gets the names of what it can apply, one a line. What waits
 * for a restart is named in out_restart, "Port: old=1, new=2", and now gets back what runs. */
void options_compare(const Options *old, Options *now, Buf *out_restart, Buf *out_changed);
/* Adds the names of the blocks that differ as they stand in the files. Any thread. */
void options_compare_blocks(const Options *old, const Options *now, Buf *out_changed);
/* Neither accounts nor what JetStream and they may do differ. */
bool options_keep_jetstream(const Options *old, const Options *now);
/* What JetStream may do in one account does not differ. */
bool options_keep_account_jetstream(const AccountOptions *a, const AccountOptions *b);

/* No cluster, gateway or leafnodes are configured. */
bool options_is_standalone(const Options *options);

/* Index in accounts; SIZE_MAX when there is none. */
size_t options_find_account(const Options *options, Slice name);

DEFINE_CLEANUP(Options, options_free)
