/* Diagnosis: which servers are offline, which streams suffer, and whom they wait for. Any member
 * computes it from its catalog and the summaries of the servers, without a leader. The log,
 * /healthz, /clusterz, /metrics and the console all show this one view.
 *
 * It explains faults. That it finds none does not make a group settled: group_health.h.
 *
 * Taken on the catalog's worker; any thread may read and free it afterwards. */
#pragma once

#include "jetstream/catalog/health/server_summary.h"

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
    /* Of a held stream: the one that it waits for. NULL: that one is deleted. */
    const struct StreamDiagnosis *awaited_stream;
} StreamDiagnosis;

/* A stream whose config has one replica. That is a risk, and no fault. */
typedef struct SingleCopy {
    Slice account, name;
} SingleCopy;

typedef struct ServerDiagnosis {
    Slice name;
    Slice cluster; /* empty outside a super-cluster */
    Fault fault;
    uint32_t replicas;
    bool has_summary; /* else the rest is zero */
    ServerIdentity identity;
    Slice backup; /* as in ServerSummary */
    uint64_t file_bytes, memory_bytes;
} ServerDiagnosis;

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
    ClusterDiagnosis *clusters; /* by name; none outside a super-cluster */
    size_t cluster_count;
    size_t counts[CONDITION_HEALTHY]; /* of all streams that the query matches */
    size_t under_replicated_led_here;
    StreamDiagnosis *streams; /* that are not healthy; by condition, account and name */
    size_t stream_count;
    size_t single_copy_total;  /* of all streams that the query matches */
    SingleCopy *single_copies; /* by account and name */
    size_t single_copy_count;
} Diagnosis;

typedef struct DiagnosisQuery {
    Slice account, stream; /* empty: any */
    size_t streams_max;    /* to list; the counts have all */
} DiagnosisQuery;

/* NULL: this server is in no cluster. O(servers) while all is well, else O(streams). */
Diagnosis *diagnosis_new(const Catalog *catalog, DiagnosisQuery query);
void diagnosis_free(Diagnosis *diagnosis); /* NULL-safe */

/* The member is not heard, or only another store under its name. */
static inline bool diagnosis_misses(const ServerDiagnosis *server) {
    return server->fault == FAULT_OFFLINE || server->fault == FAULT_OTHER_STORE;
}

bool diagnosis_is_degraded(const Diagnosis *diagnosis);
