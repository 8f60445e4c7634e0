/* A replica's entries: written into the journal's batches like all others, and kept until
 * replica_apply.c has applied them. */
#include <string.h>

#include "base/mem.h"
#include "io/clock.h"
#include "journal/raft/replica_private.h"

/* A follower copies received records in runs. Short ones fill a batch well. */
enum { RUNS_PER_BATCH = 64 };
/* The data of a small proposal holds a client's usual reply subject. */
enum { PROPOSAL_SMALL_BYTES = 72, SPARE_PROPOSALS_MAX = 1024 };

EntryPlace *replica_place_of(const Replica *replica, uint64_t index) {
    return &replica->places.at[index - replica_tail_first(&replica->tail)];
}

ReplicaEntry *replica_entry_of(const Replica *replica, uint64_t index) {
    if (index <= replica->group->index_applied || index < replica->entries_from)
        return NULL;
    return &replica->entries.at[index - replica->entries_from];
}

Slice replica_entry_bytes(const Replica *replica, uint64_t index) {
    const ReplicaEntry *entry = &replica->entries.at[index - replica->entries_from];
    return slice_from(shared_bytes(entry->owner) + entry->at,
                      replica_place_of(replica, index)->bytes);
}

/* --- writing --- */

static void note_writing(Replica *replica, uint64_t count) {
    replica->written += count;
    if (!link_is_listed(&replica->writing))
        list_push_back(&replica->journal->writing, &replica->writing);
}

/* With sync_interval a power cut may cost messages, but no vote, member or entry of the catalog. */
static void demand_sync(const Replica *replica) {
    replica->journal->open[BATCH_LOG]->log.needs_sync = true;
}

void replica_write_note(Replica *replica, const ReplicaNote *note) {
    Buf payload = {0};
    uint32_t at;
    replica_note_write(note, &payload);
    if (note->kind == REPLICA_NOTE_STATE) {
        MemberList members = {0};
        replica_members_at(replica, note->index, &members);
        for (size_t i = 0; i < members.len; i++)
            replica_note_add_member(&payload, members.at[i].replica, members.at[i].is_learner);
        vec_done(&members);
    }
    Record record = {.type = RECORD_REPLICA,
                     .flags = (uint8_t)note->kind,
                     .group = replica->group->id,
                     .time_ns = clock_wall_ns(),
                     .payload = buf_slice(&payload)};
    char *to = journal_reserve(replica->journal, replica->group, record_bytes(&record), 1, &at);
    record_write(&record, to);
    buf_done(&payload);
    demand_sync(replica);
    note_writing(replica, 1);
}

void replica_write_raw(Replica *replica, Slice raw) {
    uint32_t at;
    char *to = journal_reserve(replica->journal, replica->group, raw.len, 1, &at);
    memcpy(to, raw.ptr, raw.len);
    note_writing(replica, 1);
}

void replica_write_void(Replica *replica) {
    uint64_t index = replica_tail_last(&replica->tail) + 1;
    replica_write_note(replica, &(ReplicaNote){.kind = REPLICA_NOTE_VOID, .index = index});
    vec_push(&replica->voids, replica->voids_pending);
    replica->voids_pending = 0;
}

/* Makes count entries like `entry` the last ones. The caller writes their records, which have so
 * many bytes together, and calls list_entry for each. */
static char *add_entries(Replica *replica, const ConsensusEntry *entry, uint32_t count,
                         size_t bytes, uint32_t *out_at) {
    uint64_t last = replica_tail_last(&replica->tail);
    if (last < replica->log_last) /* the log has older entries at these indexes */
        replica_write_void(replica);
    char *to = journal_reserve(replica->journal, replica->group, bytes, count, out_at);
    if (entry->kind != ENTRY_PLAIN || replica->group->id == 0)
        demand_sync(replica);
    replica->reappend_next = 0; /* a copy of the tail would lack them */
    for (uint32_t i = 0; i < count; i++)
        replica_tail_append(&replica->tail, entry);
    replica->log_last = replica->group->index_last = last + count;
    note_writing(replica, count);
    return to;
}

static void list_entry(Replica *replica, uint32_t at, size_t bytes, Proposal *proposal) {
    vec_push(&replica->places, ((EntryPlace){0, bytes}));
    vec_push(&replica->entries, ((ReplicaEntry){.at = at, .is_open = true, .proposal = proposal}));
}

