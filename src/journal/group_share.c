#include "journal/group_share.h"

#include "io/clock.h"
#include "journal/journal_private.h"
#include "store/format/upload_prefix.h"

/* A group counts as doing bulk work for so long after its turn has come. */
enum { BULK_NS = 500 * NS_PER_MS };
enum { AHEAD_NS_MAX = 50 * NS_PER_MS };

DiskShare *journal_disk_share(const Journal *journal) {
    return log_disk_share(journal->store->log);
}

/* The cleaner pays for what it moves. */
static bool has_new_messages(const Record *record) {
    return record->type == RECORD_PUBLISH || record_type_is_batch(record->type) ||
           record->type == RECORD_COPY ||
           (record->type == RECORD_BLOB && !(record->flags & RECORD_BLOB_INSTEAD));
}

/* A multipart upload begins with such a record, before its group has done any bulk work. */
static bool is_upload_record(const Record *entry) {
    Record first;

    return entry->type == RECORD_TXN_PRIVATE &&
           record_parse_trusted(entry->payload, &first, &(size_t){0}) == OK &&
           slice_starts_with(first.subject, LIT(UPLOAD_SUBJECT_PREFIX));
}

/* A round gathers the commands of many clients, so each of its messages counts by itself. */
static bool is_large(const DiskShare *share, const Record *entry) {
    Record message;
    size_t used;

    if (!disk_share_is_large(share, entry->payload.len))
        return false;
    if (entry->type != RECORD_ROUND)
        return true;
    for (Slice rest = entry->payload; record_parse_trusted(rest, &message, &used) == OK;
         rest = slice_from_at(rest, used))
        if (disk_share_is_large(share, message.payload.len))
            return true;
    return false;
}

void group_share_note(Journal *journal, JournalGroup *group, const Record *entry) {
    DiskShare *share = journal_disk_share(journal);

    if (group->is_memory || !has_new_messages(entry))
        return;
    if (is_large(share, entry))
        group_share_charge(journal, group, entry->payload.len);
    else if (!group_share_is_bulk(group) && !is_upload_record(entry))
        disk_share_note_small(share, journal->home->now_ns);
}

/* Some writers cannot wait, such as a restore. Their debt would stop all other bulk work, so a
 * group that is far ahead of its turn pays nothing. The rate falls if that delays commits. */
void group_share_charge(Journal *journal, JournalGroup *group, uint64_t bytes) {
    const uint64_t now_ns = journal->home->now_ns;

    if (group->turn_ns > now_ns + AHEAD_NS_MAX)
        return;
    const uint64_t due_ns = disk_share_charge(journal_disk_share(journal), now_ns, bytes);
    group->turn_ns = due_ns ? due_ns : now_ns;
}

bool group_share_is_bulk(const JournalGroup *group) {
    return group->turn_ns && group->home->now_ns < group->turn_ns + BULK_NS;
}
