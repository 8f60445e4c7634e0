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

static const ReplicaHeard *heard_of(const Replica *replica, uint64_t member) {
    static ReplicaHeard just_now;
    const ReplicaHeard *heard = replica_heard_of(replica, member);
    if (space_mutation != COUNT_ON_SILENT_FOLLOWER)
        return heard;
    just_now = heard ? *heard : (ReplicaHeard){0};
    just_now.at_ns = replica->journal->home->now_ns;
    return &just_now;
}

static bool lacks_room(Replica *replica, const ConsensusMessage *append, size_t bytes);

bool replica_lacks_room(Replica *replica, const ConsensusMessage *append, size_t bytes) {
    append_bytes = bytes;
    return lacks_room(replica, append, bytes);
}

#define replica_heard_of   heard_of
#define replica_lacks_room lacks_room
#define store_space_budget budget_of_follower
#include "journal/raft/replica_room.c"
