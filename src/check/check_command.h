/* CheckCommand: "holdwater check-store DIR": reads a whole store, also one in use, changes nothing,
 * and says what is damaged. */
#pragma once

#include "base/buf.h"
#include "base/status.h"

/* Exit codes of the commands on stores. */
enum {
    STORE_WHOLE = 0,
    STORE_DAMAGED = 1, /* something is damaged; it was all the same looked at to the end */
    STORE_NOT_DONE =
        2, /* wrong arguments, no store there, of another program or version, not readable */
};

/* Appends the report, unless it fails as store_check does. key: empty, or of an encrypted store. */
MUST_CHECK Status check_command_write(const char *dir, Slice key, bool is_json, Buf *out_report,
                                      int *out_code);

typedef struct StoreLosses {
    bool is_any;
    bool is_locked; /* encrypted, and there is no key: nothing was looked for */
    Buf report;     /* lines, or JSON members that each begin with a comma. The caller frees it */
} StoreLosses;
/* The part of a check that reads little: what the newest checkpoint refers to and dir lacks
 * (store_needs.h). Always sets *out_losses. */
MUST_CHECK Status check_command_find_losses(const char *dir, Slice key, bool is_json,
                                            StoreLosses *out_losses);
