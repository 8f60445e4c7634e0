#include "admin/status/status_screen.h"

#include <string.h>

#include "admin/status/status_report.h"
#include "admin/terminal.h"
#include "cli/printable.h"
#include "io/path_check.h"
#include "proto/timefmt.h"

/* What exceeds these is only counted. */
enum { SERVERS_MAX = 12, FINDINGS_MAX = 12, NAMES_MAX = 3, MOVES_MAX = 4, LOSSES_MAX = 4 };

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

typedef enum Column {
    NAME,
    CLUSTER,
    STATE,
    RELEASE,
    REPLICAS,
    STORED,
    DISK,
    MEMORY,
    BACKUP,
    COLUMNS
} Column;

/* False: either is no time. */
static bool write_age(Buf *out, const char *then, const char *now) {
    int64_t then_ns, now_ns;

    if (time_parse(slice_of_text(then), &then_ns) != OK || then_ns <= 0 ||
        time_parse(slice_of_text(now), &now_ns) != OK)
        return false;
    uptime_write(out, now_ns > then_ns ? now_ns - then_ns : 0);
    return true;
}

static void write_backup(Buf *out, const json_t *backup, const char *now) {
    if (!json_object_get(backup, "scheduled")) { /* no answer, or one of release 0.2 */
        buf_append_lit(out, "unknown");
        return;
    }
    if (write_age(out, text_of(backup, "last_success"), now))
        buf_append_lit(out, " ago");
    else
        buf_append_lit(out, "never");
    if (json_is_true(json_object_get(backup, "overdue")))
        buf_append_lit(out, ", overdue");
    if (json_is_true(json_object_get(backup, "running")))
        buf_append_lit(out, ", one is running");
    if (!json_is_true(json_object_get(backup, "scheduled")))
        buf_append_lit(out, ", not scheduled");
    const long long left_out = number_of(backup, "streams_left_out");
    if (left_out)
        buf_printf(out, ", without %lld stream%s", left_out, left_out == 1 ? "" : "s");
}

/* "42% of 1.5 GiB" */
static void write_share(Buf *out, json_int_t used, json_int_t size) {
    if (size <= 0)
        return;
    buf_printf(out, "%d%% of ", used < size ? (int)(100 * (double)used / (double)size) : 100);
    terminal_write_bytes(out, size);
}

