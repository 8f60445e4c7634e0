/* Server, the inside: what starting, reloading and stopping share. All of it on the main thread. */
#pragma once

#include "cluster/cluster.h"
#include "cluster/jetstream_links.h"
#include "cluster/peer_port.h"
#include "front/client/clients.h"
#include "front/http/http_server.h"
#include "front/mqtt/mqtt_listener.h"
#include "front/redis/redis_port.h"
#include "front/s3/s3_port.h"
#include "front/websocket/websocket_listener.h"
#include "io/listener.h"
#include "io/offload.h"
#include "io/signals.h"
#include "io/thread.h"
#include "journal/progress.h"
#include "leafnode/leafnodes.h"
#include "monitor/gather.h"
#include "monitor/monitor.h"
#include "proto/nkey.h"
#include "server/certificates.h"
#include "server/hand_over.h"
#include "server/ocsp/staples.h"
#include "server/resolver/account_directory.h"
#include "server/resolver/claims_service.h"
#include "server/server.h"
#include "server/system/events.h"
#include "server/system/heartbeat.h"
#include "server/system/services.h"
#include "server/system/varz.h"
#include "server/wiring.h"
#include "takeover/cluster_takeover.h"
#include "takeover/takeover_dir.h"

typedef VEC(Page *) PageList;
typedef struct Reload Reload;
typedef struct Server Server;
struct Server {
    const CommandLine *line;
    Options *options;   /* the newest */
    Arena *arena;       /* lives as long as the server */
    Arena *reload;      /* what client_options borrows; replaced by a reload */
    Arena *of_urls;     /* NULL, or facts.urls */
    Arena *of_accounts; /* NULL, or what the options of JetStream and leafnodes say of accounts */
    ServerFacts facts;
    ServerKeys keys;

    Worker **all;
    Worker *main;
    Offload *offload;
    Offload *readers;  /* of single records and index blocks */
    Offload *lookups;  /* of host names: a silent DNS server holds a thread for tens of seconds */
    Offload *reloader; /* reads the configuration anew */
    HashChecks *hash_checks;
    Signals *signals;
    Listener *listener;
    WebSocketListener *websocket; /* NULL: none */
    MqttListener *mqtt;           /* NULL: none */
    Listener *mqtt_listener;      /* NULL: none */
    RedisPort *redis;             /* NULL: none */
    Listener *redis_listener;     /* NULL: none */
    S3Port *s3;                   /* NULL: none */
    Listener *leaf_listener;      /* NULL: none */
    LeafFacts leaf_facts;
    Listener *cluster_listener, *gateway_listener; /* NULL: none */
    ClusterFacts cluster_facts;
    PeerFacts peer_facts;
    PeerPorts **peer_ports; /* of each worker; NULL: no cluster */
    JetStreamLinkSet *jetstream_links;
    Task members_changed; /* clients are to be told */
    bool workers_run;
    Task last_turn;
    Gather goodbye; /* of the workers, before their clients are closed */
    CheckpointAsk last_checkpoint;
    Timer last_checkpoint_limit;

    ClientOptions client_options;
    JetStreamOptions jetstream_options;
    JournalStore *store;
    char *store_dir;               /* owned */
    const char *nats_dir;          /* where nats-server would have its store */
    struct ServerBackup *backup;   /* NULL until monitoring is opened */
    struct ServerBuckets *buckets; /* NULL until one is declared */
    TakeoverFindings takeover_findings;
    ClusterTakeover *takeover; /* NULL without a cluster */
    JournalProgress recovery;
    Timer start_memory_timer;
    Thread *recovering; /* NULL: nothing to recover, or joined */
    Mail recovered;     /* to the main worker */
    Status store_status;
    AtomicCount is_store_unwanted; /* the server stops before the store is open */
    uint64_t store_began_ns;
    Timer renewal_check;     /* of watch_certificates */
    uint64_t tls_files_sum;  /* at its last run */
    Timer limit_check;       /* of the default max_file_store */
    uint64_t limit_capacity; /* the log's files and the free space, when that was derived */
    bool is_store_temporary, is_ready;
    bool is_late_store; /* a reload switched JetStream on: its store is being opened */

    Reload *reloading;     /* NULL, or the one whose files are being read */
    bool wants_reload;     /* another one is to follow */
    PageList reload_pages; /* the requests for that one */
    bool reload_failed;    /* the last reload of the file was refused */
    Buf awaits_restart;    /* what the last reload could not apply, as options_compare names it */

    Pages *pages;
    HttpServer *http;
    MonitorFacts monitor;
    VarzFacts varz;
    MetricsFacts metrics;
    Services *services;
    AccountDirectoryFacts directory_facts;
    unsigned account_mails;      /* of server_send_accounts, that have not come back */
    AccountDirectory *directory; /* of accounts that operators vouch for */
    ClaimsService *claims;       /* NULL: there are no operators */
    Events *events;
    Heartbeat *heartbeat;
    Certificates certificates;
    Staples *staples;
    OcspPeers *ocsp_peers;