void replica_write_entry(Replica *replica, const ConsensusEntry *entry, const Record *draft,
                         Proposal *proposal) {
    uint32_t at;
    size_t bytes = record_bytes(draft);
    char *to = add_entries(replica, entry, 1, bytes, &at);
    Record record = *draft;
    record.group = replica->group->id;
    record.term = (uint32_t)entry->term;
    record.index = replica->log_last;
    record_write(&record, to);
    if (record_type_needs_sync(record.type))
        demand_sync(replica);
    list_entry(replica, at, bytes, proposal);
}

static bool any_needs_sync(const Slice *records, size_t count) {
    Record record;
    for (size_t i = 0; i < count; i++)
        if (record_parse_trusted(records[i], &record, &(size_t){0}) == OK &&
            record_type_needs_sync(record.type))
            return true;
    return false;
}

size_t replica_write_received(Replica *replica, const ConsensusEntry *entries, const Slice *records,
                              size_t max) {
    Journal *journal = replica->journal;
    size_t bytes = records[0].len;
    uint32_t count = 1, at;
    while (count < max && entries[0].kind == ENTRY_PLAIN && entries[count].kind == ENTRY_PLAIN &&
           entries[count].term == entries[0].term &&
           bytes + records[count].len <= journal->batch_bytes_max / RUNS_PER_BATCH)
        bytes += records[count++].len;
    memcpy(add_entries(replica, entries, count, bytes, &at), records[0].ptr, bytes);
    if (!journal->store->syncs_always && any_needs_sync(records, count))
        demand_sync(replica);
    if (!replica_has_readers(replica))
        journal->open[BATCH_LOG]->log.unread_count += count;
    for (uint32_t i = 0; i < count; at += (uint32_t)records[i++].len)
        list_entry(replica, at, records[i].len, NULL);
    return count;
}

/* A batch has more proposals than the allocator keeps at hand, so the journal reuses small ones. */
static Proposal *proposal_new(Journal *journal, size_t data_len) {
    if (data_len > PROPOSAL_SMALL_BYTES)
        return mem_alloc(sizeof(Proposal) + data_len);
    return journal->spare_proposals.len ? vec_pop(&journal->spare_proposals)
                                        : mem_alloc(sizeof(Proposal) + PROPOSAL_SMALL_BYTES);
}

void replica_proposal_free(Journal *journal, Proposal *proposal) {
    if (proposal == NULL)
        return;
    if (proposal->context.data.len <= PROPOSAL_SMALL_BYTES &&
        journal->spare_proposals.len < SPARE_PROPOSALS_MAX)
        vec_push(&journal->spare_proposals, proposal);
    else
        mem_free(proposal);
}

static Proposal *keep_context(Journal *journal, const ProposalContext *context) {
    static const ProposalContext nobody;
    if (context == NULL)
        context = &nobody;
    Proposal *proposal = proposal_new(journal, context->data.len);
    proposal->context = *context;
    proposal->context.data.ptr = proposal->data;
    if (context->data.len)
        memcpy(proposal->data, context->data.ptr, context->data.len);
    return proposal;
}

void replica_append(Replica *replica, const Record *draft, const ProposalContext *context) {
    ASSERT(replica_takes(replica));
    replica->group->in_flight++;
    replica_write_entry(replica, &(ConsensusEntry){.term = replica->term}, draft,
                        keep_context(replica->journal, context));
    replica->proposed++;
    replica_schedule(replica);
}

uint64_t replica_append_barrier(Replica *replica) {
    const Record barrier = {.type = RECORD_FIRST, .time_ns = clock_wall_ns()};
    replica_write_entry(replica, &(ConsensusEntry){.term = replica->term}, &barrier, NULL);
    replica->proposed++;
    replica_schedule(replica);
    return replica->group->index_last;
}

uint32_t replicas_on_batch_closed(Journal *journal, Shared *bytes) {
    uint32_t count = 0, awaiting = 0;
    for (Link *link; (link = list_pop_front(&journal->writing)) != NULL;) {
        Replica *replica = CONTAINER_OF(link, Replica, writing);
        for (size_t i = replica->entries.len; i-- > 0 && replica->entries.at[i].is_open;) {
            replica->entries.at[i].is_open = false;
            replica->entries.at[i].owner = bytes;
            count++;
            awaiting += replica->needs_followers;
        }
    }
    shared_ref_many(bytes, count);
    return awaiting;
}

static void entry_done(ReplicaEntry *entry) {
    ASSERT(entry->proposal == NULL);
    shared_unref(entry->owner);
    entry->owner = NULL;
}

