#include "space_mutants.h"

#include "journal/store_space.h"
#include "rig/wrap.h"
#include "store/log/log_private.h"

const SpaceMutant space_mutants[SPACE_MUTATIONS] = {
    [ADMIT_INTO_RESERVE] = {"messages are admitted into the reserve", 102},
    [FOLLOW_BELOW_LAST] = {"a needed follower ignores the level `last`", 59},
    [KEEP_ROOM_IN_PIECES] = {"pieces of room are not joined for a block", 967},
    [CLEAN_WHAT_BARELY_FITS] = {"a large segment that barely fits is cleaned", 117},
    [IGNORE_CONTENTION] = {"dense segments are cleaned beside another program", 26},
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
