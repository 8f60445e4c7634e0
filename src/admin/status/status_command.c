#include "admin/status/status_command.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "admin/admin_connect.h"
#include "admin/status/status_report.h"
#include "admin/status/status_screen.h"
#include "cli/printable.h"
#include "io/clock.h"
#include "proto/timefmt_period.h"

enum { EXIT_OK, EXIT_DEGRADED, EXIT_UNKNOWN, EXIT_OUTAGE };

#define WAIT_DEFAULT "10m"
enum {
    POLL_MS = 500,
    /* A server's view is up to a second old, so it may not show a restart yet. The answer of --wait
     * has to stay the same for so long. */
    STEADY_MS = 1500,
};

static int exit_code_of(const char *status) {
    if (strcmp(status, "ok") == 0)
        return EXIT_OK;
    if (strcmp(status, "warning") == 0 || strcmp(status, "degraded") == 0)
        return EXIT_DEGRADED;
    return strcmp(status, "outage") == 0 || strcmp(status, "restoring") == 0 ? EXIT_OUTAGE
                                                                             : EXIT_UNKNOWN;
}

static json_t *take_report(Admin *admin) {
    json_t *report = admin_connect(admin, ADMIN_SYSTEM) ? status_report_take(&admin->side) : NULL;
    Buf error = {0};

    if (report)
        return report;
    printable_write(&error, buf_slice(&admin->error));
    report = json_pack("{sssbss}", "status", "unknown", "may_take_server_away", false, "error",
                       buf_text(&error));
    buf_done(&error);
    return report;
}

static bool may_take_away(const json_t *report) {
    return json_is_true(json_object_get(report, "may_take_server_away"));
}

/* As with a wrong login, a file that cannot be read, or a single server that runs. */
static bool is_wait_in_vain(Admin *admin, const json_t *report) {
    const Side *side = &admin->side;

    if (!json_object_get(report, "error"))
        return json_is_false(json_object_get(report, "clustered")) &&
               exit_code_of(text_of(report, "status")) <= EXIT_DEGRADED;
    if (side->connection)
        return !admin_check_system_user(admin);
    return side->open_status == NATS_OK || side->open_status == NATS_CONNECTION_AUTH_FAILED;
}

/* Each look has a new connection, so that a server that is cut off does not give all answers. */
static json_t *await_report(Admin *admin, const char *limit, int64_t limit_ns) {
    const Admin unconnected = *admin;
    const uint64_t end_ns = clock_mono_ns() + (uint64_t)limit_ns;
    bool is_quiet = !isatty(STDERR_FILENO);

    for (uint64_t steady_ns = 0;; nats_Sleep(POLL_MS)) {
        json_auto_t *report = take_report(admin);
        const uint64_t now_ns = clock_mono_ns();
        if (!may_take_away(report))
            steady_ns = 0;
        else if (!steady_ns)
            steady_ns = now_ns + (uint64_t)STEADY_MS * NS_PER_MS;
        if (now_ns >= (steady_ns ? steady_ns : end_ns) || is_wait_in_vain(admin, report))
            return json_incref(report);
        if (!steady_ns && !is_quiet) {
            print_safely(stderr, "Waiting up to %s until a server may be taken away. %s\n", limit,
                         text_of(report, "error"));
            is_quiet = true;
        }
        admin_close(admin);
        *admin = unconnected;
    }
}

static int exit_code_after_wait(const json_t *report) {
    const int code = exit_code_of(text_of(report, "status"));

    if (may_take_away(report))
        return EXIT_OK;
    return code == EXIT_OK ? EXIT_DEGRADED : code;
}

int status_command_run(const Arguments *arguments) {
    Admin admin = admin_from_flags(arguments, "holdwater status");
    const char *limit = flag_text(arguments, "wait");
    int64_t limit_ns = 0;
    Buf screen = {0};

    if (limit && !limit[0])
        limit = WAIT_DEFAULT;
    if (limit && period_parse(slice_of_text(limit), &limit_ns) != OK)
        return arguments_refuse(arguments, "--wait takes a time such as 90s or 1h");
    json_auto_t *report = limit ? await_report(&admin, limit, limit_ns) : take_report(&admin);
    const int code = limit ? exit_code_after_wait(report) : exit_code_of(text_of(report, "status"));
    if (flag_is_given(arguments, "json")) {
        (void)json_dumpf(report, stdout, JSON_COMPACT | JSON_ENSURE_ASCII);
        (void)putchar('\n');
    } else if (json_object_get(report, "error")) {
        (void)fprintf(stderr, "Status: unknown: %s\n", text_of(report, "error"));
    } else {
        status_screen_write(&screen, report, admin.operator_dir);
        (void)fputs(buf_text(&screen), stdout);
    }
    const bool is_written = fflush(stdout) == 0 && !ferror(stdout);
    buf_done(&screen);
    admin_close(&admin);
    (void)nats_CloseAndWait(SIDE_CLOSE_MS);
    return is_written ? code : EXIT_UNKNOWN;
}
