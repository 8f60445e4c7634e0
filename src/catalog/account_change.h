/* One stream changes its account: in the catalog, in the workers' directories and on its home. It
 * keeps its group, replicas and leader. Either account may lack JetStream on this server.
 *
 * There are two steps, because in a snapshot streams may have exchanged their accounts. */
#pragma once

#include "catalog/catalog_private.h"

/* Takes asset out of the catalog, which frees its name. */
void account_change_begin(Catalog *catalog, Asset *asset);
/* In the same turn. Takes asset. The account must have no stream of that name. */
void account_change_finish(Catalog *catalog, Asset *asset, Slice account);
