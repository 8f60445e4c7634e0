/* A member's store on a server without a cluster block. Its catalog runs as in a cluster whose
 * other servers are down, so that an operator can rescue it. */
#pragma once

#include "catalog/catalog.h"

/* Set-up, before catalog_join_cluster. Does nothing on any other server. */
void lone_member_start(Catalog *catalog);
/* False: this is no such server, or it has been rescued. */
bool lone_member_write_trouble(const Catalog *catalog, Buf *out);
/* The name by which the meta group knows this server: such a one may have any server_name. */
Slice lone_member_name(const Catalog *catalog);
