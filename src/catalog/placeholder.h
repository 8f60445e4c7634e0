/* A placeholder keeps the name, config and subjects of a stream whose servers were missing in a
 * takeover. It is assigned to a member that stands for nats-server and is never online, so the
 * stream is offline. The restore of a later takeover replaces it. On the catalog's worker. */
#pragma once

#include "catalog/catalog_private.h"

bool asset_is_placeholder(const Catalog *catalog, const Asset *asset);
