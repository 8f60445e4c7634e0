/* Listing: goes through the bucket page by page, for keys that Redis does not have. */
#pragma once

#include "admin/redis/copy_keys.h"

typedef struct Survival {
    uint64_t kept; /* keys of the bucket that Redis has too */
    uint64_t lost; /* copied ones that it lacks, and it may have restarted since their copy */
} Survival;

typedef struct Listing {
    Buf after;        /* empty: at the start, or at the end */
    uint64_t listed;  /* keys of the bucket */
    uint64_t matched; /* those that the pattern covers */
    Survival by_shard[REDIS_PRIMARIES_MAX];
} Listing;

/* Back to the start. It frees what the listing holds. */
void listing_reset(Listing *listing);
/* One page: those keys become pending. */
Outcome listing_queue_absent(Listing *listing, Copy *copy);
/* One page: it only counts. After the last, it fails if Redis seems to have lost its data, of which
 * the bucket would then have the only copy. */
Outcome listing_look_for_loss(Listing *listing, Copy *copy);
