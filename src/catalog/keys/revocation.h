/* Delays the answer to a revocation, update or rotation until no server accepts the key as it was:
 * each has either confirmed that its workers have the change, or has lost its lease (key_cache.h).
 * On the catalog's worker. */
#pragma once

#include "catalog/catalog.h"

/* Takes call, whose entry was just applied, and its answer so far. It adds the servers that did not
 * confirm, and whether the change holds without them. created_ns: of the key; 0: not known. */
void revocation_finish(ApiCall *call, Buf answer, int64_t created_ns);
/* For the removal of that member: it is silent, so it does not learn of it, and it may accept the
 * keys that it knows without a lease. */
bool revocation_would_miss(const Catalog *catalog, uint32_t server);
/* The catalog has applied the creation of a key. */
void revocation_note_creation(const Catalog *catalog, int64_t created_ns);
/* CATALOG_ASK_KEYS. Its body is a number, which the answer repeats before the member's (u32). */
void revocation_on_question(Catalog *catalog, Slice server, Slice body);
