/* A restore stays on the server where it began, whoever leads the catalog later. That server tells
 * all others each second that it still reads the archive, or its verdict. The meta leader proposes
 * what the verdict asks for, and drops a hidden stream of which it hears nothing. All on the
 * catalog's worker, in a cluster. */
#pragma once

#include "catalog/catalog_private.h"

/* Takes call, whose body is the RestoreVerdict on a hidden asset. The asset keeps the call until an
 * entry reveals or drops it. */
void restore_report_verdict(Catalog *catalog, Asset *asset, ApiCall *call);
/* CATALOG_RESTORE. */
void restore_report_on_message(Catalog *catalog, Slice server, Slice body);
/* Each second. */
void restore_report_tick(Catalog *catalog);
