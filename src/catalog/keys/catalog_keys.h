/* The stored keys as a part of the catalog's state. On the catalog's worker. */
#pragma once

#include "catalog/catalog.h"
#include "catalog/keys/stored_key.h"

size_t catalog_key_count(const Catalog *catalog);
/* A key of that account has the bucket as a Redis database. Looks at all keys. */
bool catalog_keys_have_database(const Catalog *catalog, Slice account, Slice bucket);

/* Both take call, which may be NULL. */
void catalog_propose_key(Catalog *catalog, const StoredKey *key, ApiCall *call);
void catalog_propose_revocation(Catalog *catalog, Slice id, ApiCall *call);
/* For ACCOUNT.PURGE: takes call and revokes one key of its account, after which the purge goes on.
 * False: the account has none. */
bool catalog_purge_key(Catalog *catalog, ApiCall *call);
/* RECORD_S3_KEY. Takes call, which may be NULL. */
void catalog_apply_key(Catalog *catalog, const Record *record, ApiCall *call);
/* Keys follow their buckets to another account. */
void catalog_transfer_keys(Catalog *catalog, Slice from, Slice to);
/* Replaces all keys by those of a checkpoint or snapshot. from NULL: it has none. ERR_CORRUPT. */
MUST_CHECK Status catalog_load_keys(Catalog *catalog, Slice *from);
