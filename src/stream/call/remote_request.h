/* RemoteRequest: a client's request that this server forwards to the leader of the stream or of the
 * catalog. The leader's answer goes to the client as any message does. */
#pragma once

#include "bus/bus.h"
#include "io/atomic_count.h"
#include "io/clock.h"
#include "stream/config/assignment.h"

struct JetStream;
struct JetStreamOptions;

/* What the release of a server understands. For levels 1 and 2 see CATALOG_LEVEL. */
enum {
    RULE_FLAGS_LEVEL = 3,      /* streams apply RECORD_ROLLS_UP and RECORD_DROPS_CONSUMED */
    KEEPS_TIMES_LEVEL = 4,     /* and RECORD_KEEPS_TIMES */
    KEEPS_POSITIONS_LEVEL = 5, /* and SOURCE_KEEPS_POSITIONS */
    RESET_CONSUMES_LEVEL = 6,  /* and the count of DELTA_RESET */
    OPERATIONS_LEVEL = 7,      /* tombstones, republish positions and positions of sources */
    REGIONS_LEVEL = 8,         /* local consumers, transactions, shared payloads and gateways */
    OBJECTS_LEVEL = 9,         /* the calls of object, and RECORD_TXN_PRIVATE */
    RECOVERY_LEVEL = 10,       /* S3 writes outlast a leader */
    SHARED_NAME_LEVEL = 10,    /* the clusters of a super-cluster tell a hub one name */
    PLACEHOLDER_LEVEL = 10,    /* a takeover leaves the streams of missing servers offline */
    INDEX_STACK_LEVEL = 10,    /* a stream may have several index files */
    MIRROR_LEASES_LEVEL = 10,  /* streams apply SOURCE_LEASED */
    READ_REPLICAS_LEVEL = 10,  /* assignments have MARK_READ */
    /* policies, lifecycle rules, versions, and the encryption header of objects */
    BUCKET_SETTINGS_LEVEL = 10,
    FAILOVER_LEVEL = 10, /* SERVER_LOSE, and the promotion of read replicas */
    INTEGRITY_LEVEL = 11,
    LIMITS_LEVEL = 12,
    CAPACITY_LEVEL = 13,
    REDIS_LEVEL = 13, /* the calls of redis, and RECORD_ROUND */
    SECOND_REDIS_LEVEL = 14,
    OWN_LEVEL = SECOND_REDIS_LEVEL,
    /* From this one on, the catalog commits a level before its use (meta/cluster_level.h). */
    COMMITTED_LEVEL_MIN = REGIONS_LEVEL,
};

/* Another member of the cluster. The catalog owns it until it is freed itself, so any worker may
 * hold a pointer. */
typedef struct RemoteServer {
    uint32_t number; /* of the member; never given twice */
    /* Set by the catalog's worker. Monotonic time of its last report, 0: none yet; whether the
     * link has gone down since. */
    AtomicCount reported_ns, is_lost;
    AtomicCount unfit_until_ns; /* until then it asks for no lead */
    AtomicCount level;          /* that it offers; OWN_LEVEL when it has left the cluster */
    AtomicCount required_level; /* of all members, as the catalog has committed it; 0: none */
    AtomicCount is_refused;     /* its last report has offered less */
    AtomicCount has_left;       /* it is removed or replaced, or about to be removed */
    AtomicCount is_failed_over; /* it was removed with its cluster, and has not joined again */
    AtomicCount min_replicas;   /* the option, as of its last report */
    AtomicCount encryption;     /* of its store (catalog/keys/s3_ports.h) */
    uint16_t name_len;
    char name[];
} RemoteServer;

/* Servers report each second. */
#define SERVER_SILENCE_NS ((uint64_t)5 * NS_PER_S)

static inline bool remote_server_is_online(const RemoteServer *server, uint64_t now_ns) {
    uint64_t reported_ns = atomic_count_get(&server->reported_ns);
    return reported_ns && !atomic_count_get(&server->is_lost) &&
           now_ns < reported_ns + SERVER_SILENCE_NS;
}

/* It has stopped reporting. Its link may stay up for much longer, and swallow requests. */
static inline bool remote_server_is_silent(const RemoteServer *server, uint64_t now_ns) {
    uint64_t reported_ns = atomic_count_get(&server->reported_ns);
    return reported_ns && now_ns >= reported_ns + SERVER_SILENCE_NS;
}

