/* OwnReport: the result of this server's last OwnCheck, which its summaries carry to the others,
 * and which of its replicas lag only briefly. On the catalog's worker.
 *
 * Under load a follower falls behind for moments. That is no fault if it was current just before,
 * and no server has started or returned meanwhile. */
#pragma once

#include "catalog/health/own_check.h"

typedef struct OwnReport OwnReport;

/* NULL: own_check_has_source is false, so nothing is reported. The others take that NULL too. */
OwnReport *own_report_new(Catalog *catalog);
/* After the last mail has arrived. */
void own_report_free(OwnReport *report);

/* Each second. With many streams it checks less often. */
void own_report_tick(OwnReport *report);
/* Checks now, sends a summary, and then posts that mail to the catalog's worker. */
void own_report_share(OwnReport *report, Mail *then);

/* A server, perhaps this one, has sent its first summary or the first after a silence. */
void own_report_note_return(OwnReport *report);
/* No server has done so lately. */
bool own_report_is_steady(const OwnReport *report);

typedef struct ReplicaLag {
    uint32_t group;
    bool is_only_behind;
} ReplicaLag;

/* For a summary. faulty: all replicas that have a fault now, by group. Appends the groups whose lag
 * is brief, each as u32. */
void own_report_write_lags(OwnReport *report, const ReplicaLag *faulty, size_t count, Buf *out);
/* A summary has these bytes too. They are empty until the first check has ended. */
Slice own_report_bytes(const OwnReport *report);

/* The report may be any server's. *out_findings is for findings_add_packed. False means that it is
 * empty or malformed. */
bool own_report_parse(Slice bytes, OwnFacts *out_facts, Slice *out_findings);
