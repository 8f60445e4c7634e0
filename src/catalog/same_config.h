/* An update that asks for the config which its stream has, or is about to have, writes no entry to
 * the stream. Many clients send one at each start. On the stream's home. */
#pragma once

#include "catalog/catalog_private.h"

/* config: the catalog's. True: it has taken config and call. */
bool same_config_takes(Stream *stream, StreamConfig *config, ApiCall *call);
