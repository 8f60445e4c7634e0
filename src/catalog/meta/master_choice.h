/* Which server is the master of a region for the clients of Sentinel (redis_master.h), judged by
 * what its servers have reported. Pure. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"

typedef struct RedisAddress {
    Slice host;
    uint16_t port; /* 0: there is no address */
} RedisAddress;

static inline bool redis_address_equal(RedisAddress one, RedisAddress other) {
    return one.port == other.port && slice_equal(one.host, other.host);
}

/* A later value makes a worse master. The death of a meta leader costs an election too. */
typedef enum MasterRank { MASTER_GOOD, MASTER_LEADS_META, MASTER_UNFIT } MasterRank;

typedef struct PortReport {
    uint32_t server;
    RedisAddress own;    /* none if it has no Redis port, is leaving or lacks a majority */
    uint64_t index;      /* that its catalog has applied */
    uint32_t master;     /* in that catalog; 0: none */
    RedisAddress passed; /* the own address in that master's report, if it gets those reports */
    MasterRank rank;
} PortReport;

/* The recent reports of one region's servers. */
typedef struct PortReports {
    const PortReport *at;
    size_t count;
} PortReports;

/* The master in the newest catalog. A server with a broken link or a failed disk has an old one. */
uint32_t master_newest(PortReports reports);
/* None if that master cannot serve. Its own report counts, or else that of a third server. */
RedisAddress master_address(PortReports reports, uint32_t master);
/* Returns master while that can serve, or no other server can. */
uint32_t master_choose(PortReports reports, uint32_t master);

/* The latest time since which more than half of the servers were heard. O(count²). */
uint64_t master_majority_heard_ns(const uint64_t *heard_ns, size_t count);
