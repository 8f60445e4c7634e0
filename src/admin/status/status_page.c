#include "admin/status/status_page.h"

#include <string.h>
#include <sys/wait.h>

#include "admin/server_program.h"
#include "admin/status/status_report.h"

enum { EXIT_NO_ANSWER = 1, READ_BYTES = 64 * 1024 };

/* Returns the exit code of print-clusterz (command/clusterz_command.h), or -1. */
static int run_server_program(const char *config_file, Buf *out) {
    const char *const words[] = {"holdwater", "print-clusterz", "--", config_file, NULL};
    FILE *output = NULL;
    pid_t child = 0;
    int end = 0;

    const int error = server_program_start(words, &child, &output);
    while (!error && !feof(output) && !ferror(output)) {
        const size_t len = fread(buf_reserve(out, READ_BYTES), 1, READ_BYTES, output);
        out->len += len;
    }
    if (output)
        (void)fclose(output);
    if (child > 0 && waitpid(child, &end, 0) == child && WIFEXITED(end) && !error)
        return WEXITSTATUS(end);
    buf_clear(out);
    buf_printf(out, "cannot run holdwater beside holdwater-client: %s",
               error ? strerror(error) : "it was ended by a signal");
    return -1;
}

json_t *status_page_take(const char *config_file, Buf *out_error, bool *out_is_final) {
    Buf output = {0};
    const int code = run_server_program(config_file, &output);
    json_auto_t *view = code == 0 ? json_loadb(output.ptr, output.len, JSON_ALLOW_NUL, NULL) : NULL;
    const json_t *page = json_object_get(view, "data");

    *out_is_final = code != EXIT_NO_ANSWER;
    if (code != 0)
        buf_append(out_error, slice_trim(buf_slice(&output)));
    else if (!json_object_get(page, "server_id"))
        buf_append_lit(out_error, "the answer is not that of a monitoring port");
    else if (!json_object_get(page, "findings"))
        buf_append_lit(out_error, "-c needs a running server of release 0.5 or later. "
                                  "Use --operator-dir");
    buf_done(&output);
    if (out_error->len)
        return NULL;
    json_t *viewer = json_object_get(view, "server");
    json_object_set(viewer, "time", json_object_get(page, "now"));
    if (!text_of(viewer, "name")[0])
        json_object_set(viewer, "name", json_object_get(page, "server_id"));
    return status_report_of_page(view);
}
