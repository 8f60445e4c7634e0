/* What members tell each other about the logins of their S3 and Redis ports, to warn of a port that
 * needs no key and of configured keys that differ; and whose stores are encrypted. On the catalog's
 * worker.
 */
#pragma once

#include "catalog/catalog.h"

/* For a member: each second, and with the first stored key. A server without an S3 port, an open
 * Redis port or stored keys sends nothing until it has heard of a port. */
void s3_ports_tick(Catalog *catalog);
/* CATALOG_S3_PORT: u64 digest of the configured keys | u8 flags | for each member
 * whose store the sender knows to be encrypted: u32 number. */
void s3_ports_on_message(Catalog *catalog, Slice server, Slice body);
/* Appends a line for each warning. */
void s3_ports_write_warnings(const Catalog *catalog, Buf *out);

typedef enum Encryption { ENCRYPTION_UNKNOWN = 0, ENCRYPTION_OFF, ENCRYPTION_ON } Encryption;

/* This judges the stores of all members, on any worker. Unless encryption is on, out_server names
 * one that is the reason. */
Encryption s3_ports_cluster_encryption(const JetStream *js, Slice *out_server);
