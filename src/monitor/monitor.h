/* Monitor: the pages of the bus and of JetStream, and what all pages begin with. */
#pragma once

#include "jetstream/start/jetstream.h"
#include "monitor/page.h"

typedef struct RedisUse {
    bool has_port;
    uint64_t connections, commands, refused_commands;
} RedisUse;

typedef struct MonitorFacts { /* a reload changes jetstream and config_load_ns, on the main worker
                               */
    Slice server_id, server_name;
    Slice system_account;
    const JetStreamOptions *jetstream; /* NULL when off */
    uint64_t sync_interval_ns;
    bool is_lame_duck;                /* for the main worker */
    bool awaits_buckets;              /* declared ones; likewise */
    Slice bucket_warning;             /* likewise */
    int64_t config_load_ns;           /* wall; for the main worker */
    struct JournalProgress *recovery; /* of the start */
    /* What /healthz?details warns of besides; on the main worker. NULL: nothing. */
    void (*write_warning)(void *cookie, Buf *out);
    /* The status of backups as a JSON object, and as a warning if any is due. The same. */
    void (*write_backup)(void *cookie, Buf *out);
    void (*write_backup_warning)(void *cookie, Buf *out);
    /* Whether the JWT of that account has expired; on the main worker. May be NULL. */
    bool (*is_expired)(void *cookie, Slice account);
    /* The resolver has yet to get the JWTs of its peers; on the main worker. May be NULL. */
    bool (*lacks_accounts)(void *cookie);
    /* The name that its JWT gives that account, or account; on the main worker. May be NULL. */
    Slice (*name_tag)(void *cookie, Slice account);
    /* It runs on the worker here, and adds that worker's part. It may be NULL. */
    void (*add_redis_use)(void *cookie, const Worker *here, RedisUse *sum);
    void *cookie;
} MonitorFacts;

/* Registers /subsz, /subscriptionsz, /jsz, /healthz, /routez, /gatewayz, /raftz, /ipqueuesz,
 * /leafz, /clusterz, /diskz, /scrubz, /streamz. facts must live on. */
void monitor_add_pages(Pages *pages, const MonitorFacts *facts);
/* What is for the system account only: /scrub, which starts a pass of the scrubber. */
void monitor_add_actions(Pages *pages, const MonitorFacts *facts);

/* The store is still being opened: the workers do not run, and what is theirs is the recovery's. */
bool monitor_is_recovering(const MonitorFacts *facts);

/* "server_id":"...","now":"...", with a comma in front unless the object begins. */
void monitor_write_head(Buf *out, const MonitorFacts *facts);

/* The member "backup", if JetStream is on. On the main worker. */
void monitor_write_backup(Buf *out, const MonitorFacts *facts);

/* The jetstream parts that pages share: "config":{...} and "limits":{...}. */
void monitor_write_js_config(Buf *out, const MonitorFacts *facts, bool has_dir);
void monitor_write_js_limits(Buf *out, const MonitorFacts *facts);

/* Adds up the usage of the streams at home on here, of all accounts. On here. */
void monitor_add_usage(Worker *here, JetStreamUsage *sum);
