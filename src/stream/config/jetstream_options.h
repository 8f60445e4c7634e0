/* JetStreamOptions: how JetStream was set up on this server, and what each account may have. Plain
 * data, filled once before jetstream_open. */
#pragma once

#include <stdint.h>

#include "journal/journal.h"
#include "stream/config/stream_config.h"

enum { JETSTREAM_TIERS = 5 };

/* What one account may have; -1 = no limit. */
typedef struct JetStreamAccountLimits {
    int64_t max_memory, max_file; /* bytes */
    int64_t max_streams, max_consumers, max_ack_pending;
    int64_t max_memory_stream_bytes, max_file_stream_bytes;
    bool max_bytes_required;
    bool is_deduplicated; /* as in JetStreamOptions */
    bool is_absent;       /* of a tier: the account does not have it */
    Slice read_replicas;  /* the default of its streams (read_replicas.h); may be empty */
    /* NULL, or in place of the limits above: those of streams with 1, 2 ... JETSTREAM_TIERS
     * replicas. */
    const struct JetStreamAccountLimits *tiers;
} JetStreamAccountLimits;

/* A limit of 0 means the default. */
typedef struct BatchLimits {
    int64_t max_inflight_per_stream, max_inflight_total; /* open ones, of each kind */
    int64_t max_msgs;                                    /* of an atomic one: 1000 */
    int64_t timeout_ns;                                  /* without a message: 10 s */
} BatchLimits;

/* How one worker reaches other servers. */
typedef struct JetStreamLinks {
    const struct RemoteOps *calls;
    const struct ReplicaWire *replicas;
    const struct ClusterClock *clock;
} JetStreamLinks;

/* What the configuration says about logins at the S3 port (catalog/keys/s3_ports.h). */
typedef struct S3PortFacts {
    bool exists;
    bool is_open; /* it serves requests without a key, which the s3 block has not asked for */
    uint64_t keys_digest; /* of the keys in the s3 block */
    Slice public_account; /* whose buckets may have a policy for "*"; empty: none */
} S3PortFacts;

typedef struct JetStreamOptions {
    bool is_enabled;
    JournalOptions journal;                      /* and of the log in it */
    int64_t max_memory, max_file;                /* bytes; -1 = no limit of its own */
    uint64_t max_in_flight, max_in_flight_bytes; /* publishes of a stream that wait for their sync;
                                                    0 = STREAM_IN_FLIGHT_MAX, _BYTES_MAX */
    bool is_stepped; /* simulation: no log thread; what was appended waits for log_commit_now */
    bool are_streams_replicated;  /* simulation: as if other servers had copies of them */
    bool is_deduplicated;         /* equal large payloads are stored once */
    bool has_strict_reservations; /* write/usage.h */
    uint64_t blob_bytes_min;      /* for tests; 0 = BLOB_PAYLOAD_MIN */
    int64_t upload_timeout_ns;    /* chunk_sweep.h; 0 = 12 hours */
    /* Heartbeats end after so long without a leader; 0 = never. */
    int64_t stale_watcher_timeout_ns;
    uint8_t min_replicas;           /* catalog/meta/min_replicas.h; 0 = not set */
    uint8_t max_cluster_level;      /* catalog/meta/cluster_level.h; 0 = any */
    uint64_t heal_after_ns;         /* catalog/plan/planner.h; 0 = never */
    uint64_t even_leaders_after_ns; /* catalog/plan/leader_balance.h; 0 = never */
    Slice domain;
    const JetStreamLinks *links; /* of each worker; NULL: this server stays alone */
    Slice cluster_name;
    const Slice *tags; /* of this server */
    size_t tag_count;
    Slice unique_tag; /* "az:": copies of a stream go to servers with different tags of that kind */
    int64_t max_ha_assets; /* streams with several replicas that a server gets; <= 0 = any number */
    bool has_long_acks;    /* acks and flow control name domain and account */
    bool has_long_replies; /* what copies ask is answered on subjects that name the origin */
    Slice server_name, server_id;
    Slice version; /* what clients are told, "2.15.1" */
    ConfigLimits limits;
    BatchLimits batch;
    bool is_redis_port_open; /* as RedisOptions.is_open */
    S3PortFacts s3_port;
    bool keys_without_quorum;         /* catalog/keys/key_cache.h */
    const struct KeyUsers *key_users; /* catalog/keys/key_users.h; NULL: there are no listeners */
    int64_t max_consumers_default;    /* for streams with max_consumers -1; -1 = none (ours) */
    bool *account_is_enabled;         /* by account index */
    /* By account index: its default_js_domain is empty. NULL = no account's is. */
    const bool *account_shares_api;
    const JetStreamAccountLimits *account_limits; /* by account index; NULL = no account has any */
    const struct LocalArchives *archives;         /* restore.h; NULL: clients restore */
} JetStreamOptions;

/* The account's limits, or those of an account without any. */
const JetStreamAccountLimits *jetstream_limits(const JetStreamOptions *options, size_t account);
/* 1 to JETSTREAM_TIERS, also for a config that is not checked yet. */
static inline unsigned jetstream_tier_of(int64_t replicas) {
    return replicas > 1 && replicas <= JETSTREAM_TIERS ? (unsigned)replicas : 1;
}
/* This picks those of an account's limits that hold for streams with so many replicas. */
static inline const JetStreamAccountLimits *jetstream_tier(const JetStreamAccountLimits *account,
                                                           int64_t replicas) {
    return account->tiers ? &account->tiers[jetstream_tier_of(replicas) - 1] : account;
}
/* The server's config limits narrowed by the account's, for that stream. */
ConfigLimits jetstream_config_limits(const JetStreamOptions *options, size_t account,
                                     const StreamConfig *config);