void replica_drop_entries(Replica *replica, uint64_t index) {
    while (replica->entries.len && replica->entries_from + replica->entries.len > index)
        entry_done(&vec_pop(&replica->entries));
    if (replica->places.len > index - replica_tail_first(&replica->tail))
        replica->places.len = index - replica_tail_first(&replica->tail);
    replica->group->index_last = index - 1;
    replica->reappend_next = 0;
    vec_clear(&replica->reappended.places);
}

void replica_cut(Replica *replica, uint64_t index) {
    ASSERT(index > replica->group->index_applied);
    replica_forget_messages(replica, true);
    replica_tell_places(replica);
    replica_drop_entries(replica, index);
    replica_tail_overwrite(&replica->tail, index);
    replica->voids_pending++;
}

/* --- durable --- */

void replica_tell_places(Replica *replica) {
    if (replica->run.count)
        replica_tail_place(&replica->tail, replica->run.first, replica->run.count,
                           replica->run.term, replica->run.place);
    replica->run.count = 0;
}

static bool continues_run(const Replica *replica, const Record *record, LogPosition place) {
    return replica->run.count && record->index == replica->run.first + replica->run.count &&
           record->term == replica->run.term && place > replica->run.last &&
           log_position_segment(place) == log_position_segment(replica->run.place) &&
           place - replica->run.place < JOURNAL_BATCH_BYTES_MAX;
}

/* An entry that was truncated since it was written stays void. */
static void on_durable(Replica *replica, const Record *record, LogPosition place) {
    const ReplicaTail *tail = &replica->tail;
    if (record->index <= tail->before || record->index > replica_tail_last(tail) ||
        replica_tail_term(tail, record->index) != record->term) {
        replica_tail_place(&replica->tail, record->index, 1, record->term, place);
        return;
    }
    EntryPlace *known = replica_place_of(replica, record->index);
    if (known->place) {
        replica_tell_places(replica);
        replica_on_reappended(replica, record, place);
        return;
    }
    known->place = place;
    if (!continues_run(replica, record, place)) {
        replica_tell_places(replica);
        replica->run.first = record->index;
        replica->run.term = record->term;
        replica->run.place = place;
    }
    replica->run.count++;
    replica->run.last = place;
}

static void on_own_note(Replica *replica, const Record *record) {
    ReplicaNote note;
    if (!replica_note_read(record, &note))
        return;
    if (note.kind == REPLICA_NOTE_VOID) {
        for (uint32_t cuts = replica->voids.at[0]; cuts > 0; cuts--)
            replica_tail_noted(&replica->tail);
        vec_remove_ordered(&replica->voids, 0);
        return;
    }
    replica->durable = (ReplicaFacts){note.term, note.vote, note.commit};
    if (note.kind != REPLICA_NOTE_STATE || note.index != replica->state_index)
        return;
    replica->is_noted = true;
    replica->stands_on_snapshot = false;
    for (; replica->states_pending > 0; replica->states_pending--)
        replica_tail_noted(&replica->tail);
}

/* In the order of the log, but not while an entry is applied in part. */
static void on_group_note(Replica *replica, const Record *record, LogPosition place, Shared *owner,
                          const ProposalContext *context) {
    JournalGroup *group = replica->group;
    if (replica->is_in_steps) {
        vec_push(&replica->late_notes, ((LateNote){shared_ref(owner), record_raw(record), place,
                                                   keep_context(replica->journal, context)}));
        return;
    }
    group->in_flight--;
    group->ops->apply(group, record, place, owner, context);
    replica_snapshot_wake(replica);
}

static void end_late_note(JournalGroup *group, LateNote *note, Status why) {
    Record record;
    size_t used;
    Status status = record_parse_trusted(note->bytes, &record, &used);
    ASSERT(status == OK);
    group->in_flight--;
    if (why == OK)
        group->ops->apply(group, &record, note->place, note->owner, &note->proposal->context);
    else
        group->ops->refused(group, &record, &note->proposal->context, why);
    shared_unref(note->owner);
    mem_free(note->proposal);
}

void replica_end_late_notes(Replica *replica, Status why) {
    while (!replica->is_gone && replica->late_notes.len) {
        LateNote note = replica->late_notes.at[0];
        vec_remove_ordered(&replica->late_notes, 0);
        end_late_note(replica->group, &note, why);
    }
}

