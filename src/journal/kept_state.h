/* A checkpoint does not save a state that damage has left uncertain (offline.h). It copies what the
 * previous checkpoint has of that group, and takes over its floor. Private to journal/. */
#pragma once

#include "base/map.h"
#include "journal/index_dir.h"
#include "store/format/checkpoint.h"

/* On the group's home. */
bool kept_state_is_needed(const JournalGroup *group);

/* Zero-initialised is empty. */
typedef struct KeptStates {
    Map64 groups;               /* id -> GroupOps */
    IndexFileNames index_files; /* that these groups need, in memory or in their copied states */
} KeptStates;

/* On the group's home. */
void kept_states_add(KeptStates *states, const JournalGroup *group);
/* Adds the states to writer and the notes of their replicas to replicas, and lowers *floor.
 * ERR_CORRUPT: no checkpoint has them any more. Blocking. */
MUST_CHECK Status kept_states_copy(KeptStates *states, const JournalStore *store,
                                   CheckpointWriter *writer, Buf *replicas, LogPosition *floor);
void kept_states_done(KeptStates *states);
