/* JetStream: one per worker; the root of streams, directory and API there. The catalog of all
 * assets lives on worker 0.
 *
 * A stream's home is all[group % count]. The directory (account, name -> group) is the same on
 * every worker: the catalog mails each change to all of them before anybody is answered. */
#pragma once

#include <stdint.h>

#include "base/map.h"
#include "base/wait.h"
#include "bus/bus.h"
#include "io/worker.h"
#include "journal/journal.h"
#include "stream/call/cluster_clock.h"
#include "stream/call/remote_request.h"
#include "stream/config/jetstream_options.h"

typedef struct JetStream JetStream;
typedef struct Stream Stream;
typedef struct Catalog Catalog;
typedef struct ApiCall ApiCall;

enum { JETSTREAM_SYSTEM_ACCOUNT = 1 }; /* its index in the bus */

/* Stats per account and server, for account info and jsz; kept by the homes, added up when asked.
 */
typedef struct JetStreamUsage {
    uint64_t memory, storage, reserved_memory, reserved_storage;
    uint64_t streams, consumers, messages, bytes;
    uint64_t blob_messages, blob_bytes; /* of these, those whose payload is a blob; of payloads */
    uint64_t api_total, api_errors;
    uint64_t groups, streams_led, consumers_led; /* in sums only; groups: replicated ones */
} JetStreamUsage;

/* What the catalog last told the workers about a stream's replicas. */
typedef struct StreamReplication {
    uint32_t replicas;     /* in its config */
    uint32_t rescue_epoch; /* of its Assignment */
    uint32_t
        read_server; /* the server of this cluster with a read replica, maybe this one; 0: none */
    int64_t failover_ns; /* of its Assignment */
} StreamReplication;

typedef struct StreamRef { /* directory entry; owned by the directory of its worker */
    Account *account;
    uint32_t group;
    Worker *home;   /* where its requests go */
    Stream *stream; /* on the worker that has it, which for a follower need not be home */
    const RemoteServer
        *remote;          /* it is led there, and home is the account's; NULL: on this server */
    uint64_t leader_term; /* as the leader has reported it; 0: none has */
    bool is_unled;        /* a stream with several replicas, and nobody is known to lead it */
    bool hosts_consumers; /* the replica on this server may (consumer/hosting.h) */
    uint64_t stale_listing_ns; /* mono; 0, or when it last created one without a leader */
    Map64 *remote_pulls;       /* remote_pulls.h; NULL: none */
    List lead_waits; /* they end when the stream has a new leader, or its only server is back */
    StreamReplication replication;
    bool has_warned_of_mix; /* extension/txn_cluster.c */
    uint16_t name_len;
    char key[]; /* account index (u32) and name: the directory's key */
} StreamRef;

/* Whether this server may act for its streams (catalog/meta/membership.h). */
typedef enum Membership {
    MEMBERSHIP_CONFIRMED,
    MEMBERSHIP_UNCONFIRMED, /* it has started, and its cluster may have failed over meanwhile */
    MEMBERSHIP_REJOINING,   /* a super-cluster went on without it, so its catalog is outdated */
    MEMBERSHIP_REMOVED,
} Membership;

/* How far a start has come with the confirmation of its catalog (catalog/meta/start_wait.h). */
typedef enum StartPhase {
    START_OVER,
    START_WAITING,  /* unreplicated streams do not serve, and requests wait */
    START_NO_CLOCK, /* the same; the catalog is confirmed, but no other server's clock is heard */
    START_DAMAGED,  /* they do not serve until the catalog is repaired, and requests fail */
    START_UNCONFIRMED, /* the streams have waited in vain, and serve; no meta leader has come */
} StartPhase;

