/* Tiers: an account whose JWT has tiered limits has one set of limits for the streams of each
 * number of replicas, and no streams of other numbers. In a tier a stream counts once, not once for
 * each replica. On the catalog's worker. */
#pragma once

#include "catalog/survey.h"

/* Whether the tier of config has room for the stream; old: NULL when it is new. API_OK for accounts
 * without tiers. O(streams of the account). */
ApiError tiers_check(const ApiCall *call, const StreamConfig *config, const StreamConfig *old);

/* The streams of one tier, as the catalog has them. */
typedef struct TierStreams {
    int64_t count;
    int64_t reserved[2]; /* by Storage */
} TierStreams;
enum { ALL_TIERS = 0 }; /* as replicas */
TierStreams tiers_count(const ApiCall *call, int64_t replicas);
