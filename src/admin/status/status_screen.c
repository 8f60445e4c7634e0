#include "admin/status/status_screen.h"

#include <string.h>

#include "admin/status/status_report.h"
#include "admin/terminal.h"
#include "cli/printable.h"
#include "proto/timefmt.h"

/* What exceeds these is only counted. */
enum { SERVERS_MAX = 12, CAUSES_MAX = 4, WARNINGS_MAX = 4, NAMES_MAX = 3 };

/* All output goes through here. Long lines are not wrapped: they hold commands to copy. */
__attribute__((format(printf, 2, 3))) static void line(Buf *out, const char *format, ...) {
    Buf text = {0};
    va_list args;

    va_start(args, format);
    buf_vprintf(&text, format, args);
    va_end(args);
    printable_write(out, buf_slice(&text));
    buf_append_char(out, '\n');
    buf_done(&text);
}

static const char *plural(size_t count) {
    return count == 1 ? "" : "s";
}

/* "A > X, A > Y and 7 more". list: streams, or names. Replaces the text of scratch. */
static const char *names_of(Buf *scratch, const json_t *list, size_t total) {
    size_t i = 0;

    buf_clear(scratch);
    for (const json_t *each; i < NAMES_MAX && (each = json_array_get(list, i)); i++) {
        buf_printf(scratch, "%s", i ? ", " : "");
        if (json_is_string(each))
            buf_printf(scratch, "%s", json_string_value(each));
        else
            buf_printf(scratch, "%s > %s", text_of(each, "account"),
                       text_of(each, json_object_get(each, "stream") ? "stream" : "name"));
    }
    if (total > i)
        buf_printf(scratch, " and %zu more", total - i);
    return buf_text(scratch);
}

/* ---- servers ---- */

typedef enum Column { NAME, CLUSTER, STATE, RELEASE, REPLICAS, STORED, BACKUP, COLUMNS } Column;

static void write_backup(Buf *out, const json_t *backup, const char *now) {
    int64_t then_ns, now_ns;

    if (!json_object_get(backup, "scheduled")) { /* no answer, or one of release 0.2 */
        buf_append_lit(out, "unknown");
        return;
    }
    if (time_parse(slice_of_text(text_of(backup, "last_success")), &then_ns) == OK && then_ns > 0 &&
        time_parse(slice_of_text(now), &now_ns) == OK) {
        uptime_write(out, now_ns > then_ns ? now_ns - then_ns : 0);
        buf_append_lit(out, " ago");
    } else {
        buf_append_lit(out, "never");
    }
    if (json_is_true(json_object_get(backup, "overdue")))
        buf_append_lit(out, ", overdue");
    if (json_is_true(json_object_get(backup, "running")))
        buf_append_lit(out, ", one is running");
    if (!json_is_true(json_object_get(backup, "scheduled")))
        buf_append_lit(out, ", not scheduled");
}

static void fill_row(Buf row[COLUMNS], const json_t *report, const json_t *server) {
    const bool leads = strcmp(text_of(report, "meta_leader"), text_of(server, "name")) == 0;
    const char *state = text_of(server, "state");

    if (strcmp(state, "online") == 0 && !json_object_get(server, "health"))
        state = "no answer";
    buf_printf(&row[NAME], "%s", text_of(server, "name"));
    buf_printf(&row[CLUSTER], "%s", text_of(server, "cluster"));
    buf_printf(&row[STATE], "%s%s", state, leads ? ", meta leader" : "");
    buf_printf(&row[RELEASE], "%s", text_of(server, "release"));
    if (json_object_get(server, "replicas"))
        buf_append_i64(&row[REPLICAS], number_of(server, "replicas"));
    if (json_object_get(server, "storage"))
        terminal_write_bytes(&row[STORED], number_of(server, "storage"));
    write_backup(&row[BACKUP], json_object_get(server, "backup"), text_of(report, "now"));
}

/* rows[0] is the heading. A column without values is left out. Frees the cells. */
static void write_table(Buf *out, Buf rows[][COLUMNS], size_t count) {
    size_t widths[COLUMNS] = {0};

    for (Column column = 0; column < COLUMNS; column++)
        for (size_t i = count; i-- > 0;)
            if (rows[i][column].len > widths[column] && (i > 0 || widths[column]))
                widths[column] = rows[i][column].len;
    for (size_t i = 0; i < count; i++) {
        Buf text = {0};
        for (Column column = 0; column < COLUMNS; column++) {
            if (widths[column])
                buf_printf(&text, "%-*s  ", (int)widths[column], buf_text(&rows[i][column]));
            buf_done(&rows[i][column]);
        }
        line(out, "%.*s", SLICE_ARG(slice_trim(buf_slice(&text))));
        buf_done(&text);
    }
}

static void write_servers(Buf *out, const json_t *report) {
    static const char *const headings[COLUMNS] = {"SERVER",   "CLUSTER", "STATE",      "RELEASE",
                                                  "REPLICAS", "STORED",  "LAST BACKUP"};
    const json_t *servers = json_object_get(report, "servers");
    Buf rows[1 + SERVERS_MAX][COLUMNS] = {0};
    size_t shown = 0;

    if (json_array_size(servers) == 0) {
        line(out, "This server has not joined the cluster. Check its routes, or ask another.");
        return;
    }
    for (Column column = 0; column < COLUMNS; column++)
        buf_printf(&rows[0][column], "%s", headings[column]);
    for (int online = 0; online <= 1; online++) /* those in trouble come first */
        for (size_t i = 0; i < json_array_size(servers) && shown < SERVERS_MAX; i++)
            if ((strcmp(text_of(json_array_get(servers, i), "state"), "online") == 0) == online)
                fill_row(rows[++shown], report, json_array_get(servers, i));
    write_table(out, rows, 1 + shown);
    if (shown < json_array_size(servers))
        line(out, "and %zu more; see --json", json_array_size(servers) - shown);
}

