#include "space_mutants.h"

#include "journal/raft/replica_private.h"
#include "journal/store_space.h"
#include "rig/wrap.h"
#include "store/log/log_private.h"
#include "store/log/log_space.h"

const SpaceMutant space_mutants[SPACE_MUTATIONS] = {
    [ADMIT_INTO_RESERVE] = {"messages are admitted into the reserve", 24},
    [FOLLOW_BELOW_LAST] = {"a needed follower ignores the level `last`", 19},
    [KEEP_ROOM_IN_PIECES] = {"pieces of room are not joined for a block", 967},
    [CLEAN_WHAT_BARELY_FITS] = {"a large segment that barely fits is cleaned", 117},
    [IGNORE_CONTENTION] = {"the log does not notice another program", 102},
    [CLEAN_IN_VAIN] = {"dense segments are cleaned in vain", 35},
    [LEND_WITHOUT_PAUSE] = {"loans to checkpoints have no pauses", 196},
    [KEEP_OLD_SNAPSHOT] = {"a full follower keeps to its old snapshot", 29},
    [COUNT_ON_SILENT_FOLLOWER] = {"a leader counts on a silent follower's room", 39},
    [KEEP_HEADROOM] = {"waiting publishes never get the headroom", 34},
    [HOLD_FOR_SNAPSHOTS] = {"snapshot transfers never give way", 38},
    [FORGET_MERGES] = {"no room is kept for index files", 1},
    [FORGET_MARKERS] = {"no room is kept for checkpoints and markers", 21},
};

SpaceMutation space_mutation;

WRAP(bool, store_space_admits, const StoreSpace *space, const Record *draft, bool is_small) {
    if (space_mutation == ADMIT_INTO_RESERVE && !is_small)
        return !store_space_is_full(space);
    return __real_store_space_admits(space, draft, is_small);
}

WRAP(void, log_free_space_for_block, Log *log, uint64_t bytes) {
    if (space_mutation != KEEP_ROOM_IN_PIECES)
        __real_log_free_space_for_block(log, bytes);
}

WRAP(bool, log_is_contended, const Log *log) {
    return space_mutation != IGNORE_CONTENTION && __real_log_is_contended(log);
}

WRAP(void, replica_end_snapshots, Replica *replica) {
    if (space_mutation != HOLD_FOR_SNAPSHOTS)
        __real_replica_end_snapshots(replica);
}
