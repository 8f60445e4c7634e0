#include "catalog/health/findings.h"

#include "base/shell_word.h"
#include "base/sort.h"
#include "proto/json_members.h"
#include "stream/index/packed.h"

enum {
    OF_KIND_MAX = 16,      /* further ones are counted */
    TEXT_BYTES_MAX = 4096, /* a longer one is cut */
    PACKED_MAX = 1024,     /* further findings of one server are dropped */
};

static const struct {
    const char *name;
    Severity severity;
    FindingEffect effect;
} kinds[FINDING_KINDS] = {
#define KIND(constant, name, severity, effect) {name, SEVERITY_##severity, EFFECT_##effect},
#include "catalog/health/findings.def"
#undef KIND
};

FindingClass finding_class(FindingKind kind) {
    return (FindingClass){slice_of_text(kinds[kind].name), kinds[kind].severity,
                          kinds[kind].effect};
}

const char *severity_name(Severity severity) {
    static const char *const names[] = {"critical", "warning", "info"};
    return names[severity];
}

/* ---- texts ---- */

static Slice keep(Findings *findings, Slice text) {
    if (!findings->arena)
        findings->arena = arena_new_small();
    return arena_copy(findings->arena, text);
}

Slice findings_format(Findings *findings, const char *format, ...) {
    Buf text = {0};
    va_list args;

    va_start(args, format);
    buf_vprintf(&text, format, args);
    va_end(args);
    const Slice kept = keep(findings, buf_slice(&text));
    buf_done(&text);
    return kept;
}

const char *findings_format_bytes(Findings *findings, uint64_t bytes) {
    static const char *const units[] = {"KiB", "MiB", "GiB", "TiB"};
    double value = (double)bytes / 1024;
    size_t unit = 0;

    if (bytes < 1024)
        return findings_format(findings, "%u bytes", (unsigned)bytes).ptr;
    for (; value >= 1024 && unit + 1 < sizeof units / sizeof units[0]; unit++)
        value /= 1024;
    return findings_format(findings, "%.1f %s", value, units[unit]).ptr;
}

const char *findings_format_word(Findings *findings, Slice word) {
    Buf text = {0};

    shell_word_write(&text, word);
    const Slice kept = keep(findings, buf_slice(&text));
    buf_done(&text);
    return kept.ptr;
}

/* ---- the list ---- */

static Slice cut_to_size(Slice text) {
    text = slice_trim(text);
    return text.len > TEXT_BYTES_MAX ? slice_first(text, TEXT_BYTES_MAX) : text;
}

/* NULL: there is no equal one. */
static Finding *find(const Findings *findings, const Finding *draft) {
    for (size_t i = 0; i < findings->all.len; i++) {
        Finding *each = &findings->all.at[i];
        if (slice_equal(each->class.name, draft->class.name) &&
            slice_equal(each->text, draft->text) && slice_equal(each->next, draft->next))
            return each;
    }
    return NULL;
}

static void add_draft(Findings *findings, Finding draft, Slice server) {
    Finding *finding = find(findings, &draft);

    if (!finding) {
        draft.class.name = keep(findings, draft.class.name);
        draft.text = keep(findings, draft.text);
        draft.next = keep(findings, draft.next);
        vec_push(&findings->all, draft);
        finding = &findings->all.at[findings->all.len - 1];
    }
    for (size_t i = 0; i < finding->servers.len; i++)
        if (slice_equal(finding->servers.at[i], server))
            return;
    if (server.len)
        vec_push(&finding->servers, keep(findings, server));
}

void findings_add(Findings *findings, FindingKind kind, Slice server, Slice text, Slice next) {
    const Finding draft = {kind, finding_class(kind), cut_to_size(text), cut_to_size(next)};

    if (find(findings, &draft) || findings->counts[kind]++ < OF_KIND_MAX)
        add_draft(findings, draft, server);
}

bool findings_count_if_full(Findings *findings, FindingKind kind) {
    if (findings->counts[kind] < OF_KIND_MAX)
        return false;
    findings->counts[kind]++;
    return true;
}