/* ---- trouble ---- */

/* Lists of streams by "state: cause", the worst first. */
static json_t *group_by_cause(const json_t *streams) {
    json_t *groups = json_object();
    Buf key = {0};

    for (size_t i = 0; i < json_array_size(streams); i++) {
        json_t *stream = json_array_get(streams, i);
        buf_clear(&key);
        buf_printf(&key, "%s: %s", text_of(stream, "state"), text_of(stream, "cause"));
        if (!json_object_get(groups, buf_text(&key)))
            json_object_set_new(groups, buf_text(&key), json_array());
        json_array_append(json_object_get(groups, buf_text(&key)), stream);
    }
    buf_done(&key);
    return groups;
}

static void write_remedy(Buf *out, const json_t *streams, const char *summary) {
    const char *remedy = text_of(json_array_get(streams, 0), "remedy");
    bool is_shared = true;

    for (size_t i = 1; i < json_array_size(streams); i++)
        is_shared &= strcmp(text_of(json_array_get(streams, i), "remedy"), remedy) == 0;
    if (!is_shared)
        line(out, "  For the first (--json has the others): %s", remedy);
    else if (!strstr(summary, remedy))
        line(out, "  %s", remedy);
}

static void write_streams(Buf *out, const json_t *report, Buf *scratch) {
    json_auto_t *groups = group_by_cause(json_object_get(report, "streams"));
    json_int_t left = number_of(report, "offline") + number_of(report, "no_quorum") +
                      number_of(report, "held") + number_of(report, "under_replicated");
    void *at = json_object_iter(groups);

    for (int i = 0; at && i < CAUSES_MAX; i++, at = json_object_iter_next(groups, at)) {
        const json_t *streams = json_object_iter_value(at);
        const size_t count = json_array_size(streams);
        line(out, "%zu stream%s %s", count, plural(count), json_object_iter_key(at));
        line(out, "  %s", names_of(scratch, streams, count));
        write_remedy(out, streams, text_of(report, "summary"));
        left -= (json_int_t)count;
    }
    if (left > 0)
        line(out, "%lld more in trouble; see --json or /clusterz", (long long)left);
}

static void write_single_copies(Buf *out, const json_t *report, Buf *scratch) {
    const size_t count = (size_t)number_of(report, "single_copy_count");

    if (count == 0)
        return;
    line(out, "%zu stream%s with one copy: %s", count, plural(count),
         names_of(scratch, json_object_get(report, "single_copy_streams"), count));
    line(out, "  %s", text_of(report, "single_copy_remedy"));
}

static void write_warnings(Buf *out, const json_t *warnings, Buf *scratch) {
    size_t i = 0;

    for (const json_t *each; i < WARNINGS_MAX && (each = json_array_get(warnings, i)); i++) {
        const json_t *servers = json_object_get(each, "servers");
        line(out, "Warning for %s: %s", names_of(scratch, servers, json_array_size(servers)),
             text_of(each, "text"));
    }
    if (i < json_array_size(warnings))
        line(out, "and %zu more; see --json", json_array_size(warnings) - i);
}

static const char *answer_on_taking_away(const json_t *report) {
    const size_t servers = json_array_size(json_object_get(report, "servers"));

    if (json_is_true(json_object_get(report, "may_take_server_away")))
        return "Yes, one. Its streams with fewer than three replicas stop meanwhile.";
    if (!json_is_true(json_object_get(report, "clustered")))
        return "No: this is a single server, with the only copy of each stream.";
    if (servers > 0 && servers < TOLERANT_SERVERS_MIN)
        return "No: the rest would have no majority.";
    return "No, not until the above is resolved.";
}

/* out holds the servers' advice. They do not know that env.sh selects the application's user. */
static void write_help(Buf *out, const json_t *report, const char *operator_dir) {
    const char *status = text_of(report, "status");

    if (operator_dir &&
        (strstr(buf_text(out), "`nats server ") || strstr(buf_text(out), "$JS.API.META.")))
        line(out, "`nats server` and $JS.API.META requests need --context \"%s/nats-system.json\"",
             operator_dir);
    if (strcmp(status, "degraded") == 0 || strcmp(status, "outage") == 0)
        line(out, "How to recover: docs/operations/recovery.md (in /usr/share/doc/holdwater)");
}

void status_screen_write(Buf *out, const json_t *report, const char *operator_dir) {
    Buf scratch = {0};

    line(out, "Status: %s, as %s sees it", text_of(report, "status"), text_of(report, "asked"));
    if (text_of(report, "summary")[0])
        line(out, "%s", text_of(report, "summary"));
    if (text_of(report, "summary")[0] && !text_of(report, "meta_leader")[0])
        line(out, "%s may only be cut off: ask another server with --server before you act.",
             text_of(report, "asked"));
    buf_append_char(out, '\n');
    write_servers(out, report);
    buf_append_char(out, '\n');
    write_streams(out, report, &scratch);
    write_single_copies(out, report, &scratch);
    write_warnings(out, json_object_get(report, "warnings"), &scratch);
    write_help(out, report, operator_dir);
    line(out, "May a server be taken away? %s", answer_on_taking_away(report));
    buf_done(&scratch);
}
