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
    if (!group->offline)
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
    replica_snapshot_cancel(replica); /* a transfer that is under way builds on the index */
    if (!group->snapshot_index && !has_other_voter(replica))
        return;
    replica->is_in_steps = false;
    replica_end_late_notes(replica, ERR_CLOSED);
    journal_want_whole_snapshot(group, "its index file is damaged");
    snapshot_receiver_want(replica);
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

int64_t journal_open_end_ns(const Journal *journal, const JournalGroup *group) {
    return map64_get(&journal->store->open_ends, group->id) ? journal->store->recovered_ns : 0;
}

void journal_note_markers_lost(Journal *journal, JournalGroup *group, uint64_t count) {
    journal_note_index_file_lost(journal, group);
    map64_put(&journal->store->lost_markers, group->id, (void *)(uintptr_t)count);
}

uint64_t journal_lost_markers(const Journal *journal, const JournalGroup *group) {
    return (uintptr_t)map64_get(&journal->store->lost_markers, group->id);
}

/* ---- the catalog ---- */

CatalogLoss journal_catalog_loss(const Journal *journal) {
    return (CatalogLoss)atomic_count_get(&journal->store->catalog_loss);
}

const Map64 *journal_unknown_groups(const Journal *journal) {
    return &journal->store->unknown_groups;
}

bool journal_has_skipped(const Journal *journal, uint64_t group) {
    return map64_get(&journal->store->unknown_groups, group) &&
           !map64_get(&journal->store->unknown_replicas, group);
}

void journal_keep_floor(Journal *journal, bool is_kept) {
    journal->store->keeps_floor = is_kept;
}

void journal_note_catalog_loss(Journal *journal, CatalogLoss loss) {
    if (journal_catalog_loss(journal))
        return;
    atomic_count_set(&journal->store->catalog_loss, loss);
    log_keep_all(journal->store->log);
    checkpointer_disable(journal->store->checkpointer);
}

void journal_accept_catalog_loss(Journal *journal) {
    checkpointer_enable(journal->store->checkpointer);
}

void journal_end_catalog_loss(Journal *journal) {
    atomic_count_set(&journal->store->catalog_loss, CATALOG_WHOLE);
    log_end_keeping(journal->store->log);
    (void)journal_want_checkpoint(journal); /* so that both kept ones have the loss */
}
