/* Findings: a list of what is wrong, or will be, each with its next step. A server finds its own
 * (own_check.h) and sends them to the others; any member adds what follows from its diagnosis
 * (cluster_findings.h). /clusterz, /metrics and `holdwater status` show the result.
 *
 * A list may move between threads with the mail that holds it. Zeroed, it is empty. */
#pragma once

#include "base/arena.h"
#include "base/buf.h"
#include "base/status.h"
#include "base/vec.h"

/* The values of these two are on the wire. */
typedef enum Severity { SEVERITY_CRITICAL, SEVERITY_WARNING, SEVERITY_INFO } Severity;
typedef enum FindingEffect {
    EFFECT_NONE,
    EFFECT_BLOCKS_RESTART, /* no server may be taken away */
    EFFECT_STOPS_SERVER,   /* the same; and on a single server it is an outage */
} FindingEffect;

typedef enum FindingKind {
#define KIND(constant, ...) FINDING_##constant,
#include "catalog/health/findings.def"
#undef KIND
    FINDING_KINDS /* also for a kind of a later release */
} FindingKind;

typedef struct FindingClass {
    Slice name;
    Severity severity;
    FindingEffect effect;
} FindingClass;

typedef struct Finding {
    FindingKind kind;
    FindingClass class;
    Slice text, next;
    VEC(Slice) servers;
} Finding;

typedef struct Findings {
    Arena *arena;
    VEC(Finding) all;
    uint32_t counts[FINDING_KINDS]; /* of the calls of findings_add that brought a new text */
} Findings;

FindingClass finding_class(FindingKind kind);
const char *severity_name(Severity severity);

/* A text that lives as long as the list. */
Slice findings_format(Findings *findings, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* "1.5 GiB", likewise. */
const char *findings_format_bytes(Findings *findings, uint64_t bytes);
/* The word as a shell takes it, likewise. */
const char *findings_format_word(Findings *findings, Slice word);

/* Copies the texts. text: one sentence, as the log has them; next: whole sentences. An equal
 * finding only gets the further server, which may be empty. Beyond 16 texts of a kind, one more
 * finding counts the rest. */
void findings_add(Findings *findings, FindingKind kind, Slice server, Slice text, Slice next);
/* True: the list has enough of that kind, so this has counted one more in place of findings_add. */
MUST_CHECK bool findings_count_if_full(Findings *findings, FindingKind kind);
/* The worst first. Nothing may be added afterwards. */
void findings_finish(Findings *findings);
void findings_done(Findings *findings);

/* The list must be finished. */
bool findings_have_severity(const Findings *findings, Severity at_least);
bool findings_have_effect(const Findings *findings, FindingEffect at_least);
/* A JSON array. */
void findings_write_json(Buf *out, const Findings *findings);
/* For other servers, without the names of servers. */
void findings_pack(Buf *out, const Findings *findings);

/* Adds what that server has packed, up to the first malformed finding. */
void findings_add_packed(Findings *findings, Slice server, Slice packed);
