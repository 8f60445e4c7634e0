/* The read replicas in a request that creates or updates a stream. On the meta leader. */
#pragma once

#include "jetstream/catalog/catalog_private.h"

/* Completes a config that does not mention read replicas: with those of the existing stream (may be
 * NULL), or with the account's default. Many programs create or update their bucket at each start,
 * and `nats kv edit --metadata` replaces all keys, so a missing key never deletes a copy.
 * A bucket with read replicas also gets allow_direct, without which they serve no gets. */
void read_request_complete(const ApiCall *call, const Asset *existing, StreamConfig *config);
/* Checks the clusters that the request adds. A single server ignores them, like a placement. */
ApiError read_request_check(const ApiCall *call, const Asset *existing, const StreamConfig *config);