static void fill_row(Buf row[COLUMNS], const json_t *report, const json_t *server) {
    const bool leads = strcmp(text_of(report, "meta_leader"), text_of(server, "name")) == 0;
    const char *state = text_of(server, "state");
    const json_t *use = json_object_get(server, "use");

    if (strcmp(state, "online") == 0 && !json_object_get(server, "health") &&
        !json_object_get(report, "only_clusterz"))
        state = "no answer";
    buf_printf(&row[NAME], "%s", text_of(server, "name"));
    buf_printf(&row[CLUSTER], "%s", text_of(server, "cluster"));
    buf_printf(&row[STATE], "%s", state);
    if (json_object_get(server, "down_since")) {
        buf_printf(&row[STATE], " for %s",
                   json_object_get(server, "down_longer") ? "at least " : "");
        (void)write_age(&row[STATE], text_of(server, "down_since"), text_of(report, "now"));
    }
    buf_printf(&row[STATE], "%s%s", json_object_get(server, "evacuated") ? ", evacuated" : "",
               leads ? ", meta leader" : "");
    buf_printf(&row[RELEASE], "%s", text_of(server, "release"));
    if (json_object_get(server, "replicas"))
        buf_append_i64(&row[REPLICAS], number_of(server, "replicas"));
    if (json_object_get(server, "storage"))
        terminal_write_bytes(&row[STORED], number_of(server, "storage"));
    write_share(&row[DISK], number_of(use, "disk_used_bytes"), number_of(use, "disk_size_bytes"));
    write_share(&row[MEMORY], number_of(use, "memory_used_bytes"),
                number_of(use, "memory_limit_bytes"));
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
    static const char *const headings[COLUMNS] = {"SERVER",  "CLUSTER",  "STATE",
                                                  "RELEASE", "REPLICAS", "STORED",
                                                  "DISK",    "MEMORY",   "LAST BACKUP"};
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

/* It writes nothing if no server has that port. */
static void write_redis(Buf *out, const json_t *servers, Buf *scratch) {
    json_auto_t *names = json_array();
    long long connections = 0, commands = 0, refused = 0;

    for (size_t i = 0; i < json_array_size(servers); i++) {
        const json_t *server = json_array_get(servers, i);
        const json_t *redis = json_object_get(server, "redis");
        if (redis)
            json_array_append(names, json_object_get(server, "name"));
        connections += number_of(redis, "connections");
        commands += number_of(redis, "commands");
        refused += number_of(redis, "refused_commands");
    }
    if (json_array_size(names))
        line(out, "Redis port of %s: %lld connection%s, %lld command%s, %lld refused%s",
             names_of(scratch, names, json_array_size(names)), connections,
             plural((size_t)connections), commands, plural((size_t)commands), refused,
             refused ? " (/metrics names them)" : "");
}

/* ---- findings ---- */

static bool has_word(const char *text, const char *word) {
    for (Slice rest = slice_of_text(text), each; slice_cut(&rest, ' ', &each);)
        if (slice_equal(each, slice_of_text(word)))
            return true;
    return false;
}

/* The servers are left out if the text names them. */
static void write_label(Buf *out, const json_t *finding, Buf *scratch) {
    const json_t *servers = json_object_get(finding, "servers");
    const char *severity = text_of(finding, "severity");
    bool are_named = true;

    buf_printf(out, "%s",
               strcmp(severity, "critical") == 0 ? "Critical"
               : strcmp(severity, "info") == 0   ? "Note"
                                                 : "Warning");
    for (size_t i = 0; i < json_array_size(servers); i++) {
        const char *name = json_string_value(json_array_get(servers, i));
        are_named &= name && has_word(text_of(finding, "text"), name);
    }
    if (!are_named)
        buf_printf(out, " for %s", names_of(scratch, servers, json_array_size(servers)));
}

/* A step is shown once, and a note takes one line. */
static void write_findings(Buf *out, const json_t *findings, Buf *scratch) {
    Buf label = {0}, steps = {0};
    size_t i = 0;

    for (const json_t *each; i < FINDINGS_MAX && (each = json_array_get(findings, i)); i++) {
        const char *next = text_of(each, "next");
        buf_clear(&label);
        write_label(&label, each, scratch);
        if (strcmp(text_of(each, "severity"), "info") == 0) {
            line(out, "%s: %s. %s", buf_text(&label), text_of(each, "text"), next);
            continue;
        }
        line(out, "%s: %s", buf_text(&label), text_of(each, "text"));
        if (!strstr(buf_text(&steps), next))
            line(out, "  %s", next);
        buf_printf(&steps, "%s\n", next);
    }
    if (i < json_array_size(findings))
        line(out, "and %zu more; see --json", json_array_size(findings) - i);
    buf_done(&label);
    buf_done(&steps);
}

/* ---- moves and losses ---- */

static void write_moves(Buf *out, const json_t *report, Buf *scratch) {
    const json_t *move;
    const size_t count = (size_t)number_of(report, "move_count");

    if (count)
        line(out, "%zu stream%s being moved%s:", count, plural(count),
             count > MOVES_MAX ? ", among them" : "");
    for (size_t i = 0;
         i < MOVES_MAX && (move = json_array_get(json_object_get(report, "moves"), i)); i++) {
        const char *from = text_of(move, "from"), *to = text_of(move, "to");
        buf_clear(scratch);
        terminal_write_bytes(scratch, number_of(move, "bytes"));
        buf_append_lit(scratch, ", for ");
        (void)write_age(scratch, text_of(move, "since"), text_of(report, "now"));
        line(out, "  %s > %s%s%s%s%s, %s", text_of(move, "account"), text_of(move, "stream"),
             from[0] ? " from " : "", from, to[0] ? " to " : "", to, buf_text(scratch));
    }
}

/* Nothing if all would go on. */
static void write_effects(Buf *out, const json_t *loss, Buf *scratch) {
    static const struct {
        const char *member, *text;
    } effects[] = {
        {"no_copy", "would have NO current copy"},
        {"only_read_replica", "would have only a read replica, without the last writes"},
        {"no_majority", "would stop"},
    };

    for (size_t i = 0; i < sizeof effects / sizeof effects[0]; i++) {
        const json_t *set = json_object_get(loss, effects[i].member);
        const size_t count = (size_t)number_of(set, "count");
        if (count)
            buf_printf(out, "%s%zu stream%s %s (%s)", out->len ? "; " : "", count, plural(count),
                       effects[i].text, names_of(scratch, json_object_get(set, "streams"), count));
    }
    if (json_is_true(json_object_get(loss, "stops_meta_group")))
        buf_printf(out, "%sno stream could be created or changed", out->len ? "; " : "");
}

/* Those that take the last copy of a stream come first. */
static void write_losses_of(Buf *out, const json_t *losses, const char *kind, Buf *scratch) {
    size_t all = 0, harmful = 0;
    Buf effects = {0};

    for (int leaves_copies = 0; leaves_copies <= 1; leaves_copies++) {
        for (size_t i = 0; i < json_array_size(losses); i++) {
            const json_t *loss = json_array_get(losses, i);
            if (strcmp(text_of(loss, "kind"), kind) != 0 ||
                (number_of(json_object_get(loss, "no_copy"), "count") == 0) != leaves_copies)
                continue;
            all++;
            buf_clear(&effects);
            write_effects(&effects, loss, scratch);
            if (effects.len && harmful++ < LOSSES_MAX)
                line(out, "  %s %s: %s", kind, text_of(loss, "name"), buf_text(&effects));
        }
    }
    if (harmful > LOSSES_MAX)
        line(out, "  and %zu more; see --json", harmful - LOSSES_MAX);
    else if (harmful < all)
        line(out, "  any %s %s: nothing", harmful ? "other" : "one", kind);
    buf_done(&effects);
}

static void write_losses(Buf *out, const json_t *losses, Buf *scratch) {
    if (losses)
        line(out, "What would you lose with");
    write_losses_of(out, losses, "server", scratch);
    write_losses_of(out, losses, "zone", scratch);
    write_losses_of(out, losses, "region", scratch);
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
    const bool needs_recovery = strcmp(status, "degraded") == 0 || strcmp(status, "outage") == 0;

    if (operator_dir && (needs_recovery || strstr(buf_text(out), "`nats server ")))
        line(out,
             "`nats server` and requests in the system account need --context "
             "\"%s/nats-system.json\"",
             operator_dir);
    if (needs_recovery && path_state("/usr/share/doc/holdwater") != PATH_ABSENT)
        line(out, "How to recover: docs/operations/recovery.md (in /usr/share/doc/holdwater)");
    else if (needs_recovery)
        line(out, "How to recover: docs/operations/recovery.md");
}

/* The status `warning` also stands for critical findings that stop no stream. */
static void write_headline(Buf *out, const json_t *report) {
    const json_t *findings = json_object_get(report, "findings");
    const char *status = text_of(report, "status"), *asked = text_of(report, "asked");
    size_t count = 0;

    for (size_t i = 0; i < json_array_size(findings); i++)
        count += strcmp(text_of(json_array_get(findings, i), "severity"), "critical") == 0;
    if (count && strcmp(status, "warning") == 0)
        line(out, "Status: warning with %zu CRITICAL finding%s, as %s sees it", count,
             plural(count), asked);
    else
        line(out, "Status: %s, as %s sees it", status, asked);
}

void status_screen_write(Buf *out, const json_t *report, const char *operator_dir) {
    const bool is_restoring = strcmp(text_of(report, "status"), "restoring") == 0;
    Buf scratch = {0};

    write_headline(out, report);
    if (json_is_true(json_object_get(report, "clustered")) && !text_of(report, "meta_leader")[0] &&
        !is_restoring)
        line(out, "%s may only be cut off: ask another server with --server before you act.",
             text_of(report, "asked"));
    buf_append_char(out, '\n');
    write_servers(out, report);
    write_redis(out, json_object_get(report, "servers"), &scratch);
    buf_append_char(out, '\n');
    write_findings(out, json_object_get(report, "findings"), &scratch);
    write_moves(out, report, &scratch);
    if (!is_restoring)
        write_losses(out, json_object_get(report, "losses"), &scratch);
    write_help(out, report, operator_dir);
    line(out, "May a server be taken away? %s", answer_on_taking_away(report));
    buf_done(&scratch);
}
