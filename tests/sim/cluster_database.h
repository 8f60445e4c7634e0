/* The bucket that is a Redis database in simulated runs: its creation, a mix of requests of both
 * protocols, and its audit. */
#pragma once

#include "cluster_ledger.h"

/* By chance, it is then created so small that it is often full. */
void database_choose_limit(void);
/* This creates it as a NATS client does, and a side bucket for transactions. The ledger follows
 * their replicas, but they are never live there, so the clients of streams leave them alone. */
Book *database_create(unsigned replicas, unsigned side_replicas);
/* It was created, and a copy of it is left. */
bool database_exists(void);
/* This waits for the update. -1 means that it has no limit. */
void database_set_limit(int64_t max_bytes);
void database_scale(unsigned via, unsigned replicas);
/* This begins any request, if that server is running and has clients. */
void database_use(unsigned via);
/* That stream has lost entries. If it is one of these two, the keys are judged and begin anew. */
void database_go_back(const Book *book);
/* This judges the run, in a settled cluster. */
void database_audit(void);
