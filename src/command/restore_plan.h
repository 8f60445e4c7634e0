/* RestorePlan: "holdwater restore --plan TARGET...". Finds the latest time that the backups of a
 * cluster's servers can all be restored to. Reads the whole logs, and writes nothing. */
#pragma once

#include "base/buf.h"

typedef struct RestorePlanRequest {
    const char *const *targets;
    size_t count; /* at least 1 */
    Slice key;
    const char *key_file; /* for the commands; may be NULL */
    bool is_json;
} RestorePlanRequest;

/* Returns the exit code (check_command.h). out gets the report, or with STORE_NOT_DONE the reason.
 */
int restore_plan_write(const RestorePlanRequest *request, Buf *out);

#define RESTORE_PLAN_STEPS "Stop all servers and move their stores away. Run these, then start all:"
/* A blank and the word, quoted for a shell. */
void restore_plan_write_word(Buf *out, Slice word);