static int by_name(const void *a, const void *b) {
    return slice_compare(*(const Slice *)a, *(const Slice *)b);
}

static int worst_first(const void *a, const void *b) {
    const Finding *x = a, *y = b;

    if (x->class.severity != y->class.severity)
        return x->class.severity < y->class.severity ? -1 : 1;
    if (x->kind != y->kind)
        return x->kind < y->kind ? -1 : 1;
    return slice_compare(x->text, y->text);
}

/* The text that counts the rest begins with a digit, so it sorts first and a short screen has it.
 */
void findings_finish(Findings *findings) {
    for (FindingKind kind = 0; kind < FINDING_KINDS; kind++)
        if (findings->counts[kind] > OF_KIND_MAX)
            add_draft(
                findings,
                (Finding){kind, finding_class(kind),
                          findings_format(findings, "%u more of the kind %s are not listed",
                                          findings->counts[kind] - OF_KIND_MAX, kinds[kind].name),
                          LIT("They are named as the others go.")},
                (Slice){0});
    for (size_t i = 0; i < findings->all.len; i++)
        sort_vec(&findings->all.at[i].servers, by_name);
    sort_vec(&findings->all, worst_first);
}

void findings_done(Findings *findings) {
    for (size_t i = 0; i < findings->all.len; i++)
        vec_done(&findings->all.at[i].servers);
    vec_done(&findings->all);
    if (findings->arena)
        arena_free(findings->arena);
    *findings = (Findings){0};
}

bool findings_have_severity(const Findings *findings, Severity at_least) {
    return findings->all.len && findings->all.at[0].class.severity <= at_least;
}

bool findings_have_effect(const Findings *findings, FindingEffect at_least) {
    for (size_t i = 0; i < findings->all.len; i++)
        if (findings->all.at[i].class.effect >= at_least)
            return true;
    return false;
}

void findings_write_json(Buf *out, const Findings *findings) {
    buf_append_char(out, '[');
    for (size_t i = 0; i < findings->all.len; i++) {
        const Finding *finding = &findings->all.at[i];
        buf_append(out, i ? LIT(",{") : LIT("{"));
        json_add_text(out, "kind", finding->class.name);
        json_add_text(out, "severity", slice_of_text(severity_name(finding->class.severity)));
        json_add_text(out, "text", finding->text);
        json_add_text(out, "next", finding->next);
        json_add_list(out, "servers", finding->servers.at, finding->servers.len);
        json_add_bool(out, "blocks_restart", finding->class.effect >= EFFECT_BLOCKS_RESTART);
        buf_append_char(out, '}');
    }
    buf_append_char(out, ']');
}

/* ---- between servers ----
 * Each finding, packed: name | severity | effect | text | next. So a server also shows the kinds of
 * a later release. */

void findings_pack(Buf *out, const Findings *findings) {
    for (size_t i = 0; i < findings->all.len; i++) {
        const Finding *finding = &findings->all.at[i];
        packed_write_slice(out, finding->class.name);
        packed_write_u64(out, finding->class.severity);
        packed_write_u64(out, finding->class.effect);
        packed_write_slice(out, finding->text);
        packed_write_slice(out, finding->next);
    }
}

void findings_add_packed(Findings *findings, Slice server, Slice packed) {
    uint64_t severity, effect;

    for (size_t i = 0; i < PACKED_MAX; i++) {
        Finding draft = {0};
        if (!packed_read_slice(&packed, &draft.class.name) ||
            !packed_read_u64(&packed, &severity) || !packed_read_u64(&packed, &effect) ||
            !packed_read_slice(&packed, &draft.text) || !packed_read_slice(&packed, &draft.next))
            return;
        draft.class.severity = severity <= SEVERITY_INFO ? (Severity)severity : SEVERITY_WARNING;
        draft.class.effect =
            effect <= EFFECT_STOPS_SERVER ? (FindingEffect)effect : EFFECT_BLOCKS_RESTART;
        while (draft.kind < FINDING_KINDS &&
               !slice_equal(draft.class.name, slice_of_text(kinds[draft.kind].name)))
            draft.kind++;
        add_draft(findings, draft, server);
    }
}
