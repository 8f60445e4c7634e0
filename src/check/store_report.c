#include "check/store_report.h"

#include <errno.h>

#include "check/check_command.h"
#include "cli/printable.h"
#include "io/path_check.h"
#include "proto/json_members.h"

void store_report_print(FILE *to, bool is_json, Buf *report) {
    if (is_json)
        (void)fputs(buf_text(report), to);
    else
        print_safely(to, "%s", buf_text(report));
    (void)fflush(to);
    buf_done(report);
}

/* What the system said, where that tells an operator more than the status does; else NULL. */
static const char *system_error(Status status) {
    static const int telling[] = {EACCES, EPERM, EROFS, ENOTDIR, ENOSPC, EDQUOT, EFBIG, EMFILE};
    for (size_t i = 0; i < sizeof telling / sizeof telling[0]; i++)
        if ((status == ERR_IO || status == ERR_FULL) && errno == telling[i])
            return strerror(errno);
    return NULL;
}

void store_report_write_failure(Buf *out, bool is_json, Status status, const char *why) {
    const char *cause = system_error(status);
    const bool is_disk = status == ERR_IO || status == ERR_FULL || status == ERR_MEMORY;

    if (!cause && (!why || (is_disk && !is_json)))
        cause = status_text(status);
    buf_printf(out, "%s%s%s", why ? why : "", why && cause ? ": " : "", cause ? cause : "");
}

void store_report_write_path(Buf *out, bool is_json, const char *member, const char *verb,
                             const char *path) {
    Buf absolute = {0};

    path_write_absolute(&absolute, slice_of_text(path));
    if (is_json)
        json_add_text(out, member, buf_slice(&absolute));
    else
        buf_printf(out, "%s to %s\n", verb, buf_text(&absolute));
    buf_done(&absolute);
}

Status store_report_write_losses(Buf *out, bool is_json, const char *dir, Slice key,
                                 bool *is_damaged, bool *out_is_locked) {
    StoreLosses losses;
    const Status status = check_command_find_losses(dir, key, is_json, &losses);

    buf_append(out, buf_slice(&losses.report));
    buf_done(&losses.report);
    if (status != OK && status != ERR_DENIED) { /* a backup does with any key */
        buf_clear(out);
        store_report_write_failure(out, is_json, status, "the copy is written, and cannot be read");
        return status;
    }
    *is_damaged |= losses.is_any;
    *out_is_locked = losses.is_locked || status == ERR_DENIED;
    return OK;
}
