/* A Diagnosis in words: what is wrong, why, and the next step. Commands stand between
 * backticks, with names quoted for a shell. */
#pragma once

#include "catalog/health/diagnosis.h"

/* Streams that the log and /healthz name; /clusterz has the others. */
enum { DIAGNOSIS_NAMED_STREAMS = 16 };

/* As /clusterz and /metrics have them: "no_quorum". */
const char *fault_name(Fault fault);
const char *stream_condition_name(StreamCondition condition);
/* "is offline" */
const char *fault_text(Fault fault);

/* "without a majority", to follow "3 streams" */
const char *stream_condition_text(StreamCondition condition);
void diagnosis_write_single_copy_remedy(Buf *out, const Diagnosis *diagnosis);

/* "n2 and n3 are offline" */
void diagnosis_write_faults(Buf *out, AwaitedList list);
/* This tells what is left on an evacuated server. */
void diagnosis_write_evacuation(Buf *out, const ServerDiagnosis *server);
/* What to do if that cluster is down. */
void diagnosis_write_failover(Buf *out, const Diagnosis *diagnosis, Slice cluster);

/* Each sentence of these three begins with a blank. They may write none. */
void diagnosis_write_evacuation_remedy(Buf *out, const ServerDiagnosis *server);
void diagnosis_write_majority_remedy(Buf *out, const Diagnosis *diagnosis);
void diagnosis_write_server_remedy(Buf *out, const Diagnosis *diagnosis, AwaitedList list);

/* Why there is no meta leader, the servers with faults, and the numbers of streams; nothing if all
 * is well. */
void diagnosis_write_summary(Buf *out, const Diagnosis *diagnosis);

/* Why it is not healthy. */
void diagnosis_write_cause(Buf *out, const StreamDiagnosis *stream);
/* Whole sentences; nothing if the stream recovers by itself. */
void diagnosis_write_remedy(Buf *out, const Diagnosis *diagnosis, const StreamDiagnosis *stream);

/* The command that gives the streams of that account to another one. */
void diagnosis_write_transfer_command(Buf *out, Slice account);

/* The summary, then one line for all listed streams that share cause and remedy. The caller puts
 * DIAGNOSIS_LINE_SUBJECT before each. */
#define DIAGNOSIS_LINE_SUBJECT "JetStream cluster"
void diagnosis_each_line(const Diagnosis *diagnosis, void (*each)(void *cookie, Slice line),
                         void *cookie);
/* Those lines as one text. */
void diagnosis_write_lines(Buf *out, const Diagnosis *diagnosis);
/* This writes the lines of a new diagnosis and its missing read replicas, for /healthz. It runs on
 * the catalog's worker. */
void diagnosis_write_warning(Buf *out, const Catalog *catalog, Slice account, Slice stream);
