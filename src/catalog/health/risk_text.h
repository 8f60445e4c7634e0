/* A Risk in words. */
#pragma once

#include "catalog/health/diagnosis.h"

/* As /clusterz has it: "read_replica_missing". */
const char *risk_name(RiskKind kind);
FindingKind risk_finding(RiskKind kind);
/* Completes "3 streams ...". */
void risk_write_cause(Buf *out, const Risk *risk);
/* Whole sentences. */
const char *risk_remedy(RiskKind kind);
/* All of it, for the log and /healthz. It follows DIAGNOSIS_LINE_SUBJECT. */
void risk_write_line(Buf *out, const Risk *risk);
