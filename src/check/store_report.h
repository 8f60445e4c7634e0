/* Parts of the reports of the commands on stores, as lines or as JSON members. */
#pragma once

#include <stdio.h>

#include "base/buf.h"

/* Takes report. */
void store_report_print(FILE *to, bool is_json, Buf *report);
/* A sentence from why, which may be NULL, and from status and errno. */
void store_report_write_failure(Buf *out, bool is_json, Status status, const char *why);
/* "<verb> to <absolute path>", or that member. */
void store_report_write_path(Buf *out, bool is_json, const char *member, const char *verb,
                             const char *path);
/* What the new copy in dir lacks; if anything, it sets *is_damaged. A copy that the key does not
 * open is locked. After a failure, out has only the reason. */
MUST_CHECK Status store_report_write_losses(Buf *out, bool is_json, const char *dir, Slice key,
                                            bool *is_damaged, bool *out_is_locked);
