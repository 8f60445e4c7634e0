/* Taking a move back: the new replica leaves, and the one that it was to replace stays. An operator
 * asks for that, or the new server fills up during the copy. It is an ordinary change of the
 * assignment. For the meta leader, on the catalog's worker. */
#pragma once

#include "catalog/plan/catalog_assign.h"

/* For a cancel. *out_config borrows from the asset's configs. If the asset has an origin, it is
 * the config to go back to; else no update is needed. */
ApiError take_back_all(Catalog *catalog, Asset *asset, Assignment *out_next,
                       StreamConfig *out_config);
/* With each look at an asset whose replicas change. True: it has proposed to take one back. */
bool take_back_if_full(Catalog *catalog, const Planner *planner, Asset *asset);
/* An evacuation is a newer wish than any cancel. O(streams). */
void take_back_forget_cancels(Catalog *catalog);
