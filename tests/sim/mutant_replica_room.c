#include "journal/raft/replica_private.h"
#include "journal/store_space.h"
#include "space_mutants.h"

static uint64_t append_bytes;

/* Then `last` and the append add up to nothing. */
static SpaceBudget budget_of_follower(const StoreSpace *space) {
    SpaceBudget budget = store_space_budget(space);
    if (space_mutation == FOLLOW_BELOW_LAST)
        budget.last = -append_bytes;
    return budget;
}

static bool lacks_room(Replica *replica, size_t bytes);

bool replica_lacks_room(Replica *replica, size_t bytes) {
    append_bytes = bytes;
    return lacks_room(replica, bytes);
}

#define replica_lacks_room lacks_room
#define store_space_budget budget_of_follower
#include "journal/raft/replica_room.c"
