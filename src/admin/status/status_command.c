#include "admin/status/status_command.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "admin/admin_connect.h"
#include "admin/status/status_page.h"
#include "admin/status/status_report.h"
#include "admin/status/status_screen.h"
#include "base/mem.h"
#include "cli/printable.h"
#include "io/clock.h"
#include "io/disk.h"
#include "proto/timefmt_period.h"

enum { EXIT_OK, EXIT_DEGRADED, EXIT_UNKNOWN, EXIT_OUTAGE };

#define WAIT_DEFAULT "10m"
enum {
    CREDENTIALS_BYTES_MAX = 16 * 1024 * 1024,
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

/* Whom the command asks. */
typedef struct Source {
    Admin admin;
    const char *config_file; /* not NULL: its monitoring port, and admin has only the error */
    bool is_hopeless;        /* a failure would come again, as with a wrong login or file */
} Source;

static json_t *ask_as_user(Source *source) {
    Admin *admin = &source->admin;

    if (!admin_connect(admin, ADMIN_SYSTEM)) {
        source->is_hopeless = admin->side.open_status == NATS_OK ||
                              admin->side.open_status == NATS_CONNECTION_AUTH_FAILED;
        return NULL;
    }
    return status_report_take(&admin->side);
}

static json_t *take_report(Source *source) {
    Admin *admin = &source->admin;
    json_t *report = source->config_file ? status_page_take(source->config_file, &admin->error,
                                                            &source->is_hopeless)
                                         : ask_as_user(source);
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

/* A single server that runs can never be spared. */
static bool is_wait_in_vain(Source *source, const json_t *report) {
    if (!json_object_get(report, "error"))
        return json_is_false(json_object_get(report, "clustered")) &&
               exit_code_of(text_of(report, "status")) <= EXIT_DEGRADED;
    return source->admin.side.connection ? !admin_check_system_user(&source->admin)
                                         : source->is_hopeless;
}

/* Each look has a new connection, so that a server that is cut off does not give all answers. */
static json_t *await_report(Source *source, const char *limit, int64_t limit_ns) {
    const Source unconnected = *source;
    const uint64_t end_ns = clock_mono_ns() + (uint64_t)limit_ns;
    bool is_quiet = !isatty(STDERR_FILENO);

    for (uint64_t steady_ns = 0;; nats_Sleep(POLL_MS)) {
        json_auto_t *report = take_report(source);
        const uint64_t now_ns = clock_mono_ns();
        if (!may_take_away(report))
            steady_ns = 0;
        else if (!steady_ns)
            steady_ns = now_ns + (uint64_t)STEADY_MS * NS_PER_MS;
        if (now_ns >= (steady_ns ? steady_ns : end_ns) || is_wait_in_vain(source, report))
            return json_incref(report);
        if (!steady_ns && !is_quiet) {
            print_safely(stderr, "Waiting up to %s until a server may be taken away. %s\n", limit,
                         text_of(report, "error"));
            is_quiet = true;
        }
        admin_close(&source->admin);
        *source = unconnected;
    }
}

static int exit_code_after_wait(const json_t *report) {
    const int code = exit_code_of(text_of(report, "status"));

    if (may_take_away(report))
        return EXIT_OK;
    return code == EXIT_OK ? EXIT_DEGRADED : code;
}

/* Earlier releases took -c for --creds. Such a file has a JWT below a line of dashes. */
static bool is_credentials_file(const char *path) {
    char *text;
    size_t len;

    if (disk_read_file(path, CREDENTIALS_BYTES_MAX, &text, &len) != OK)
        return false;
    bool is_found = false, follows_dashes = false;
    for (Slice rest = slice_from(text, len), line; !is_found && slice_cut(&rest, '\n', &line);) {
        line = slice_trim(line);
        is_found = follows_dashes && slice_starts_with(line, LIT("eyJ"));
        follows_dashes = line.len ? slice_ends_with(line, LIT("---")) : follows_dashes;
    }
    explicit_bzero(text, len);
    mem_free(text);
    return is_found;
}

int status_command_run(const Arguments *arguments) {
    Source source = {admin_from_flags(arguments, "holdwater status"),
                     flag_text(arguments, "config")};
    const char *limit = flag_text(arguments, "wait");
    int64_t limit_ns = 0;
    Buf screen = {0};

    if (source.config_file && is_credentials_file(source.config_file)) {
        source.admin.side.creds = source.config_file;
        source.config_file = NULL;
    }
    if (source.config_file && (source.admin.side.urls || source.admin.operator_dir))
        return arguments_refuse(arguments,
                                "-c names a server's configuration, or credentials. A "
                                "configuration does not go with --server or --operator-dir");
    if (limit && !limit[0])
        limit = WAIT_DEFAULT;
    if (limit && period_parse(slice_of_text(limit), &limit_ns) != OK)
        return arguments_refuse(arguments, "--wait takes a time such as 90s or 1h");
    json_auto_t *report = limit ? await_report(&source, limit, limit_ns) : take_report(&source);
    const int code = limit ? exit_code_after_wait(report) : exit_code_of(text_of(report, "status"));
    if (flag_is_given(arguments, "json")) {
        (void)json_dumpf(report, stdout, JSON_COMPACT | JSON_ENSURE_ASCII);
        (void)putchar('\n');
    } else if (json_object_get(report, "error")) {
        (void)fprintf(stderr, "Status: unknown: %s\n", text_of(report, "error"));
    } else {
        status_screen_write(&screen, report, source.admin.operator_dir);
        (void)fputs(buf_text(&screen), stdout);
    }
    const bool is_written = fflush(stdout) == 0 && !ferror(stdout);
    buf_done(&screen);
    admin_close(&source.admin);
    (void)nats_CloseAndWait(SIDE_CLOSE_MS);
    return is_written ? code : EXIT_UNKNOWN;
}
