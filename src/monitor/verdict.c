#include "monitor/verdict.h"

#include "monitor/metrics_text.h"

enum { TOLERANT_SERVERS_MIN = 3 }; /* fewer have no majority without one of them */

void verdict_begin(Verdict *verdict) {
    own_check_begin(&verdict->own);
}

void verdict_visit(Verdict *verdict, const JetStream *js) {
    own_check_visit(&verdict->own, js);
    if (js->catalog)
        verdict->diagnosis = diagnosis_new_with(
            js->catalog, (DiagnosisQuery){.streams_max = STREAM_SET_NAMES_MAX}, DIAGNOSE_FINDINGS);
}

/* If the diagnosis has a fault, that is the reason. */
void verdict_finish(Verdict *verdict, Slice unsettled) {
    const Diagnosis *diagnosis = verdict->diagnosis;

    own_check_end(&verdict->own);
    if (diagnosis)
        cluster_findings_add(&verdict->own, diagnosis);
    verdict->is_unsettled = diagnosis && (diagnosis_is_degraded(diagnosis) || unsettled.len);
    if (verdict->is_unsettled && !diagnosis_is_degraded(diagnosis))
        findings_add(&verdict->own.findings, FINDING_NOT_SETTLED, (Slice){0}, unsettled,
                     LIT("Take no server away. `holdwater status --wait` returns when that has "
                         "ended."));
    findings_finish(&verdict->own.findings);
}

void verdict_done(Verdict *verdict) {
    findings_done(&verdict->own.findings);
    diagnosis_free(verdict->diagnosis);
}

Slice verdict_status(const Verdict *verdict) {
    const Diagnosis *diagnosis = verdict->diagnosis;
    const Findings *findings = &verdict->own.findings;

    if (diagnosis && cluster_is_restoring(diagnosis, &verdict->own))
        return LIT("restoring");
    if (diagnosis ? diagnosis_is_outage(diagnosis)
                  : findings_have_effect(findings, EFFECT_STOPS_SERVER))
        return LIT("outage");
    if (verdict->is_unsettled)
        return LIT("degraded");
    return findings_have_severity(findings, SEVERITY_WARNING) ? LIT("warning") : LIT("ok");
}

bool verdict_lets_server_go(const Verdict *verdict) {
    return verdict->diagnosis && verdict->diagnosis->server_count >= TOLERANT_SERVERS_MIN &&
           !verdict->is_unsettled &&
           !findings_have_effect(&verdict->own.findings, EFFECT_BLOCKS_RESTART);
}

static const char METRIC[] = "holdwater_findings";

static bool is_of_class(const Finding *finding, FindingClass class) {
    return finding->class.severity == class.severity &&
           slice_equal(finding->class.name, class.name);
}

static void write_count(const Findings *findings, FindingClass class, Slice common, Buf *out) {
    Buf labels = {0};
    uint64_t count = 0;

    for (size_t i = 0; i < findings->all.len; i++)
        count += is_of_class(&findings->all.at[i], class);
    buf_append(&labels, common);
    metric_label(&labels, "kind", class.name);
    metric_label(&labels, "severity", slice_of_text(severity_name(class.severity)));
    metric_u64(out, METRIC, buf_slice(&labels), count);
    buf_done(&labels);
}

/* A server of a later release may have other kinds, or another severity for one. */
static bool is_first_of_new_class(const Findings *findings, size_t at) {
    const Finding *finding = &findings->all.at[at];

    if (finding->kind < FINDING_KINDS && is_of_class(finding, finding_class(finding->kind)))
        return false;
    while (at-- > 0)
        if (is_of_class(&findings->all.at[at], finding->class))
            return false;
    return true;
}

void verdict_write_metrics(const Verdict *verdict, Slice labels, Buf *out) {
    const Findings *findings = &verdict->own.findings;

    metric_family(out, METRIC, METRIC_GAUGE,
                  "Findings of that kind in the whole cluster, as /clusterz lists them");
    for (FindingKind kind = 0; kind < FINDING_KINDS; kind++)
        write_count(findings, finding_class(kind), labels, out);
    for (size_t i = 0; i < findings->all.len; i++)
        if (is_first_of_new_class(findings, i))
            write_count(findings, findings->all.at[i].class, labels, out);
}
