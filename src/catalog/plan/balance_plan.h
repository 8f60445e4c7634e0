/* BalancePlan: all moves that even out the servers, worked out in steps by asking the planner about
 * each stream as if the earlier moves had ended. Large streams come first, so that few move and the
 * small ones make up the rest. Pure. */
#pragma once

#include "base/map.h"
#include "base/vec.h"
#include "catalog/plan/planner.h"

enum { BALANCE_SIZE_CLASSES = 64, BALANCE_STEP_STREAMS = 64 };

typedef struct PlannedMove {
    uint32_t stream, from, to;
    MoveReason reason;
    uint64_t bytes;
} PlannedMove;

/* The size is the one that the loads of the servers include, however the stream grows. */
typedef struct SizedStream {
    uint32_t id, epoch;
    uint64_t bytes, reserved;
} SizedStream;

typedef struct BalancePlan BalancePlan;
/* Zero it, and set the first two. */
struct BalancePlan {
    Planner planner; /* borrowed; its loads become those after the moves */
    /* *out is valid for the step. False: the stream is gone. */
    bool (*describe)(BalancePlan *plan, uint32_t stream, PlanStream *out);
    VEC(PlannedMove) moves;
    size_t unsteady;  /* streams that cannot move now */
    size_t misplaced; /* others that break their placement, and have nowhere to go */

    /* The rest is private. */
    VEC(SizedStream) streams[BALANCE_SIZE_CLASSES]; /* by the leading zeros of their weights */
    Map64 moved;                                    /* stream -> its Assignment after the moves */
    size_t pass, size_class, at, moves_before_pass;
};

/* For each stream, before the first step. It adds the stream to the loads, which begin at 0. */
void balance_plan_add(BalancePlan *plan, uint32_t stream);
/* Asks the planner BALANCE_STEP_STREAMS times at most. True: the plan is complete. */
bool balance_plan_step(BalancePlan *plan);
void balance_plan_done(BalancePlan *plan);
