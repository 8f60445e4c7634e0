/* Verdict: the findings of the whole cluster, and the status that follows from them. /clusterz and
 * /metrics gather it along with their own parts. */
#pragma once

#include "catalog/health/cluster_findings.h"

/* Zero it. */
typedef struct Verdict {
    OwnCheck own;         /* its findings become those of the cluster */
    Diagnosis *diagnosis; /* NULL: there is no cluster, or the store is still being read */
    bool is_unsettled;
} Verdict;

/* On the main worker; then on each other one, unless the store is still being read. */
void verdict_begin(Verdict *verdict);
void verdict_visit(Verdict *verdict, const JetStream *js);
/* unsettled: as SettledCheck.reason. */
void verdict_finish(Verdict *verdict, Slice unsettled);
void verdict_done(Verdict *verdict);

/* The rest is for a finished one. "ok", "warning", "degraded", "outage" or "restoring". */
Slice verdict_status(const Verdict *verdict);
bool verdict_lets_server_go(const Verdict *verdict);
void verdict_write_metrics(const Verdict *verdict, Slice labels, Buf *out);
