/* Delays the answer to a revocation until no server accepts the key: each has either confirmed that
 * its workers have dropped the key, or has lost its lease (key_cache.h). On the catalog's worker.
 */
#pragma once

#include "jetstream/catalog/catalog.h"

/* Takes call, whose entry was just applied. The answer names the servers that did not confirm. */
void revocation_finish(ApiCall *call);
/* CATALOG_ASK_KEYS. Its body is a number, which the answer repeats before the member's (u32). */
void revocation_on_question(Catalog *catalog, Slice server, Slice body);
