/* RedisPort: what the connections of Redis clients share. Each connection is a client of
 * front/client with another dialect, and reaches a database by a RedisCall. */
#pragma once

#include "base/vec.h"
#include "catalog/meta/master_choice.h"
#include "front/redis/redis_rights.h"
#include "object/bucket/declared_bucket.h"

typedef struct RedisPort RedisPort;

/* These do not change. Their texts are borrowed until redis_port_free. */
typedef struct RedisFacts {
    RedisDatabases databases;
    Slice server_id;
    uint16_t port;
} RedisFacts;

/* Each worker owns a copy. */
typedef struct RedisSettings {
    Arena *arena;            /* It has the texts. */
    Slice service;           /* Sentinel's clients ask for this name. */
    RedisAddress own;        /* Without a host, a client is told the one that it has reached. */
    RedisAddress in_cluster; /* The other servers name this one. It has a host. */
    VEC(RedisAddress) peers; /* These are the Redis ports of the cluster's other servers. */
    VEC(DeclaredBucket) declared; /* These are the configuration's key-value buckets. */
    bool has_scripts;
    bool is_stopping;
} RedisSettings;

/* These run on the main worker. The port must be configured before its first connection. */
RedisPort *redis_port_new(Worker *main, const RedisFacts *facts);
/* make is called once for each worker, before this returns. */
void redis_port_configure(RedisPort *port, RedisSettings (*make)(void *cookie), void *cookie);
/* The result is for clients_accept_dialect. */
ClientDialect *redis_port_dialect(RedisPort *port);
/* Call it after clients_free. It is NULL-safe. */
void redis_port_free(RedisPort *port);

typedef struct RedisStats {
    uint64_t connections, commands, lost_calls, unknown_commands;
    uint64_t refusals[REDIS_COMMAND_COUNT]; /* of the command, or of one of its subcommands */
} RedisStats;

/* This runs on the worker here. */
void redis_port_add_stats(const RedisPort *port, const Worker *here, RedisStats *sum);
/* Unknown commands count too. */
uint64_t redis_stats_refused(const RedisStats *stats);
void redis_stats_write_metrics(const RedisStats *stats, Slice labels, Buf *out);
