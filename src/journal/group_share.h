/* Applies the store's DiskShare to the entries of groups. Large messages are bulk work: after one,
 * its group waits for its next turn. Small ones make the disk shared, unless their own group is
 * doing bulk work, as an upload does when it writes the object's metadata. */
#pragma once

#include "io/disk_share.h"
#include "journal/journal.h"

DiskShare *journal_disk_share(const Journal *journal);

/* The group writes that entry. */
void group_share_note(Journal *journal, JournalGroup *group, const Record *entry);
/* It does bulk work of any kind. */
void group_share_charge(Journal *journal, JournalGroup *group, uint64_t bytes);
/* It has done some just now. */
bool group_share_is_bulk(const JournalGroup *group);

/* It should write no more before group->turn_ns. */
static inline bool group_share_waits(const JournalGroup *group) {
    return group->turn_ns > group->home->now_ns;
}
