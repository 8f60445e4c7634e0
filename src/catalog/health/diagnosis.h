/* Diagnosis: which servers are offline, which streams suffer, and whom they wait for. Any member
 * computes it from its catalog and the summaries of the servers, without a leader. The log,
 * /healthz, /clusterz, /metrics and the console all show this one view.
 *
 * It explains faults. That it finds none does not make a group settled: group_health.h.
 *
 * Taken on the catalog's worker; any thread may read and free it afterwards. */
#pragma once

#include "catalog/health/own_check.h"
#include "catalog/health/server_summary.h"

/* A shorter time without a leader is an election, and no loss of quorum. */
#define QUORUM_LOST_NS ((int64_t)3 * NS_PER_S)

/* The worst first. */
typedef enum StreamCondition {
    CONDITION_OFFLINE,   /* no server can serve it */
    CONDITION_NO_QUORUM, /* it has no leader, and refuses writes */
    CONDITION_HELD,      /* it takes no writes until it learns the outcome of a transaction */
    CONDITION_UNDER_REPLICATED, /* fewer replicas are current than its config asks for */
    CONDITION_HEALTHY,
} StreamCondition;

typedef struct Awaited {
    Slice server;
    Fault fault;
} Awaited;

typedef struct AwaitedList {
    Awaited *at; /* by name */
    size_t count;
} AwaitedList;

typedef struct StreamDiagnosis {
    Slice account, name;
    Slice leader;  /* empty: it has none */
    Slice cluster; /* empty outside a super-cluster */
    int64_t created_ns;
    StreamCondition condition;
    unsigned replicas, current; /* in its config; of those, without a fault */
    AwaitedList awaited;
    /* A held stream waits for this one. NULL means that it is deleted. */
    const struct StreamDiagnosis *awaited_stream;
} StreamDiagnosis;

/* A stream whose config has one replica. That is a risk, and no fault. */
typedef struct SingleCopy {
    Slice account, name;
} SingleCopy;

enum { STREAM_SET_NAMES_MAX = 16 };

/* Some streams: their number, and the first names. */
typedef struct StreamSet {
    size_t count;
    struct {
        Slice account, name;
    } named[STREAM_SET_NAMES_MAX];
} StreamSet;

/* Streams in one condition that share the cause and the remedy. */
typedef struct StreamCause {
    StreamDiagnosis first;
    StreamSet streams;
    struct StreamCause *next;
} StreamCause;

/* Those up to RISK_LAST_WARNING are warnings. */
typedef enum RiskKind {
    RISK_READ_REPLICA_MISSING,
    RISK_READ_REPLICA_BEHIND,
    RISK_NO_OTHER_REGION, /* it asks for a read replica only in its own cluster */
    RISK_LAST_WARNING = RISK_NO_OTHER_REGION,
    RISK_SHARED_ZONE,
    RISK_WRONG_TAGS,
    RISK_CANNOT_MOVE, /* off a server that is evacuated or dead */
    RISK_LACKS_ROOM,  /* a server cannot take their new replicas for that reason alone */
    RISK_KINDS,
} RiskKind;

/* Streams that work, but are less safe than their configs ask for. */
typedef struct Risk {
    RiskKind kind;
    Slice place;            /* a cluster, a server, or empty */
    const char *why;        /* static; may be empty */
    uint64_t lacking_bytes; /* RISK_LACKS_ROOM */
    StreamSet streams;
    struct Risk *next;
} Risk;

typedef struct ReplicaMove {
    Slice account, name;
    Slice from, to; /* servers; one may be empty */
    uint64_t bytes;
    int64_t since_ns;
} ReplicaMove;

typedef enum DomainKind { DOMAIN_SERVER, DOMAIN_ZONE, DOMAIN_REGION, DOMAIN_KINDS } DomainKind;

typedef enum LossEffect {
    LOSS_NO_COPY,      /* no current copy is online elsewhere */
    LOSS_READ_REPLICA, /* only a read replica, which may lack the last writes */
    LOSS_NO_MAJORITY,  /* voters, but too few */
    LOSS_EFFECTS,
} LossEffect;

/* What would happen if all servers of a failure domain were lost now. */
typedef struct DomainLoss {
    DomainKind kind;
    Slice name;
    bool stops_meta_group;
    StreamSet streams[LOSS_EFFECTS];
} DomainLoss;

