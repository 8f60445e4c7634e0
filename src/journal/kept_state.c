#include "journal/kept_state.h"

#include "journal/raft/replica_private.h"
#include "journal/retire.h"

static uint64_t replica_id(const JournalGroup *group) {
    return group && group->replica ? group->replica->id : 0;
}

void kept_states_add(KeptStates *states, const JournalGroup *group, Slice state) {
    KeptState kept = {.group = group->id};
    buf_append(&kept.bytes, state);
    vec_push(states, kept);
}

void kept_states_on_loaded(KeptStates *states, const JournalRecovery *recovery, LogPosition floor) {
    for (size_t i = 0; i < states->len; i++) {
        states->at[i].replica = replica_id(recovery->find(recovery->cookie, states->at[i].group));
        states->at[i].floor = floor;
    }
}

void kept_states_done(KeptStates *states) {
    for (size_t i = 0; i < states->len; i++)
        buf_done(&states->at[i].bytes);
    vec_done(states);
}

/* The kept state and the log would no longer lead to what the other replicas have. */
static bool has_met_others(const JournalGroup *group) {
    return !journal_is_only_replica(group) || group->fill_index ||
           (group->replica && group->replica->index_saved != group->index_loaded);
}

const KeptState *kept_states_find(const KeptStates *states, const JournalGroup *group) {
    if (!group->is_index_file_lost || has_met_others(group))
        return NULL;
    for (size_t i = 0; i < states->len; i++)
        if (states->at[i].group == group->id && states->at[i].replica == replica_id(group))
            return &states->at[i];
    return NULL;
}

void kept_states_on_replayed(KeptStates *states, const JournalRecovery *recovery) {
    for (size_t i = states->len; i-- > 0;) {
        const JournalGroup *group = recovery->find(recovery->cookie, states->at[i].group);
        if (group && kept_states_find(states, group))
            continue;
        buf_done(&states->at[i].bytes);
        vec_remove_unordered(states, i);
    }
}
