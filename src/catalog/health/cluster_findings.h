/* The findings of a whole cluster, as one member sees them: those that follow from its diagnosis,
 * and those that the other servers have reported. */
#pragma once

#include "catalog/health/diagnosis.h"
#include "catalog/health/own_check.h"

/* What the diagnosis needs for that. */
enum { DIAGNOSE_FINDINGS = DIAGNOSE_READ_REPLICAS | DIAGNOSE_PLACEMENT | DIAGNOSE_CAUSES };

/* The whole cluster has started from backups, and does not serve yet for that reason. */
bool cluster_is_restoring(const Diagnosis *diagnosis, const OwnCheck *own);
/* Adds them to own->findings. own: after all its visits. On any thread. */
void cluster_findings_add(OwnCheck *own, const Diagnosis *diagnosis);