/* It has missed a report. Followers elect after as long a silence. */
static inline bool remote_server_is_overdue(const RemoteServer *server, uint64_t now_ns) {
    return !remote_server_is_online(server, now_ns) ||
           now_ns >= atomic_count_get(&server->reported_ns) + NS_PER_S;
}

static inline Slice remote_server_name(const RemoteServer *server) {
    return slice_from(server->name, server->name_len);
}

/* The level of this release, unless max_cluster_level is lower. */
uint8_t jetstream_allowed_level(const struct JetStreamOptions *options);
/* Appends why the cluster lacks that level, with the names of the servers that hold it back. */
void jetstream_write_missing_level(const struct JetStream *js, unsigned level, Buf *out);

/* How tools know a server: eight characters of its name's SHA-256, and a zero. */
enum { SERVER_ID_LEN = 8 };
void server_peer_id(Slice name, char out[SERVER_ID_LEN + 1]);
/* peer is that name, or its id. */
bool remote_server_is_called(Slice name, Slice peer);

typedef struct RemoteRequest {
    Slice subject, reply, headers, payload;
    Slice client, presence; /* of whoever asks, as in ApiCall */
    Slice author;           /* likewise; empty: not known */
    uint64_t catalog_index; /* what the catalog has to have applied before it is looked at */
    uint8_t stage;          /* ApiStage */
    uint8_t hops;           /* servers that have passed it on */
    Slice sender;    /* the name of the last of these; the link that receives the request sets it */
    uint32_t origin; /* the number of the first; 0: the sender. Only sent in a super-cluster */
    Shared *owner;   /* NULL, or a request that was received lies in it */
} RemoteRequest;

/* More of a request's payload. With an owner it is sent without a copy. */
typedef struct RemotePiece {
    Slice bytes;
    Shared *owner;
} RemotePiece;

typedef enum RemoteOffer { OFFER_SENT, OFFER_CONGESTED, OFFER_NO_LINK } RemoteOffer;

/* An update takes four hops: to the meta leader, to the stream's leader for a check, back, and
 * there again for the answer. The rest allows for leaders that change meanwhile. */
enum { REMOTE_HOPS_MAX = 8 };

/* Unless the store is in use, the server is to set it aside and join with an empty one. */
typedef enum StoreFate { STORE_IN_USE, STORE_REMOVED, STORE_YIELDED } StoreFate;

typedef struct JetStreamIdentity {
    /* The id is that of the meta group, or of a single server. Servers with different ids exchange
     * no messages. With 0, the server stores nothing until it has joined. */
    uint64_t id;
    bool is_new; /* the store has never had a stream or a cluster */
    StoreFate store_fate;
} JetStreamIdentity;

/* How JetStream reaches other servers; cluster/ sets it. */
typedef struct RemoteOps RemoteOps;
struct RemoteOps {
    void *cookie;
    /* On the account's home. Copies the request. False: there is no link to that server now. */
    bool (*send)(void *cookie, Account *account, const RemoteServer *server,
                 const RemoteRequest *request);
    /* Sends a message to the catalog of a server (catalog_cluster.c); with an empty name, to all.
     * Copies body. The message may be lost. */
    void (*tell)(void *cookie, Slice server, uint8_t kind, Slice body);
    /* Servers of its own cluster that the configuration names, with this one. At least two while a
     * new store must expect others. */
    uint32_t (*named)(void *cookie);
    /* In set-up too. The links learn of it with the next tell. */
    void (*announce)(void *cookie, JetStreamIdentity identity);
    /* NULL: this server has no gateway. The names of the other clusters that may have JetStream,
     * borrowed for the turn. */
    const Slice *(*other_clusters)(void *cookie, size_t *out_count);
    /* May be NULL. As send, for a sender that waits while the link is congested, unless it insists.
     * object/object_service.h hears when the link has room again, or has closed. */
    RemoteOffer (*offer)(void *cookie, Account *account, Slice server, const RemoteRequest *request,
                         const RemotePiece *pieces, size_t piece_count, bool insists);
};

/* Forwards a request unchanged. On the account's home. False: there is no link to that server. */
bool remote_request_send(const struct JetStream *js, Account *account, const RemoteServer *server,
                         const RemoteRequest *request);