typedef struct ServerDiagnosis {
    Slice name;
    Slice cluster; /* empty outside a super-cluster */
    Fault fault;
    uint32_t replicas;
    bool is_evacuated;
    /* No other server can take any of its replicas. This is known if it is down, or with
     * DIAGNOSE_LOSSES. */
    bool cannot_evacuate;
    uint64_t down_ns;    /* since this server has last heard it; 0: it is online */
    bool is_down_longer; /* perhaps: it has not been heard since this server started */
    bool has_failed_disk;
    bool is_dead;     /* heal_after is over */
    bool has_summary; /* else the rest is zero */
    ServerIdentity identity;
    Slice backup; /* as in ServerSummary */
    uint64_t file_bytes, memory_bytes;
    bool has_report; /* else the next two are zero */
    OwnFacts facts;
    Slice findings; /* for findings_add_packed */
} ServerDiagnosis;

/* Two other servers of one cluster have no link to each other, while a third hears both. */
typedef struct BrokenLink {
    Slice one, other; /* in the order of their names */
} BrokenLink;

/* One cluster of a super-cluster. */
typedef struct ClusterDiagnosis {
    Slice name;
    uint32_t servers, online, replicas;
} ClusterDiagnosis;

typedef enum MetaCondition {
    META_HAS_LEADER,
    META_ELECTING,
    META_NO_MAJORITY,
    META_NOT_JOINED, /* this server knows neither servers nor streams */
} MetaCondition;

typedef struct Diagnosis {
    Arena *arena;
    MetaCondition meta;
    Slice meta_leader;
    AwaitedList meta_awaited; /* voters */
    bool is_replacing_store;  /* a server is joining, and the catalog still has its former store */
    ServerDiagnosis *servers; /* by name */
    size_t server_count;
    BrokenLink *broken_links;
    size_t broken_link_count;
    ClusterDiagnosis *clusters; /* by name; none outside a super-cluster */
    size_t cluster_count;
    size_t counts[CONDITION_HEALTHY]; /* of all streams that the query matches */
    size_t under_replicated_led_here;
    StreamDiagnosis *streams; /* that are not healthy; by condition, account and name */
    size_t stream_count;
    size_t single_copy_total;  /* of all streams that the query matches */
    SingleCopy *single_copies; /* by account and name */
    size_t single_copy_count;
    int64_t now_ns;         /* wall */
    uint64_t heal_after_ns; /* 0: never */
    uint8_t min_replicas;   /* this server's option; 0: not set */
    /* From diagnosis_new_with. */
    StreamCause *causes[CONDITION_HEALTHY]; /* lists; they may not cover all streams */
    Risk *risks;                            /* a list, by kind */
    ReplicaMove *moves;
    size_t move_count, move_total;
    DomainLoss *losses; /* by kind and name */
    size_t loss_count;
} Diagnosis;

typedef struct DiagnosisQuery {
    Slice account, stream; /* empty: any */
    size_t streams_max;    /* to list; the counts have all */
} DiagnosisQuery;

/* NULL: this server is in no cluster. O(servers) while all is well, else O(streams). */
Diagnosis *diagnosis_new(const Catalog *catalog, DiagnosisQuery query);
/* A diagnosis can have these further parts, each of which costs O(streams). */
enum {
    DIAGNOSE_READ_REPLICAS = 1,
    DIAGNOSE_PLACEMENT = 2,
    DIAGNOSE_LOSSES = 4,
    DIAGNOSE_CAUSES = 8
};
Diagnosis *diagnosis_new_with(const Catalog *catalog, DiagnosisQuery query, unsigned parts);
void diagnosis_free(Diagnosis *diagnosis); /* NULL-safe */

/* The member is not heard, or only another store under its name. */
static inline bool diagnosis_misses(const ServerDiagnosis *server) {
    return server->fault == FAULT_OFFLINE || server->fault == FAULT_OTHER_STORE ||
           server->fault == FAULT_NO_LINK;
}

bool diagnosis_is_degraded(const Diagnosis *diagnosis);
/* The meta group or a stream takes no writes. */
bool diagnosis_is_outage(const Diagnosis *diagnosis);
