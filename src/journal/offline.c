#include "journal/offline.h"

#include "journal/journal_private.h"
#include "journal/raft/replica_private.h"

static void set_offline(Journal *journal, JournalGroup *group, OfflineCause cause) {
    if (!group->offline)
        log_keep_all(journal->store->log);
    group->offline = cause;
    map64_put(&journal->offline, group->id, group);
}

void journal_take_offline(Journal *journal, JournalGroup *group) {
    if (!group->offline && !journal->store->lacks_checkpoint)
        set_offline(journal, group,
                    group->is_index_file_lost ? OFFLINE_INDEX_LOST : OFFLINE_LOG_DAMAGED);
}

static bool has_other_voter(const Replica *replica) {
    ConsensusMember members[REPLICA_MEMBERS_MAX];
    const size_t count = journal_members(replica->group, members, REPLICA_MEMBERS_MAX);

    for (size_t i = 0; i < count && i < REPLICA_MEMBERS_MAX; i++)
        if (!members[i].is_learner && members[i].replica != replica->id)
            return true;
    return false;
}

void journal_stop_unreadable(Journal *journal, JournalGroup *group) {
    Replica *replica = group->replica;

    set_offline(journal, group, OFFLINE_INDEX_UNREADABLE);
    group->is_loss_accepted = false;
    (void)journal_want_checkpoint(journal); /* the one that has met the damage fails */
    if (!replica)
        return;
    replica_fill_cancel(replica); /* a transfer that is under way builds on the index */
    if (!group->fill_index && !has_other_voter(replica))
        return;
    replica->is_in_steps = false;
    replica_end_late_notes(replica, ERR_CLOSED);
    journal_refill(group, "its index file is damaged");
    fill_receiver_want(replica);
}

void journal_accept_loss(JournalGroup *group) {
    group->is_loss_accepted = true;
}

void journal_end_offline(Journal *journal, JournalGroup *group) {
    group->damaged_upto = 0;
    if (!group->offline)
        return;
    group->offline = OFFLINE_NONE;
    if (map64_get(&journal->offline, group->id) == group) /* a retired one has given its id up */
        (void)map64_remove(&journal->offline, group->id);
    log_end_keeping(journal->store->log);
    (void)journal_want_checkpoint(journal); /* so that the floor moves on */
}

const Map64 *journal_offline_groups(const Journal *journal) {
    return &journal->offline;
}
