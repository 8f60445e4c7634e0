/* What the parts of a Diagnosis are computed from. */
#pragma once

#include "catalog/catalog_private.h"
#include "catalog/health/diagnosis.h"

/* A member, also one that is gone: streams may wait for its store. */
typedef struct Holder {
    Slice name, cluster;
    Fault fault;
    bool is_memory_full;
    ServerSummary summary;
} Holder;

typedef struct Inspection {
    const Catalog *catalog;
    Diagnosis *diagnosis;
    Holder *holders; /* by the member's number */
    size_t holder_count;
    int64_t now_ns; /* wall */
    unsigned parts;
} Inspection;

/* NULL: the catalog has yet to name that server. */
static inline const Holder *holder_of(const Inspection *all, uint32_t server) {
    return server < all->holder_count && all->holders[server].name.len ? &all->holders[server]
                                                                       : NULL;
}

static inline bool query_matches(const DiagnosisQuery *query, const Asset *asset) {
    return (!query->account.len || slice_equal(query->account, asset_account(asset))) &&
           (!query->stream.len || slice_equal(query->stream, asset->config->name));
}

/* The replica is at that position of the assignment, and holder has it. A brief lag is no fault. */
Fault fault_of_replica(const Holder *holder, const Asset *asset, size_t at);
void stream_set_add(StreamSet *set, Arena *arena, const Asset *asset);

/* diagnosis_risks.c */
void diagnosis_add_read_replicas(const Inspection *all, const DiagnosisQuery *query);
void diagnosis_add_placement(const Inspection *all, const DiagnosisQuery *query);
/* diagnosis_losses.c */
void diagnosis_add_losses(const Inspection *all, const DiagnosisQuery *query);
