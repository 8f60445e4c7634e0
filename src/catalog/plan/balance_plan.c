#include "catalog/plan/balance_plan.h"

/* Streams that change meanwhile could keep a plan going. What is left is for the next one. */
enum { PASSES_MAX = 32 };

void balance_plan_add(BalancePlan *plan, uint32_t stream) {
    PlanStream facts;

    if (!plan->describe(plan, stream, &facts))
        return;
    PlanStream unplaced = facts;
    unplaced.assignment = &(Assignment){0};
    planner_note(&plan->planner, &unplaced, facts.assignment);
    const int size_class = __builtin_clzll(plan_stream_weight(&facts));
    if (planner_is_steady(&plan->planner, &facts))
        vec_push(&plan->streams[size_class],
                 ((SizedStream){stream, facts.assignment->epoch, facts.bytes, facts.reserved}));
    else
        plan->unsteady++;
}

/* The three aims are repeated until none of them finds a move. */
static PlanAim aim_of(const BalancePlan *plan) {
    static const PlanAim aims[] = {AIM_PLACEMENT, AIM_AVERAGE, AIM_CLOSER};
    return aims[plan->pass % (sizeof aims / sizeof aims[0])];
}

/* False: the stream has no further move in this pass. */
static bool plan_move(BalancePlan *plan, SizedStream sized) {
    const uint32_t id = sized.id;
    Assignment *moved = map64_get(&plan->moved, id);
    PlanStream stream;

    if (!plan->describe(plan, id, &stream) || stream.assignment->epoch != sized.epoch)
        return false;
    stream.bytes = sized.bytes;
    stream.reserved = sized.reserved;
    if (moved)
        stream.assignment = moved;
    Move move = planner_next_move(&plan->planner, &stream, aim_of(plan));
    if (!move.reason) {
        plan->misplaced += aim_of(plan) == AIM_PLACEMENT &&
                           placement_judge_stream(&plan->planner, &stream) != WELL_PLACED;
        return false;
    }
    assignment_advance(&move.next, UINT32_MAX, true);
    planner_note(&plan->planner, &stream, &move.next);
    if (!moved) {
        moved = mem_alloc(sizeof *moved);
        map64_put(&plan->moved, id, moved);
    }
    *moved = move.next;
    vec_push(&plan->moves, ((PlannedMove){id, move.from, move.to, move.reason, stream.bytes}));
    return true;
}

/* False: no further pass is needed. */
static bool begin_next_pass(BalancePlan *plan) {
    if (aim_of(plan) == AIM_CLOSER) {
        if (plan->moves.len == plan->moves_before_pass || plan->pass >= PASSES_MAX)
            return false;
        plan->moves_before_pass = plan->moves.len;
        plan->misplaced = 0;
    }
    plan->pass++;
    plan->size_class = 0;
    return true;
}

bool balance_plan_step(BalancePlan *plan) {
    for (size_t asked = 0; asked < BALANCE_STEP_STREAMS;) {
        if (plan->size_class == BALANCE_SIZE_CLASSES) {
            if (!begin_next_pass(plan))
                return true;
        } else if (plan->at == plan->streams[plan->size_class].len) {
            plan->size_class++;
            plan->at = 0;
        } else {
            asked++;
            if (!plan_move(plan, plan->streams[plan->size_class].at[plan->at]))
                plan->at++;
        }
    }
    return false;
}

void balance_plan_done(BalancePlan *plan) {
    for (size_t i = 0; i < BALANCE_SIZE_CLASSES; i++)
        vec_done(&plan->streams[i]);
    map64_done_with_values(&plan->moved);
    vec_done(&plan->moves);
}
