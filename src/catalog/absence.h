/* Whether the server may create a stream of its own accord. An empty stream must not stand in for
 * one that is lost or on its way. On the catalog's worker. */
#pragma once

#include "catalog/catalog.h"

/* For a stream that the catalog lacks. False: out_why gets the reason, unless the server only waits
 * for its cluster, which /healthz explains. */
bool absence_is_certain(const Catalog *catalog, Slice account, Slice stream, Buf *out_why);
