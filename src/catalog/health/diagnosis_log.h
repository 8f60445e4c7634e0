/* Logs the Diagnosis: when it has changed and stays so, again and again while the cluster is
 * degraded, and once when that is over. On the catalog's worker. */
#pragma once

#include "stream/call/jetstream_root.h"

/* Zero-initialised at the start. The fingerprint of a healthy cluster is 0. */
typedef struct DiagnosisLog {
    uint64_t seen, seen_ns;     /* fingerprint and time of the last look */
    uint64_t logged, logged_ns; /* and of the last one that was logged */
    uint64_t read_replicas_ns;  /* when they are looked at next; 0: no stream is unsettled */
} DiagnosisLog;

/* Each second or more often. */
void diagnosis_log_tick(Catalog *catalog);