void replica_on_written(JournalGroup *group, const Record *record, LogPosition place, Shared *owner,
                        const ProposalContext *context, Status why) {
    Replica *replica = group->replica;
    if (!replica_owns(record)) { /* a note of the group */
        if (why == OK) {
            on_group_note(replica, record, place, owner, context);
            return;
        }
        group->in_flight--;
        group->ops->refused(group, record, context, why);
        return;
    }
    ASSERT(replica->returned < replica->written);
    replica->returned++;
    if (replica->created_at == CREATION_NOT_DURABLE && why == OK)
        replica->created_at = place;
    replica_schedule(replica);
    if (why != OK)
        replica->has_failed = true;
    else if (record->type == RECORD_REPLICA)
        on_own_note(replica, record);
    else if (record->term)
        on_durable(replica, record, place);
}

static bool lies_at(const ReplicaEntry *entry, const Shared *owner, size_t at) {
    return entry && entry->owner == owner && entry->at == at;
}

/* It takes only entries that on_durable would add to the run. Terms never fall, so all entries
 * have the run's term if the last one has. */
uint64_t replica_on_run_written(Replica *replica, const Record *record, const Shared *owner,
                                size_t *at, uint64_t max) {
    uint64_t first = record->index + 1, last = replica_tail_last(&replica->tail), index = first;
    if (first > last || replica->run.count == 0 ||
        replica->run.first + replica->run.count != first ||
        !lies_at(replica_entry_of(replica, record->index), owner, *at - record_bytes(record)) ||
        replica_tail_term(&replica->tail, last) != replica->run.term)
        return 0;
    LogPosition place = replica->run.last + record_bytes(record);
    for (; index <= last && index - first < max; index++) {
        EntryPlace *known = replica_place_of(replica, index);
        if (!lies_at(replica_entry_of(replica, index), owner, *at) || known->place ||
            place - replica->run.place >= JOURNAL_BATCH_BYTES_MAX)
            break;
        replica->run.last = known->place = place;
        place += known->bytes;
        *at += known->bytes;
    }
    replica->run.count += index - first;
    replica->returned += index - first;
    return index - first;
}

/* --- reading --- */

Status replica_read(const Replica *replica, uint64_t index, Record *out_record,
                    Shared **out_owner) {
    const ReplicaEntry *entry = replica_entry_of(replica, index);
    const EntryPlace *place = replica_place_of(replica, index);
    if (entry && entry->is_lost)
        return ERR_CORRUPT;
    if (entry && entry->owner) {
        size_t used;
        *out_owner = shared_ref(entry->owner);
        return record_parse_trusted(replica_entry_bytes(replica, index), out_record, &used);
    }
    if (place->place == 0)
        return ERR_AGAIN;
    Status status = log_reader_peek(journal_reader(replica->journal), place->place, place->bytes,
                                    out_record, out_owner);
    if (status == OK && (out_record->index != index || out_record->group != replica->group->id)) {
        shared_unref(*out_owner);
        return ERR_CORRUPT;
    }
    return status;
}

/* --- releasing entries --- */

void replica_refuse_all(Replica *replica, Status why) {
    JournalGroup *group = replica->group;
    journal_hand_over(replica->journal); /* so that all have their bytes */
    for (uint64_t index = group->index_applied + 1;
         !replica->is_gone && index <= replica_tail_last(&replica->tail); index++) {
        ReplicaEntry *entry = replica_entry_of(replica, index);
        Proposal *proposal = entry->proposal;
        Record record;
        Shared *owner;
        if (proposal == NULL)
            continue;
        entry->proposal = NULL;
        group->in_flight--;
        Status status = replica_read(replica, index, &record, &owner);
        ASSERT(status == OK); /* replica_let_go keeps these */
        group->ops->refused(group, &record, &proposal->context, why);
        shared_unref(owner);
        mem_free(proposal);
    }
}

void replica_let_go(Replica *replica, uint64_t index) {
    for (uint64_t i = replica->group->index_applied + 1; i <= index; i++) {
        ReplicaEntry *entry = replica_entry_of(replica, i);
        const EntryPlace *place = replica_place_of(replica, i);
        if (entry->owner == NULL || entry->is_lost || place->place == 0 ||
            (entry->proposal && shared_len(entry->owner) == place->bytes))
            continue;
        Shared *own = NULL;
        if (entry->proposal) { /* its proposer will need the record: a copy */
            own = shared_new(place->bytes);
            memcpy(shared_bytes(own), shared_bytes(entry->owner) + entry->at, place->bytes);
        }
        shared_unref(entry->owner);
        entry->owner = own;
        entry->at = 0;
    }
}