struct JetStream {
    Worker *home;
    const JetStreamOptions *options;
    Journal *journal;
    JournalStore *store;
    Map directory;             /* key -> StreamRef */
    Map64 streams;             /* group -> Stream, those at home here */
    Map64 rosters;             /* the same group -> Roster (write/roster.h) */
    Map64 overdue_holds;       /* the same group -> Stream, those that are held for seconds */
    Map64 discarded;           /* lifecycle/stream_discard.c */
    int64_t restored_ns;       /* wall: when this member started from a backup; 0: it did not */
    int64_t jump_ns;           /* of the store's file JUMP; 0: it has none */
    Catalog *catalog;          /* on worker 0 */
    AtomicCount leads_catalog; /* of worker 0, for all to read: this server is the meta leader */
    AtomicCount meta_leader;   /* likewise: the number of that server; 0: none */
    AtomicCount shared_id;     /* likewise: of the meta group, from SHARED_NAME_LEVEL on; else 0 */
    AtomicCount has_new_archive; /* of worker 0, for all to set (health/archive_watch.h) */
    Membership membership;
    StartPhase start_phase;
    bool is_starting; /* no meta leader has confirmed its catalog; for seconds at most */
    bool
        awaits_clock; /* until another server's is heard, the time of unreplicated streams stands */
    List catalog_waits;               /* they end with is_starting */
    struct RemoteReads *remote_reads; /* remote_reads.h; NULL: none */
    Map64 owed_commits;               /* catalog/route/commit_relay.c; owns its values */
    Map64 passed_commits;             /* likewise, by group */
    struct ObjectCalls *objects;      /* object/; NULL: the server starts or stops */
    struct KeyCache *keys;            /* catalog/keys/key_cache.h */
    struct Api *api;                  /* ports and counters of this worker */
    JetStreamUsage *usage;            /* [account], of the streams at home here */
    size_t account_count;
    struct {
        uint64_t bytes, until_ns;
    } large_answers;               /* of the last moments: message/large_gets.h */
    uint64_t former_failed_writes; /* of streams that have left this worker */
    uint64_t losses;         /* findings of damage in this run that no other replica can repair */
    bool lacks_room[2];      /* by Storage: catalog/meta/unfit.h */
    struct UsageTable *held; /* usage.h: the bytes among it, as other workers may read them */
    struct BatchCounts *batch_counts;    /* batch_counts.h; one for all workers */
    struct PrefixFilter *subjects;       /* of all streams; one for all workers */
    struct DamageWatch *damage;          /* damage.h; on worker 0 */
    struct BlobTable *blobs;             /* one for all workers */
    const struct LeaseOps *leases;       /* write/lease_ops.h */
    void (*sweep_uploads)(Stream *);     /* object/upload/upload_sweep.h */
    void (*unmark_bucket)(Stream *);     /* object/bucket/stream_request.h */
    bool (*is_mirrored)(const Stream *); /* catalog/alternates.h */
    void (*watch_lifecycle)(Stream *);   /* object/version/expiry_pass.h */
    /* object/version/client_writes.h */
    bool (*commit_description)(Stream *, const Message *);
    struct FrameCache *frames;   /* frame_read.h; NULL until the first was read */
    const RemoteOps *remote_ops; /* NULL: there are no other servers */
    const ClusterClock *clock;   /* NULL likewise */
    Map64 servers;               /* number -> RemoteServer: other members of the cluster */
    Map64 server_clusters;       /* number -> C string: their clusters, in a super-cluster only */
    Account *system;             /* the system account on this worker */
    Map mirrors;                 /* catalog/alternates.c */
    Map64 step_downs;            /* catalog/meta/step_down.c: those under way */
    size_t ending_sets;          /* of consumers, which tell their clients of their end in steps */
    size_t unsent_bytes;         /* consumer/unsent.c: of the deliveries that wait */
    bool is_stopping;            /* the server does, so no further delivery waits for its commit */
    /* NULL or: takes a call to the next leader, as this server lost the lead before it wrote it. */
    void (*retry_unwritten)(ApiCall *call);
    /* In a cluster, what consumers need of their stream's group. */
    void (*write_consumer_cluster)(Buf *out, const Stream *stream, size_t replicas);
    void (*on_consumer_led)(Stream *stream, Slice consumer);
    /* Takes call: the server that is to go on with it cannot be reached. */
    void (*on_stranded)(ApiCall *call);
    /* NULL or: a replicated stream leads now and has started, or has stopped. */
    void (*on_lead)(Stream *stream, bool leads);
    /* NULL or: a stream has come into the directory of this worker, or gone from it. */
    void (*on_ref)(JetStream *js, const StreamRef *ref, bool is_there);
    /* NULL or: pings the hubs of this worker's leafnode connections, of all accounts. */
    void (*ping_hubs)(JetStream *js);
    /* NULL or: the indexes of the accounts that are cut off from a hub (catalog/meta/unfit.h). */
    const Map64 *cut_off;
    uint64_t hubs_pinged_ns;
};

