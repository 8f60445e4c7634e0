/* Damage in the log of a stream's only replica. No peer can send the entries again, so the stream
 * loses only those, as an unreplicated one does (GroupOps.lost).
 *
 * Recovery lists a placeholder for each lost entry, so that the later ones can follow. Only the end
 * of the log tells whether the replica has peers. */
#include <string.h>

#include "journal/raft/replica_private.h"
#include "journal/retire.h"

/* In ReplicaEntry.owner of a placeholder: what GroupOps.lost gets. */
typedef struct LostEntry {
    Record record;
    LogPosition place;
    char bytes[]; /* header, subject, headers and payload of a damaged record */
} LostEntry;

static LostEntry *lost_of(Shared *owner) {
    return (void *)shared_bytes(owner);
}

/* The placeholder holds the log's floor at place, so each start finds the damage again. */
static LostEntry *list_placeholder(Replica *replica, LogPosition place, size_t bytes) {
    uint64_t last = replica_tail_last(&replica->tail);
    const ConsensusEntry entry = {.term = replica_tail_term(&replica->tail, last)};
    Shared *owner = shared_new(sizeof(LostEntry) + bytes);

    replica_tail_read(&replica->tail, last + 1, &entry, place);
    vec_push(&replica->places, ((EntryPlace){place, RECORD_HEADER_BYTES}));
    vec_push(&replica->entries, ((ReplicaEntry){.owner = owner, .is_lost = true}));
    replica->group->index_last = last + 1;
    if (!replica->first_lost || last < replica->first_lost)
        replica->first_lost = last + 1;
    return lost_of(owner);
}

static bool may_list(const Replica *replica) {
    const JournalGroup *group = replica->group;
    return group->id != 0 && group->ops->lost && !group->snapshot_index &&
           !replica->tail.contradicted;
}

void replica_list_damaged(Replica *replica, const Record *record, LogPosition place) {
    if (!may_list(replica) || !record->term || place < replica->created_at ||
        record->index != replica_tail_last(&replica->tail) + 1)
        return;
    Slice raw = record_raw(record);
    LostEntry *lost = list_placeholder(replica, place, raw.len);
    *lost = (LostEntry){.record = *record, .place = place};
    memcpy(lost->bytes, raw.ptr, raw.len);
    lost->record.subject.ptr = lost->bytes + RECORD_HEADER_BYTES;
    lost->record.headers.ptr = lost->record.subject.ptr + record->subject.len;
    lost->record.payload.ptr = lost->record.headers.ptr + record->headers.len;
}

static void cut_if_lost(Replica *replica, uint64_t index) {
    const ReplicaEntry *entry = replica_entry_of(replica, index);
    if (!entry || !entry->is_lost)
        return;
    replica_drop_entries(replica, index);
    replica_tail_cut(&replica->tail, index);
}

void replica_list_lost(Replica *replica, const Record *next, LogPosition place, uint64_t max) {
    uint64_t last = replica_tail_last(&replica->tail);
    if (next->index <= last) {
        cut_if_lost(replica, next->index); /* it was appended again, or a header was false */
        return;
    }
    if (!may_list(replica) || next->index - last - 1 > max ||
        next->term < replica_tail_term(&replica->tail, last))
        return;
    for (uint64_t index = last + 1; index < next->index; index++)
        *list_placeholder(replica, place, 0) =
            (LostEntry){.record = {.group = next->group, .index = index, .time_ns = next->time_ns}};
}

void replica_settle_lost(Replica *replica) {
    if (!replica->first_lost || journal_is_only_replica(replica->group))
        return;
    for (uint64_t index = replica->first_lost; index <= replica_tail_last(&replica->tail); index++)
        cut_if_lost(replica, index);
}

void replica_apply_lost(Replica *replica) {
    JournalGroup *group = replica->group;
    ReplicaEntry *entry = replica_entry_of(replica, group->index_applied + 1);
    Shared *owner = entry->owner;

    entry->owner = NULL;
    replica->applied_term = replica_tail_term(&replica->tail, ++group->index_applied);
    group->ops->lost(group, &lost_of(owner)->record, lost_of(owner)->place);
    shared_unref(owner);
}