    char *pid_file, *ports_file; /* owned; as written */
    HandOver hand_over;
    Timer lame_duck_delay; /* until it ends, only monitor.is_lame_duck is set */
    bool is_lame_duck, is_stopping, is_in_haste, is_quitting;
    StoreFate store_fate; /* server_rejoin */
    int exit_code;
};

#define FATAL(event, ...) LOG_AT(LOG_FATAL, event, __VA_ARGS__)
/* server_memory.c: from the beginning of the recovery, and at its end. */
void server_watch_start_memory(Server *server);
void server_end_start_memory(Server *server);

/* The text of errno, as Go words it: "address already in use". */
const char *server_os_error(char reason[128]);

/* SIGHUP. Another thread reads the configuration, once the server is ready and an earlier reload is
 * done. A wrong one is refused and changes nothing. Of a right one all is applied but the options
 * that need a restart. The log tells of both. */
void server_reload(Server *server);
/* The server has become ready: begins a reload that was asked for meanwhile. */
void server_resume_reload(Server *server);
/* Options have changed: INFO and limits. */
void server_tell_clients(Server *server);
/* server_rearrange.c: accounts, and what JetStream and they may do, as now says. ERR_IO: the server
 * ends. */
MUST_CHECK Status server_rearrange(Server *server, const Options *now);
void server_change_storage_limit(Server *server, int64_t max_file);
/* Leafnodes hear the name that the cluster has now. */
void server_rename_for_leafnodes(Server *server);
/* Opens the store when the options want JetStream and there is none yet; on the main thread,
 * server_on_late_store goes on. */
void server_open_jetstream(Server *server);
void server_on_late_store(Server *server);
/* While the workers do not run: new limits, accounts that were added. */
void server_refresh_jetstream(Server *server, const Options *now);
void server_derive_storage_limit(Server *server);

/* At the start and after each reload: starts or ends what watch_certificates asks for. */
void server_watch_renewals(Server *server);
void server_refresh_leafnodes(Server *server, const Options *now);
/* What workers know of accounts besides their limits: mappings, imports, traces. */
void server_send_accounts(Server *server);
/* server_accounts.c: before the accounts are made; has logged why it fails. */
MUST_CHECK Status server_find_accounts(Server *server);
/* After the clients and the services were made. */
void server_serve_accounts(Server *server);
void server_find_leaf_account(void *cookie, Slice account, uint64_t id);
/* PeerFacts.want_account; cookie is the server. */
void server_want_account(void *cookie, Worker *here, Slice account);

/* server_shutdown.c; cookie: the server. */
void server_on_signal(void *cookie, int number);
/* Shuts down in order, as for SIGTERM. */
void server_shut_down(Server *server);
/* Ends the main worker's loop in the next turn; server_give_up does so with exit code 1. */
void server_quit(Server *server);
void server_give_up(Server *server);

/* server_rejoin.c. Shuts down in order to start again with an empty store, unless the server is
 * stopping anyway. */
void server_rejoin(Server *server, StoreFate why);
/* Its last step, when the store is closed. Sets the exit code. */
void server_set_store_aside(Server *server);

/* server_findings.c: an OwnCheckSource; cookie is the server. */
void server_check_self(void *cookie, OwnCheck *check);

/* server_monitoring.c; has logged why it fails. */
MUST_CHECK Status server_open_monitoring(Server *server);
/* server_reload, asked for by the system account; cookie: the server. The page fails if anything is
 * refused or needs a restart. */
void server_reload_page(Page *page, void *cookie);

/* Opens JetStream's store on a thread of its own; then, or at once when there is none to open,
 * server_on_store(server) is called on the main thread, store_status says how it went. */
MUST_CHECK Status server_begin_store(Server *server);
void server_on_store(Server *server);
/* Sets store_dir from the configured directory. */
MUST_CHECK Status server_find_store(Server *server, const char *dir);
/* On the store's thread, after the store was opened. */
void server_start_takeover(Server *server);
/* On that thread, before the store is opened: streams of nats-server that lie in its directory
 * become ours. Not OK: it has logged why. */
MUST_CHECK Status server_take_over(Server *server);
/* Waits for the thread. */
void server_end_store(Server *server);

/* server_backup.c */
void server_open_backup(Server *server);
/* Once the store is open, and after each reload. */
void server_configure_backup(Server *server);
/* Before the store is opened, which would recycle what was held. Blocks. */
void server_hold_unsent_log(const Server *server, LogOptions *log);
/* MonitorFacts.write_backup; cookie is the server. */
void server_write_backup(void *cookie, Buf *out);
/* Asks a backup that runs to end. server_end_backup waits for it, when no mail is under way. */
void server_stop_backup(Server *server);
void server_end_backup(Server *server);

