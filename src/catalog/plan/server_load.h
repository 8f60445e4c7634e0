/* ServerLoad: what the catalog has assigned to one server. */
#pragma once

#include <stdint.h>

/* Added to the size of each replica when servers are compared, so that empty streams spread too. */
enum { REPLICA_OVERHEAD_BYTES = 4096 };

/* The arrays are by Storage. */
typedef struct ServerLoad {
    uint32_t replicas, ha_assets; /* of all streams, and of those with several replicas */
    uint32_t read_replicas;       /* that are not leaving */
    uint32_t firsts;      /* streams whose first replica it has: that one leads a new stream */
    uint64_t bytes[2];    /* of messages, also those that are yet to be copied */
    uint64_t reserved[2]; /* by max_bytes */
    uint64_t taken[2];    /* of each replica its size, or its reservation if that is larger */
    uint64_t weight[2];   /* the same with the overhead, of the replicas that are not leaving */
} ServerLoad;
