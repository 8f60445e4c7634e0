/* What operators are told of placement and moves. For any member, on the catalog's worker. */
#pragma once

#include "jetstream/catalog/meta/read_placement.h"
#include "jetstream/catalog/plan/catalog_assign.h"

typedef struct Downtime {
    uint64_t ns;      /* since its last report; 0: it is online */
    bool is_at_least; /* it has not reported since this server started */
    bool is_dead;     /* heal_after is over */
} Downtime;
Downtime plan_downtime(const Catalog *catalog, const Member *member);

/* A server that loses its replica, and one that gets one; either may be 0. False: neither. */
bool plan_move_of(const Asset *asset, uint32_t *out_from, uint32_t *out_to);
Misplacement plan_misplacement(const Catalog *catalog, const Planner *planner, const Asset *asset);
/* The asset has a replica on that server which is not leaving, and no other server can take it. */
bool plan_is_stuck(const Catalog *catalog, const Planner *planner, const Asset *asset,
                   uint32_t server);
/* For a cluster of read_placement_wanted. NULL: a read replica is assigned there. */
const char *plan_why_no_read_replica(const Catalog *catalog, const Planner *planner,
                                     const Asset *asset, Slice cluster);
