/* A single server has the only copy of its catalog. If a part of that is lost, the log holds
 * messages of streams that nobody knows. The store then destroys nothing (journal/offline.h), and
 * no stream is created, since it could take the name of a lost one.
 *
 * A member of a cluster gets a lost creation from the others, but only after its replay. A stream
 * with one replica is then offline until the next start has read its entries. */
#pragma once

#include "catalog/catalog.h"

/* Before an entry changes a stream. group: the one that it creates or deletes, or 0. */
void catalog_loss_note_group(Catalog *catalog, uint32_t group);
/* After recovery, before the store starts. noted_max: the highest group in the log's outcomes. */
void catalog_loss_check(Catalog *catalog, uint32_t noted_max);
void catalog_loss_free(Catalog *catalog);

/* For a call that would create a stream. */
ApiError catalog_loss_error(const ApiCall *call);
/* SERVER.ACCEPT_LOSS. Answers when a checkpoint has what is left, and all streams serve. */
void catalog_on_accept_loss(ApiCall *call);
