/* Rules for space that are turned off on purpose: space_sim_test must notice each. */
#pragma once

#include <stdint.h>

typedef enum SpaceMutation {
    SPACE_UNCHANGED,
    ADMIT_INTO_RESERVE,
    FOLLOW_BELOW_LAST,
    KEEP_ROOM_IN_PIECES,
    CLEAN_WHAT_BARELY_FITS,
    IGNORE_CONTENTION,
    CLEAN_IN_VAIN,
    LEND_WITHOUT_PAUSE,
    KEEP_OLD_SNAPSHOT,
    COUNT_ON_SILENT_FOLLOWER,
    KEEP_HEADROOM,
    HOLD_FOR_SNAPSHOTS,
    FORGET_MERGES,
    FORGET_MARKERS,
    SPACE_MUTATIONS
} SpaceMutation;

typedef struct SpaceMutant {
    const char *name;
    uint64_t first_seed; /* of the search, which keeps to that seed's kind of run */
} SpaceMutant;

extern const SpaceMutant space_mutants[SPACE_MUTATIONS];
extern SpaceMutation space_mutation;
