/* What operators are told of placement and moves. For any member, on the catalog's worker. */
#pragma once

#include "catalog/meta/read_placement.h"
#include "catalog/plan/catalog_assign.h"

typedef struct Downtime {
    uint64_t ns;      /* since its last report; 0: it is online */
    bool is_at_least; /* it has not reported since this server started */
} Downtime;
Downtime plan_downtime(const Catalog *catalog, const Member *member);

/* A server that loses its replica, and one that gets one; either may be 0. False: neither. */
bool plan_move_of(const Asset *asset, uint32_t *out_from, uint32_t *out_to);
Misplacement plan_misplacement(const Catalog *catalog, const Planner *planner, const Asset *asset);
/* The asset has a replica on that server which is not leaving, and no other server can take it. */
bool plan_is_stuck(const Catalog *catalog, const Planner *planner, const Asset *asset,
                   uint32_t server);
/* The asset has a replica on that server, and an evacuation could put it elsewhere now. */
bool plan_can_evacuate(const Catalog *catalog, const Planner *planner, const Asset *asset,
                       uint32_t server);
/* The server that would get a replica of the asset if it had the room, and what it lacks. 0: the
 * asset waits for no room. roomy: a second planner, which ignores room. It counts that replica from
 * now on, so a later result for the server includes this one. */
uint32_t plan_awaited_room(const Catalog *catalog, const Planner *planner, Planner *roomy,
                           const Asset *asset, RoomLack *out_lack);
/* For a cluster of read_placement_wanted. NULL: a read replica is assigned there. */
const char *plan_why_no_read_replica(const Catalog *catalog, const Planner *planner,
                                     const Asset *asset, Slice cluster);
