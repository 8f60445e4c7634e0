/* ACCOUNT.TRANSFER gives all streams of one account to another. Only the catalog knows a stream's
 * account, so one entry does it for all of them or for none, and no message is copied. */
#pragma once

#include "catalog/catalog_private.h"

/* RECORD_TRANSFER. Takes call, which may be NULL. */
void account_transfer_apply(Catalog *catalog, const Record *record, ApiCall *call);
