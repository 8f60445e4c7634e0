/* The read replicas in a request that creates or updates a stream. On the meta leader. */
#pragma once

#include "catalog/catalog_private.h"
#include "stream/config/settings.h"

/* For a new stream, or one that an update changes anyway. A config that does not mention read
 * replicas gets the account's default; then it returns true. A bucket with read replicas also gets
 * allow_direct, without which they serve no gets. */
bool read_request_add_defaults(const ApiCall *call, StreamConfig *config);
/* A request keeps that allow_direct, unless it is an update that asks for no read replicas. */
void read_request_keep_direct_gets(const StreamConfig *old, StreamConfig *config, RequestKind kind);
/* Checks the clusters that the request adds. A single server ignores them, like a placement. */
ApiError read_request_check(const ApiCall *call, const Asset *existing, const StreamConfig *config);
