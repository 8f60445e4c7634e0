/* The planner decides the next move of a stream's replicas, from the servers, the assignments and
 * their sizes. Pure. A move only says which replicas are wanted: reassign.h copies the new one
 * before the old one goes.
 *
 * It comes to rest. Each move adds a missing replica, or takes one from a server where it must not
 * be to one where it may, or lowers the sum of weight * share over all servers. */
#pragma once

#include "catalog/plan/placement.h"

/* By urgency. */
typedef enum MoveReason {
    MOVE_NONE,
    MOVE_REPAIR, /* replicas are missing or not wanted, in the wrong cluster, or on removed servers
                  */
    /* The others replace the replica on Move.from by one on Move.to. */
    MOVE_HEAL, /* its server has been missed for too long */
    MOVE_EVACUATE,
    MOVE_SPREAD,    /* a read replica, to a server that has far fewer */
    MOVE_PLACEMENT, /* it breaks the stream's tags, or unique_tag */
    MOVE_BALANCE,
} MoveReason;

typedef struct Move {
    MoveReason reason;
    uint32_t from, to;
    Assignment next;
} Move;

typedef enum PlanAim {
    AIM_UPKEEP, /* what the cluster does by itself: the reasons up to MOVE_SPREAD */
    /* The passes of a balance (balance_plan.h): */
    AIM_PLACEMENT,
    AIM_AVERAGE, /* moves that take neither server past the average, and so waste no byte */
    AIM_CLOSER,  /* any move that narrows a wide gap between two servers */
} PlanAim;

/* O(replicas * servers). */
Move planner_next_move(const Planner *planner, const PlanStream *stream, PlanAim aim);
/* The move of one replica to a server that has no obstacle. MOVE_NONE: to is 0, or the assignment
 * is full. */
Move planner_replace(const Planner *planner, const PlanStream *stream, MoveReason reason,
                     uint32_t from, uint32_t to);
/* False: its target is receiving enough already. A repair never waits. */
bool planner_may_start(const Planner *planner, const PlanStream *stream, const Move *move);
/* Changes the loads of the servers, as the stream's assignment becomes next. */
void planner_note(Planner *planner, const PlanStream *stream, const Assignment *next);

/* It lacks a voter, or is about to, and a server can take one. */
bool planner_can_add_voter(const Planner *planner, const PlanStream *stream);
/* It has a leader and all its voters, these are online, and no change is under way or has
 * just been cancelled. */
bool planner_is_steady(const Planner *planner, const PlanStream *stream);
/* False: AIM_UPKEEP has nothing but repairs for any stream. O(servers), or their square. */
bool planner_has_upkeep(const Planner *planner);

/* The voter that should lead instead of `leader`, by PlanServer.leads; 0: none. */
uint32_t planner_next_leader(const Planner *planner, const Assignment *assignment, uint32_t leader);

/* A replica may fill this share of its new server. Healing and balancing leave the last tenth. */
RoomShare move_share(MoveReason reason);
const char *move_reason_text(MoveReason reason);
