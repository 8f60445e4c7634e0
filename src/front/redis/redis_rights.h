/* The databases of a login, and its rights on them. Rights are by whole bucket, because scripts
 * touch keys that they do not declare.
 *
 * All of this needs a client that has logged in. The answers hold until its rights change, which
 * DialectOps.recheck_next tells. That may also change the number and the buckets of its databases.
 */
#pragma once

#include "front/client/client.h"
#include "proto/redis/redis_command.h"

/* These are the buckets of `databases` in the configuration. */
typedef struct RedisDatabases {
    const Slice *at;
    size_t len;
} RedisDatabases;

/* A stored key with --redis has its own databases. Other logins have the configured ones. */
size_t redis_database_count(const Client *client, RedisDatabases configured);
/* It is empty if the login has no such database. It is borrowed for the turn, so copy it. */
Slice redis_database_bucket(const Client *client, RedisDatabases configured, size_t number);

typedef struct RedisRights {
    unsigned flags;  /* It has REDIS_READS, REDIS_WRITES and REDIS_FLUSHES. */
    bool may_create; /* Without it, a write to a missing bucket must get NOPERM. */
} RedisRights;

/* It looks at each rule of the login's permissions, so keep the result. */
RedisRights redis_rights_on(Client *client, Slice bucket);

/* command_flags are those of a RedisCommand, or of several. */
static inline bool redis_rights_allow(RedisRights rights, unsigned command_flags) {
    return !(command_flags & (REDIS_READS | REDIS_WRITES | REDIS_FLUSHES) & ~rights.flags);
}