static inline Slice stream_ref_name(const StreamRef *ref) {
    return slice_from(ref->key + sizeof(uint32_t), ref->name_len);
}

/* NULL when unknown. O(1). */
StreamRef *jetstream_find(JetStream *js, const Account *account, Slice name);

/* Assignment.failover_ns of that stream; 0 also when it is unknown. */
static inline int64_t jetstream_failover_ns(JetStream *js, const Account *account, Slice name) {
    const StreamRef *ref = jetstream_find(js, account, name);
    return ref ? ref->replication.failover_ns : 0;
}

/* NULL: this server lacks that account, or it has no JetStream here. */
Account *jetstream_enabled_account(const JetStream *js, Slice name);

static inline bool jetstream_is_clustered(const JetStream *js) {
    return js->servers.len > 0;
}

/* The catalog has, or has had, members in several clusters. */
static inline bool jetstream_is_super_cluster(const JetStream *js) {
    return js->server_clusters.len > 0;
}

/* The cluster of the member with that number; for 0 or an unknown one, this server's. */
static inline Slice jetstream_cluster_of(const JetStream *js, uint32_t server) {
    const char *name = map64_get(&js->server_clusters, server);
    return name ? slice_of_text(name) : js->options->cluster_name;
}

/* That member is in another cluster than this server. */
static inline bool jetstream_is_far(const JetStream *js, uint32_t server) {
    return jetstream_is_super_cluster(js) &&
           !slice_equal(jetstream_cluster_of(js, server), js->options->cluster_name);
}

static inline bool jetstream_has_gateway(const JetStream *js) {
    return js->remote_ops && js->remote_ops->other_clusters;
}

/* How many other clusters may have JetStream, as far as the gateway knows. */
static inline size_t jetstream_other_cluster_count(const JetStream *js) {
    size_t count = 0;
    if (jetstream_has_gateway(js))
        (void)js->remote_ops->other_clusters(js->remote_ops->cookie, &count);
    return count;
}

/* Its configuration names other servers, and it is no member of their cluster so far. */
static inline bool jetstream_is_yet_to_join(const JetStream *js) {
    return !jetstream_is_clustered(js) && js->remote_ops &&
           (js->remote_ops->named(js->remote_ops->cookie) > 1 ||
            jetstream_other_cluster_count(js) > 0);
}

/* The cluster may have streams that this server has not heard of, and it will know soon. */
static inline bool jetstream_awaits_catalog(const JetStream *js) {
    return js->is_starting && (jetstream_is_clustered(js) || jetstream_is_yet_to_join(js));
}

/* Unix time, for all that streams and consumers store or decide by it. */
static inline int64_t jetstream_now_ns(const JetStream *js) {
    return js->clock ? cluster_clock_now_ns(js->clock, js->home->now_ns) : clock_wall_ns();
}

/* The highest min_replicas of the members in that cluster; 0: none has the option. */
uint8_t jetstream_min_replicas(const JetStream *js, Slice cluster);

/* All other servers have that level, or a higher one. */
bool jetstream_has_level(const JetStream *js, unsigned level);

/* Has all workers ping their hubs, unless they have done so after since_ns (clock_mono_ns). */
void jetstream_ping_hubs(JetStream *js, uint64_t since_ns);

/* The other server of that number; NULL when there is none. */
static inline const RemoteServer *jetstream_server(const JetStream *js, uint32_t number) {
    return js ? map64_get(&js->servers, number) : NULL;
}

/* Directory changes, on each worker (mailed by the catalog; called directly in set-up). */
void jetstream_add_ref(JetStream *js, Account *account, Slice name, uint32_t group,
                       const RemoteServer *remote);
/* Another server leads it now (NULL: this one, or nobody). */
void jetstream_lead_ref(JetStream *js, StreamRef *ref, const RemoteServer *remote, bool is_led);
void jetstream_remove_ref(JetStream *js, Account *account, Slice name);

static inline Worker *jetstream_home_of(const Worker *any, uint32_t group) {
    return any->all[group % any->count];
}
