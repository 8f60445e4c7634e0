#include "catalog/health/own_report.h"

#include "base/bytes.h"
#include "catalog/catalog_private.h"
#include "catalog/health/server_summary.h"
#include "stream/index/packed.h"

/* A longer lag is a fault, and so is any lag for this time after a server has returned. */
#define BRIEF_LAG_NS ((uint64_t)10 * NS_PER_S)
/* A check reads all streams and the consumers with work, so each adds to the wait for the next one.
 */
#define WAIT_PER_STREAM_NS   ((uint64_t)NS_PER_MS / 4)
#define WAIT_PER_CONSUMER_NS ((uint64_t)NS_PER_MS / 10)

typedef struct LagStart {
    uint32_t group;
    uint64_t brief_until_ns; /* 0: it has had another fault, or began at an unsteady time */
} LagStart;
typedef VEC(LagStart) LagStarts;

struct OwnReport {
    Catalog *catalog;
    Buf bytes;
    uint64_t begun, taken; /* numbers of checks: the last one, and the one that bytes is from */
    uint64_t begun_ns;
    size_t consumers; /* that the last check has looked at */
    uint64_t steady_ns;
    LagStarts lags; /* by group */
};

/* Begins on the main worker, and visits the others from the last one down to the catalog's. */
typedef struct Tour {
    Mail mail; /* first */
    OwnReport *report;
    uint64_t number;
    Mail *then; /* NULL: the next summary takes the result along */
    OwnCheck check;
} Tour;

OwnReport *own_report_new(Catalog *catalog) {
    if (!own_check_has_source())
        return NULL;
    OwnReport *report = mem_alloc(sizeof *report);
    *report = (OwnReport){.catalog = catalog, .steady_ns = UINT64_MAX};
    return report;
}

void own_report_free(OwnReport *report) {
    if (!report)
        return;
    buf_done(&report->bytes);
    vec_done(&report->lags);
    mem_free(report);
}

/* ---- the bytes ----
 * Packed: the findings | disk used | disk size | memory used | memory size | RestoreStage | for
 * each LoginPart its sum + 1, or 0. A later release may append more. */

static void write_report(Buf *out, const OwnCheck *check) {
    const OwnFacts *facts = &check->facts;
    Buf findings = {0};

    findings_pack(&findings, &check->findings);
    packed_write_slice(out, buf_slice(&findings));
    buf_done(&findings);
    packed_write_u64(out, facts->use.disk_used);
    packed_write_u64(out, facts->use.disk_size);
    packed_write_u64(out, facts->use.memory_used);
    packed_write_u64(out, facts->use.memory_size);
    packed_write_u64(out, facts->restore);
    for (LoginPart part = 0; part < LOGIN_PARTS; part++)
        packed_write_u64(out,
                         facts->logins.of[part].is_set ? facts->logins.of[part].value + 1ULL : 0);
}

bool own_report_parse(Slice bytes, OwnFacts *out_facts, Slice *out_findings) {
    OwnFacts facts = {0};
    Slice findings;
    uint64_t number;

    if (!packed_read_slice(&bytes, &findings) || !packed_read_u64(&bytes, &facts.use.disk_used) ||
        !packed_read_u64(&bytes, &facts.use.disk_size) ||
        !packed_read_u64(&bytes, &facts.use.memory_used) ||
        !packed_read_u64(&bytes, &facts.use.memory_size) || !packed_read_u64(&bytes, &number))
        return false;
    facts.restore = number <= RESTORE_UNDER_WAY ? (RestoreStage)number : RESTORE_NONE;
    for (LoginPart part = 0; part < LOGIN_PARTS; part++) {
        if (!packed_read_u64(&bytes, &number))
            return false;
        facts.logins.of[part].is_set = number > 0;
        facts.logins.of[part].value = (uint32_t)(number - 1);
    }
    *out_facts = facts;
    *out_findings = findings;
    return true;
}

Slice own_report_bytes(const OwnReport *report) {
    return buf_slice(&report->bytes);
}

/* ---- checks ---- */

static void end_tour(Tour *tour) {
    OwnReport *report = tour->report;

    own_check_end(&tour->check);
    findings_finish(&tour->check.findings);
    if (tour->number > report->taken) {
        report->taken = tour->number;
        report->consumers = tour->check.consumers;
        buf_clear(&report->bytes);
        write_report(&report->bytes, &tour->check);
    }
    if (tour->then)
        server_summary_share(report->catalog, tour->then);
    findings_done(&tour->check.findings);
    mem_free(tour);
}

static void visit(Worker *here, Mail *mail) {
    Tour *tour = (Tour *)mail;

    if (here == here->all[here->count])
        own_check_begin(&tour->check);
    else
        own_check_visit(&tour->check, here->jetstream);
    if (here == here->all[0])
        end_tour(tour);
    else
        worker_post(here, here->all[here->index - 1], mail);
}

static void begin_tour(OwnReport *report, Mail *then) {
    Worker *home = report->catalog->js->home;
    Tour *tour = mem_alloc(sizeof *tour);

    *tour = (Tour){.mail.arrive = visit, .report = report, .number = ++report->begun, .then = then};
    report->begun_ns = home->now_ns;
    worker_post(home, home->all[home->count], &tour->mail);
}

void own_report_tick(OwnReport *report) {
    if (!report || report->taken < report->begun)
        return;
    const Catalog *catalog = report->catalog;
    if (catalog->js->home->now_ns - report->begun_ns >=
        catalog->by_group.len * WAIT_PER_STREAM_NS + report->consumers * WAIT_PER_CONSUMER_NS)
        begin_tour(report, NULL);
}

void own_report_share(OwnReport *report, Mail *then) {
    begin_tour(report, then);
}

/* ---- lags ---- */

void own_report_note_return(OwnReport *report) {
    if (report)
        report->steady_ns = report->catalog->js->home->now_ns + BRIEF_LAG_NS;
}

bool own_report_is_steady(const OwnReport *report) {
    return report && report->catalog->js->home->now_ns >= report->steady_ns;
}

void own_report_write_lags(OwnReport *report, const ReplicaLag *faulty, size_t count, Buf *out) {
    const uint64_t now_ns = report->catalog->js->home->now_ns;
    const bool is_steady = own_report_is_steady(report);
    LagStarts before = report->lags;

    report->lags = (LagStarts){0};
    for (size_t i = 0, at = 0; i < count; i++) {
        LagStart lag = {faulty[i].group, now_ns + BRIEF_LAG_NS};
        while (at < before.len && before.at[at].group < lag.group)
            at++;
        if (!faulty[i].is_only_behind || !is_steady)
            lag.brief_until_ns = 0;
        else if (at < before.len && before.at[at].group == lag.group)
            lag = before.at[at];
        vec_push(&report->lags, lag);
        if (now_ns < lag.brief_until_ns)
            bytes_append_u32(out, lag.group);
    }
    vec_done(&before);
}
