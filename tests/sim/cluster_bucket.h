/* The bucket of cluster_object_clients.h in random runs: its creation, a mix of requests, and its
 * audit. */
#pragma once

#include "cluster_ledger.h"

enum { CHUNK_KIB = 128 };

/* Creates it as a NATS client does. The ledger follows its replicas and its last sequence, but it
 * is never live there, so the clients of streams leave it alone. */
Book *sim_bucket_create(unsigned replicas);
/* Adds versioning and lifecycle rules. */
void sim_bucket_keep_versions(void);
/* NOBODY: it has none. */
unsigned sim_bucket_leader(void);
/* Until it is led and open, and its replicas have applied the leader's log. */
void sim_bucket_settle(void);
/* Begins any request, if that server is running and has clients. */
void sim_bucket_use(unsigned via);
/* After the last fault. With versions, the clocks then jump until the rules have removed all. */
void sim_bucket_audit(void);
