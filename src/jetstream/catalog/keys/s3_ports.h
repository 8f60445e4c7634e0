/* What members tell each other about the logins of their S3 ports, to warn of a port that needs no
 * key and of configured keys that differ. On the catalog's worker. */
#pragma once

#include "jetstream/catalog/catalog.h"

/* Each second, for a member. A server without an S3 port sends nothing. */
void s3_ports_tick(Catalog *catalog);
/* CATALOG_S3_PORT: u64 digest of the configured keys | u8 whether the port is open. */
void s3_ports_on_message(Catalog *catalog, Slice server, Slice body);
/* Adds "warnings", a list of sentences, to a JSON object. */
void s3_ports_write_warnings(const Catalog *catalog, Buf *out);
