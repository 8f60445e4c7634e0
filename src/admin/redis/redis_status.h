/* RedisStatus: what a server says about itself, in INFO or else in HELLO. */
#pragma once

#include "admin/redis/batch.h"
#include "admin/redis/redis_link.h"

typedef enum RedisRole {
    ROLE_UNKNOWN,
    ROLE_PRIMARY,
    ROLE_REPLICA,
    ROLE_REPLICA_DISCONNECTED,
    ROLE_REPLICA_WITHOUT_INFO, /* its link may be up or down */
    ROLE_SENTINEL,
} RedisRole;

/* Without INFO, only role and is_cluster are set. */
typedef struct RedisStatus {
    RedisRole role;
    bool is_cluster;
    ReplicationId id, previous_id;
    uint64_t offset; /* in the replication stream */
    uint64_t used_memory, maxmemory, evicted_keys;
    char other_databases[128]; /* those with keys, as text */
} RedisStatus;

/* False: the link has failed. */
bool redis_status_read(RedisLink *link, RedisStatus *out_status);
