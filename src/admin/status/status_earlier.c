#include "admin/status/status_earlier.h"

#include <string.h>

enum { STREAMS_MAX = 8 }; /* the summary counts the others */

static bool has_text(const json_t *object, const char *member, const char *text) {
    return strcmp(text_of(object, member), text) == 0;
}

static int rank_of(const json_t *finding) {
    return has_text(finding, "severity", "warning") + 2 * has_text(finding, "severity", "info");
}

void status_add_finding(json_t *findings, json_t *finding, const json_t *server) {
    json_t *known = NULL, *each;
    size_t at = 0;

    for (; (each = json_array_get(findings, at)) && rank_of(each) <= rank_of(finding); at++)
        if (has_text(each, "text", text_of(finding, "text")))
            known = each;
    if (!known) {
        json_object_set_new(known = finding, "servers", json_array());
        json_array_insert(findings, at, finding);
    }
    if (server)
        json_array_append(json_object_get(known, "servers"), json_object_get(server, "name"));
    json_decref(finding);
}

/* Takes text. */
static json_t *finding_of(const char *kind, const char *severity, json_t *text, const char *next,
                          bool blocks_restart) {
    return json_pack("{sssssosssb}", "kind", kind, "severity", severity, "text", text, "next", next,
                     "blocks_restart", blocks_restart);
}

/* ---- the cluster ---- */

static void add_stream(json_t *findings, const json_t *stream) {
    json_auto_t *kind = json_sprintf("stream_%s", text_of(stream, "state"));
    json_t *text =
        json_sprintf("stream %s > %s %s: %s", text_of(stream, "account"), text_of(stream, "name"),
                     text_of(stream, "state"), text_of(stream, "cause"));
    const char *severity = has_text(stream, "state", "under_replicated") ? "warning" : "critical";

    status_add_finding(
        findings,
        finding_of(json_string_value(kind), severity, text, text_of(stream, "remedy"), true), NULL);
}

static void add_risk(json_t *findings, const json_t *risk) {
    const json_t *first = json_array_get(json_object_get(risk, "streams"), 0);
    json_t *text = json_sprintf("streams %s: %lld, such as %s > %s", text_of(risk, "cause"),
                                (long long)number_of(risk, "count"), text_of(first, "account"),
                                text_of(first, "stream"));
    const char *severity = json_is_true(json_object_get(risk, "warning")) ? "warning" : "info";

    status_add_finding(
        findings, finding_of(text_of(risk, "kind"), severity, text, text_of(risk, "remedy"), false),
        NULL);
}

void status_add_earlier_view(json_t *findings, const json_t *cluster) {
    const json_t *streams = json_object_get(cluster, "streams");
    const json_t *risks = json_object_get(cluster, "risks");
    const long long single_copies = number_of(cluster, "single_copy_count");

    if (!has_text(cluster, "status", "ok"))
        status_add_finding(
            findings,
            finding_of("not_settled",
                       has_text(cluster, "status", "outage") ? "critical" : "warning",
                       json_string(text_of(cluster, "summary")), "", true),
            NULL);
    for (size_t i = 0; i < json_array_size(streams) && i < STREAMS_MAX; i++)
        add_stream(findings, json_array_get(streams, i));
    for (size_t i = 0; i < json_array_size(risks); i++)
        add_risk(findings, json_array_get(risks, i));
    if (single_copies)
        status_add_finding(findings,
                           finding_of("single_copy", "info",
                                      json_sprintf("streams with one copy: %lld", single_copies),
                                      text_of(cluster, "single_copy_remedy"), false),
                           NULL);
}

/* ---- each server ---- */

/* An empty text is none. */
static void warn(json_t *findings, const json_t *server, const char *lead, const char *text,
                 bool blocks_restart) {
    if (text[0])
        status_add_finding(findings,
                           finding_of("earlier_release", "warning",
                                      json_sprintf("%s%s", lead, text),
                                      "See the log of that server.", blocks_restart),
                           server);
}

