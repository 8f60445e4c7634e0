/* ImportGrants: which imports of all accounts hold. One does when its exporter is known, an export
 * admits it, its names fit each other, and it neither repeats another nor closes a cycle. */
#pragma once

#include "config/options.h"

typedef struct ImportRefusal {
    size_t account; /* the importer */
    const ImportOptions *import;
    Slice reason; /* as nats-server words it; empty: the exporter is not known */
} ImportRefusal;

/* Sets the grants of every account anew; now_s: Unix time. Returns when that will
 * change because an activation begins or expires; 0 = never. */
int64_t options_grant_imports(Options *options, int64_t now_s,
                              void (*refused)(void *cookie, const ImportRefusal *refusal),
                              void *cookie);

/* What the system account exports without saying so. */
ExportList options_system_exports(void);

void account_options_forget_grants(AccountOptions *account);
