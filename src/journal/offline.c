#include "journal/offline.h"

#include "journal/journal_private.h"

void journal_take_offline(Journal *journal, JournalGroup *group) {
    if (group->offline || journal->store->lacks_checkpoint)
        return;
    group->offline = group->is_index_file_lost ? OFFLINE_INDEX_LOST : OFFLINE_LOG_DAMAGED;
    map64_put(&journal->offline, group->id, group);
    log_keep_all(journal->store->log);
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
