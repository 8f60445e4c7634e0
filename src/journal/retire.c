#include "journal/retire.h"

#include "journal/raft/replica_private.h"
#include "journal/raft/replica_renew.h"

void journal_retire_group(Journal *journal, JournalGroup *group) {
    ASSERT_HOME(journal);
    Replica *replica = group->replica;

    group->is_retired = true;
    (void)atomic_count_add(&journal->store->retired_groups, 1);
    list_remove(&group->link);
    if (journal->round)
        clean_round_forget(journal->round, group);
    if (replica) {
        replica_stop(replica);
        replica_release_id(replica);
        replica_wake(replica); /* so that nothing lists it again */
        replica_quiescence_done(replica);
    }
    if (journal_is_paused(group)) /* its owner no longer finds the group, and may be freed */
        journal_resume(journal, group);
}

bool journal_apply_rest(JournalGroup *group) {
    Replica *replica = group->replica;

    if (group->in_flight > group->held)
        return false;
    if (!replica)
        return true;
    replica_schedule(replica);
    if (replica->written != replica->returned || replica->has_failed)
        return false;
    replica->committed = replica_tail_last(&replica->tail);
    if (replica->unreadable)
        replica_log(replica, LOG_ERROR, "the end of a discarded replica cannot be read",
                    "entries=%llu",
                    (unsigned long long)(replica->committed - group->index_applied));
    else if (!group->snapshot_index && group->index_applied < replica->committed)
        return false;
    replica_leave(group);
    return true;
}

bool journal_is_only_replica(const JournalGroup *group) {
    ConsensusMember only;
    return !group->replica ||
           (journal_last_members(group, &only, 1) == 1 && only.replica == group->replica->id);
}

bool journal_may_be_ahead(const JournalGroup *group) {
    return group->replica &&
           (group->replica->state == STATE_DIVERGED || replica_doubts_leader(group->replica));
}

int64_t journal_recovered_ns(const JournalGroup *group) {
    return group->replica ? group->replica->recovered_ns : 0;
}
