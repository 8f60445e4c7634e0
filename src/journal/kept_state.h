/* KeptStates: the saved states of groups that have lost an index file with its positions, and have
 * no other replica. Such a group serves what is left, but checkpoints repeat the state and the
 * floor that the start has loaded. So the next start has all messages again if the file is put
 * back.
 *
 * Recovery fills the list. Afterwards any worker may read it. Private to journal/. */
#pragma once

#include "journal/journal.h"

typedef struct KeptState {
    uint32_t group;
    uint64_t replica; /* 0: the group was not replicated */
    LogPosition floor;
    Buf bytes;
} KeptState;
typedef VEC(KeptState) KeptStates;

/* Copies the state that the group has just loaded. */
void kept_states_add(KeptStates *states, const JournalGroup *group, Slice state);
/* The whole checkpoint is loaded, and no entry is replayed yet. */
void kept_states_on_loaded(KeptStates *states, const JournalRecovery *recovery, LogPosition floor);
/* The log is replayed: drops the states of groups that are deleted or have other replicas. */
void kept_states_on_replayed(KeptStates *states, const JournalRecovery *recovery);
void kept_states_done(KeptStates *states);

/* On the group's home. The state is as of group->index_loaded. NULL: the group saves its own. */
const KeptState *kept_states_find(const KeptStates *states, const JournalGroup *group);