/* /healthz hints at what BACKUPZ tells in full. */
static void warn_of_health(json_t *findings, const json_t *server, const json_t *health) {
    const bool knows_backup = json_object_get(server, "backup") != NULL;
    Buf kept = {0};

    for (Slice rest = slice_of_text(text_of(health, "warning")), part;
         slice_cut(&rest, ';', &part);) {
        const Slice bare = slice_trim(part);
        if (!knows_backup || !(slice_starts_with(bare, LIT("the last backup ")) ||
                               slice_starts_with(bare, LIT("backup is overdue"))))
            buf_printf(&kept, "%s%.*s", kept.len ? ";" : "", SLICE_ARG(kept.len ? part : bare));
    }
    warn(findings, server, "", buf_text(&kept),
         json_is_true(json_object_get(health, "hw_streams_offline")));
    buf_done(&kept);
}

void status_add_earlier_server(json_t *findings, const json_t *server) {
    const json_t *health = json_object_get(server, "health");
    const json_t *backup = json_object_get(server, "backup");
    const char *failure = json_object_get(backup, "scheduled")
                              ? text_of(backup, "last_error")
                              : text_of(json_object_get(backup, "report"), "error"); /* 0.2 */

    warn(findings, server, "",
         text_of(json_array_get(json_object_get(health, "errors"), 0), "error"), true);
    warn_of_health(findings, server, health);
    if (failure[0])
        warn(findings, server,
             number_of(backup, "exit_code") == 1 ? "" : "the last backup failed: ", failure, false);
    else if (json_is_true(json_object_get(backup, "overdue")))
        warn(findings, server, "", "the backup is overdue", false);
    else if (number_of(backup, "exit_code"))
        warn(findings, server, "", "the last backup found corrupt data; run holdwater check-store",
             false);
}

/* ---- logins ---- */

typedef struct LoginKind {
    const char *member, *what;
    bool is_regional; /* each region may have its own */
} LoginKind;

static const LoginKind KINDS[] = {
    {"users", "users, passwords or permissions", false},
    {"s3", "keys in the s3 block", true},
    {"monitor", "monitoring token", true},
    {"route", "password for routes", true},
};

static const json_t *sum_of(const json_t *server, const LoginKind *kind) {
    return json_object_get(json_object_get(server, "logins"), kind->member);
}

static bool lacks_majority(const json_t *server, const json_t *servers, const LoginKind *kind) {
    size_t all = 0, equal = 0;

    for (size_t i = 0; sum_of(server, kind) && i < json_array_size(servers); i++) {
        const json_t *other = json_array_get(servers, i);
        if (!sum_of(other, kind) ||
            (kind->is_regional && !has_text(other, "cluster", text_of(server, "cluster"))))
            continue;
        all++;
        equal += json_equal(sum_of(server, kind), sum_of(other, kind)) != 0;
    }
    return all > 0 && 2 * equal <= all;
}

static void compare_kind(json_t *findings, const json_t *servers, const LoginKind *kind) {
    const bool is_route = strcmp(kind->member, "route") == 0;

    for (size_t i = 0; i < json_array_size(servers); i++)
        if (lacks_majority(json_array_get(servers, i), servers, kind))
            status_add_finding(
                findings,
                finding_of(is_route ? "route_passwords_differ" : "logins_differ", "warning",
                           json_sprintf("the logins differ from other servers' (%s)", kind->what),
                           "Give all servers the same, and reload them.", is_route),
                json_array_get(servers, i));
}

void status_compare_logins(json_t *findings, json_t *servers) {
    for (size_t i = json_array_size(findings); i-- > 0;)
        if (has_text(json_array_get(findings, i), "kind", "logins_differ") ||
            has_text(json_array_get(findings, i), "kind", "route_passwords_differ"))
            json_array_remove(findings, i);
    for (size_t i = 0; i < sizeof KINDS / sizeof KINDS[0]; i++)
        compare_kind(findings, servers, &KINDS[i]);
    for (size_t i = 0; i < json_array_size(servers); i++)
        json_object_del(json_array_get(servers, i), "logins");
}