/* server_buckets.c. After a start, unlike a reload, /healthz waits for the declared buckets. */
void server_start_buckets(Server *server);
void server_configure_buckets(Server *server);
/* When the workers have ended; and then, when no mail is under way. */
void server_stop_buckets(Server *server);
void server_end_buckets(Server *server);

/* server_tls.c: the listeners of the main worker take the certificates of options. Monitoring
 * reads the files again; when that fails, no listener has changed. */
MUST_CHECK Status server_renew_certificates(Server *server, const Options *options, Buf *out_error);
/* Before a connection uses the TLS contexts of options. */
void server_check_peers(Server *server, const Options *options);

/* server_protocols.c: each of these goes through the table of protocols. */
typedef enum CloseStage { CLOSE_AT_LAME_DUCK, CLOSE_AT_SHUTDOWN } CloseStage;
/* What a reload has changed, where the new options alone do not show it. */
typedef struct Reloaded {
    bool has_new_route_permissions;
} Reloaded;
/* Before the Clients are made, whose INFO names the ports. */
MUST_CHECK Status server_listen(Server *server);
/* After that: the protocols between servers. */
MUST_CHECK Status server_open_links(Server *server);
/* Names the changes that need a restart, and takes them back in now. */
void server_compare_protocols(const Server *server, Options *now, Buf *out_restart);
/* Once the new options are the server's. */
void server_reload_protocols(Server *server, const Reloaded *reloaded);
/* Those of this stage and of earlier ones, as far as they are open. */
void server_close_listeners(Server *server, CloseStage stage);

/* server_console.c: for the monitoring port. */
HttpConsole server_console(Server *server);

/* Listens for WebSockets where the options say so, before any client is accepted. */
MUST_CHECK Status server_open_websocket(Server *server);

/* This listens for MQTT in the same way. */
MUST_CHECK Status server_open_mqtt(Server *server);
/* Takes fd, and codec: that of a WebSocket, or NULL. */
void server_accept_mqtt(Server *server, int fd, ConnCodec *codec);
/* By a reload, once the options are the server's. */
void server_configure_mqtt(Server *server, const Reloaded *reloaded);
void server_close_mqtt_listener(Server *server);

/* These three do the same for Redis clients. */
MUST_CHECK Status server_open_redis(Server *server);
void server_configure_redis(Server *server, const Reloaded *reloaded);
void server_close_redis_listener(Server *server);
/* This tells the Redis port its settings, and the addresses of the cluster's other Redis ports. */
void server_tell_redis(Server *server);

/* These three do for S3 what those above do for MQTT. */
MUST_CHECK Status server_open_s3(Server *server);
void server_configure_s3(Server *server, const Reloaded *reloaded);
void server_close_s3_listener(Server *server);

/* Listens for leafnodes and makes them known to every worker, where the options say so; after the
 * clients were made. */
MUST_CHECK Status server_open_leafnodes(Server *server);
/* By a reload: what needs a restart is named and taken back; then the rest. */
void server_compare_leafnodes(const Server *server, Options *now, Buf *out_restart);
MUST_CHECK Status server_configure_leafnodes(Server *server, const Options *options, Buf *error);
/* The limits of accounts, or what other servers leave of them, may have changed. */
void server_limit_leafnodes(Server *server, size_t account);
void server_limit_all_leafnodes(Server *server);
/* Stops accepting leafnodes; those that are connected stay. */
void server_close_leafnode_listener(Server *server);

/* Listens for routes and gateways, where the options say so; after the clients were made.
 * Members are dialled by server_start_cluster, when the workers run. */
MUST_CHECK Status server_open_cluster(Server *server);
void server_start_cluster(Server *server);
/* By a reload: what needs a restart is named and taken back; then the rest, once the options are
 * the server's. */
void server_compare_cluster(const Server *server, Options *now, Buf *out_restart);
void server_configure_cluster(Server *server, const Reloaded *reloaded);
/* The buses have more accounts. While the workers do not run. */
void server_add_cluster_accounts(const Server *server);
/* Lame duck: clients, here and at the other servers, no longer hear of this one. */
void server_leave_cluster(Server *server);
/* Where clients reach this server; in arena. */
void server_own_urls(const Server *server, Arena *arena, UrlLists *out);
/* This gathers the addresses of all servers of the cluster into facts.urls. It returns true when
 * they have changed. */
bool server_gather_urls(Server *server);
/* Warns if clients are told an address that the certificate does not cover. */
void server_check_advertised(const Server *server);
/* Stops accepting other servers. */
void server_close_cluster_listener(Server *server);

/* Writes pid and ports files as the options say, removes those that are no longer wanted. */
void server_write_files(Server *server);
void server_remove_files(Server *server);

/* The lines that begin a log. */
void server_log_start(const Server *server);
void server_log_jetstream(const Server *server);
/* Warns of each kind of link whose other end is not verified. */
void server_log_insecure(const Options *options);
void server_log_ignored(const Options *options);
void server_log_tls(const Server *server);
