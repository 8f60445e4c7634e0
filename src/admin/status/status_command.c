#include "admin/status/status_command.h"

#include <stdio.h>
#include <string.h>

#include "admin/admin_connect.h"
#include "admin/status/status_report.h"
#include "admin/status/status_screen.h"
#include "cli/printable.h"

enum { EXIT_OK, EXIT_DEGRADED, EXIT_UNKNOWN, EXIT_OUTAGE };

static int exit_code_of(const char *status) {
    if (strcmp(status, "ok") == 0)
        return EXIT_OK;
    if (strcmp(status, "warning") == 0 || strcmp(status, "degraded") == 0)
        return EXIT_DEGRADED;
    return strcmp(status, "outage") == 0 ? EXIT_OUTAGE : EXIT_UNKNOWN;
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

int status_command_run(const Arguments *arguments) {
    Admin admin = admin_from_flags(arguments, "holdwater status");
    Buf screen = {0};

    json_auto_t *report = take_report(&admin);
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
    return is_written ? exit_code_of(text_of(report, "status")) : EXIT_UNKNOWN;
}
