/* TakeoverPlan: which member restores which stream, and with which replicas of its consumers. Each
 * member works it out for itself: the result does not depend on the order of the inventories.
 *
 * The member with the longest log of the meta group knows what exists. A replica is left out only
 * if its own member lists it and that one does not: it was deleted while its member was down. */
#pragma once

#include "takeover/inventory.h"

/* The choice is made for a stream or a consumer. One of the two items may be NULL. */
typedef struct PlanChoice {
    const InventoryItem *assignment; /* the newest */
    const InventoryItem *replica;    /* likewise */
} PlanChoice;

static inline const InventoryItem *plan_item(const PlanChoice *choice) {
    return choice->replica ? choice->replica : choice->assignment;
}

typedef struct PlannedStream {
    PlanChoice choice;
    VEC(PlanChoice) consumers;
} PlannedStream;

typedef VEC(PlannedStream) TakeoverPlan;

/* The streams that own restores. Borrows from the inventories; logs what own leaves out. */
TakeoverPlan takeover_plan_make(const Inventory *const *all, size_t count, const Inventory *own);
void takeover_plan_done(TakeoverPlan *plan);
/* The one with the longest log of the meta group. count > 0. */
const Inventory *takeover_plan_newest(const Inventory *const *all, size_t count);
