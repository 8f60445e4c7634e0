#include "catalog/health/diagnosis_log.h"

#include "base/hash.h"
#include "base/log.h"
#include "catalog/catalog_private.h"
#include "catalog/health/diagnosis_text.h"
#include "catalog/health/risk_text.h"
#include "journal/raft/replica_renew.h"

/* Between two looks. What only one of them sees, such as an election, is not logged. */
#define LOOK_NS   ((uint64_t)1500 * NS_PER_MS)
#define REPEAT_NS ((uint64_t)30 * NS_PER_S)
/* Restored servers have no quorum at first, and restore_log.h tells what they wait for. */
#define RESTORING_NS ((int64_t)30 * NS_PER_S)
/* A look at a degraded or changing cluster may read all streams. While nothing changes, each adds
 * to the wait. */
#define WAIT_PER_STREAM_NS ((uint64_t)NS_PER_MS / 4)

/* Leaves out the numbers of streams, which change all the time while a server catches up. */
static uint64_t fingerprint(const Diagnosis *diagnosis) {
    Buf facts = {0};

    if (!diagnosis_is_degraded(diagnosis))
        return 0;
    buf_append_char(&facts, (char)diagnosis->meta);
    for (size_t i = 0; i < diagnosis->server_count; i++)
        buf_append_char(&facts, (char)diagnosis->servers[i].fault);
    for (size_t i = 0; i < CONDITION_HEALTHY; i++)
        buf_append_char(&facts, diagnosis->counts[i] ? 'y' : 'n');
    uint64_t hash = hash_checksum(facts.ptr, facts.len) | 1;
    buf_done(&facts);
    return hash;
}

static void log_line(void *cookie, Slice line) {
    LOG_WARNING(DIAGNOSIS_LINE_SUBJECT, "%.*s", SLICE_ARG(line));
}

static void consider(DiagnosisLog *log, const Diagnosis *diagnosis, uint64_t now_ns) {
    uint64_t before = log->seen;

    log->seen = fingerprint(diagnosis);
    bool has_changed = log->seen == before && log->seen != log->logged;
    bool is_repeated = log->seen && log->logged && now_ns - log->logged_ns >= REPEAT_NS;
    if (!has_changed && !is_repeated)
        return;
    log->logged = log->seen;
    log->logged_ns = now_ns;
    if (log->seen)
        diagnosis_each_line(diagnosis, log_line, NULL);
    else
        LOG_INFO(
            DIAGNOSIS_LINE_SUBJECT,
            "is healthy again: %zu of %zu servers are online, and all streams have their replicas",
            diagnosis->server_count, diagnosis->server_count);
}

/* A stream that lacks a read replica stays unsettled. A new one has got it before the first look.
 */
static void log_missing_read_replicas(Catalog *catalog) {
    const uint64_t now_ns = catalog->js->home->now_ns;
    uint64_t *due_ns = &catalog->diagnosis_log.read_replicas_ns;

    if (!members_have_clusters(catalog->members) || list_is_empty(&catalog->unsettled))
        *due_ns = 0;
    else if (*due_ns == 0)
        *due_ns = now_ns + REPEAT_NS / 3;
    if (*due_ns == 0 || now_ns < *due_ns)
        return;
    *due_ns = now_ns + REPEAT_NS;
    Diagnosis *diagnosis = diagnosis_new_with(catalog, (DiagnosisQuery){0}, DIAGNOSE_READ_REPLICAS);
    for (const Risk *risk = diagnosis->risks; risk && risk->kind == RISK_READ_REPLICA_MISSING;
         risk = risk->next) {
        Buf line = {0};
        risk_write_line(&line, risk);
        log_line(NULL, buf_slice(&line));
        buf_done(&line);
    }
    diagnosis_free(diagnosis);
}

void diagnosis_log_tick(Catalog *catalog) {
    DiagnosisLog *log = &catalog->diagnosis_log;
    uint64_t now_ns = catalog->js->home->now_ns;

    if (log->seen_ns == 0) /* the other servers have had no time to report */
        log->seen_ns = now_ns;
    if (journal_is_restoring(catalog->js->journal) &&
        clock_wall_ns() - catalog->js->restored_ns < RESTORING_NS)
        return;
    log_missing_read_replicas(catalog);
    const bool reads_streams = log->seen || !list_is_empty(&catalog->unsettled);
    size_t streams = reads_streams && log->seen == log->logged ? catalog->by_group.len : 0;
    if (now_ns - log->seen_ns < LOOK_NS + streams * WAIT_PER_STREAM_NS)
        return;
    log->seen_ns = now_ns;
    Diagnosis *diagnosis =
        diagnosis_new(catalog, (DiagnosisQuery){.streams_max = DIAGNOSIS_NAMED_STREAMS});
    /* The bootstrap logs for itself what it waits for. */
    if (diagnosis && diagnosis->meta != META_NOT_JOINED)
        consider(log, diagnosis, now_ns);
    diagnosis_free(diagnosis);
}
