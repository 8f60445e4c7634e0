/* A state that replaces a replica's entries. A small catalog comes with the engine's snapshot
 * message; all else needs a snapshot (replica_snapshot.h). The catalog's state stands in the log
 * before the note that entries go on from there. */
#include "base/bytes.h"
#include "io/clock.h"
#include "journal/raft/replica_private.h"

/* So long a replica may take before it is asked what it has. */
enum { SNAPSHOT_TICKS = 10 };
/* A larger state is fetched in chunks. */
enum { STATE_RECORD_BYTES_MAX = 1024 * 1024 };

bool replica_can_give(const Replica *replica) {
    return replica->group->ops->give && !replica->is_in_steps;
}

bool replica_has_entry(const Replica *replica, uint64_t index, uint64_t term) {
    return index <= replica->group->index_applied ||
           (index <= replica_tail_last(&replica->tail) &&
            replica_tail_term(&replica->tail, index) == term);
}

static Record snapshot_record(Slice bytes) {
    return (Record){.type = RECORD_SNAPSHOT,
                    .flags = REPLICA_SNAPSHOT_STATE,
                    .time_ns = clock_wall_ns(),
                    .payload = bytes};
}

Shared *replica_make_snapshot(Replica *replica) {
    Buf state = {0};
    if (replica->group->ops->snapshot)
        return NULL;
    replica->group->ops->give(replica->group, &state);
    const Record record = snapshot_record(buf_slice(&state));
    Shared *snapshot =
        state.len <= STATE_RECORD_BYTES_MAX ? replica_encode(replica, &record) : NULL;
    buf_done(&state);
    return snapshot;
}

void replica_note_sent_snapshot(Replica *replica, uint64_t to) {
    vec_push(&replica->sent_snapshots, ((SentSnapshot){to, SNAPSHOT_TICKS}));
}

uint64_t replica_next_snapshot_to_report(Replica *replica) {
    for (size_t i = 0; i < replica->sent_snapshots.len; i++) {
        uint64_t to = replica->sent_snapshots.at[i].to;
        if (replica_is_sending_snapshot(replica, to) || --replica->sent_snapshots.at[i].ticks > 0)
            continue;
        vec_remove_ordered(&replica->sent_snapshots, i);
        return to;
    }
    return 0;
}

bool replica_keep_snapshot(Replica *replica, Slice raw) {
    Record record;
    size_t used;
    if (!replica->group->ops->take || replica->group->ops->snapshot || replica->is_in_steps ||
        replica->fetch || record_parse(raw, &record, &used) != OK || used != raw.len ||
        record.type != RECORD_SNAPSHOT || record.group != replica->group->id ||
        !replica_record_is_good(&record))
        return false;
    uint64_t offset = record.flags == REPLICA_SNAPSHOT_PART ? bytes_get_u64(record.subject.ptr) : 0;
    if (offset != replica->snapshot.len)
        replica_drop_snapshot(replica);
    if (offset != replica->snapshot.len)
        return false;
    buf_append(&replica->snapshot, record.payload);
    return true;
}

void replica_drop_snapshot(Replica *replica) {
    buf_done(&replica->snapshot);
}

Status replica_take_state(Replica *replica, const ConsensusState *state, Slice bytes) {
    JournalGroup *group = replica->group;
    Status status = bytes.ptr ? group->ops->take(group, bytes) : ERR_CORRUPT;
    if (status != OK)
        return status;
    replica->snapshots.digest = (Digest){0};
    replica_tell_places(replica);
    replica_drop_entries(replica, group->index_applied + 1);
    vec_clear(&replica->places);
    vec_clear(&replica->entries);
    vec_clear(&replica->old);
    vec_clear(&replica->changes);
    vec_clear(&replica->members);
    for (size_t i = 0; i < state->members.count; i++)
        vec_push(&replica->members, state->members.list[i]);
    replica->entries_from = state->index + 1;
    replica->committed = replica->index_saved = state->index;
    replica->applied_term = state->term;
    group->index_applied = group->index_last = state->index;
    return OK;
}

static void write_parts(Replica *replica, Slice bytes) {
    size_t at = 0, max = replica->journal->batch_bytes_max;
    do {
        char offset[8];
        Record record = snapshot_record(slice_first(slice_from_at(bytes, at), max));
        if (bytes.len > max) {
            bytes_put_u64(offset, at);
            record.flags = REPLICA_SNAPSHOT_PART;
            record.subject = slice_from(offset, sizeof offset);
        }
        Shared *raw = replica_encode(replica, &record);
        replica_write_raw(replica, slice_from(shared_bytes(raw), shared_len(raw)));
        shared_unref(raw);
        at += record.payload.len;
    } while (at < bytes.len);
}

void replica_write_state(Replica *replica, ReplicaFacts facts, Slice bytes) {
    uint64_t commit =
        replica_is_incomplete(replica) ? NEVER_REACHED : replica->group->index_applied;
    if (bytes.ptr)
        write_parts(replica, bytes);
    replica->state_index = replica->group->index_applied;
    replica->states_pending += replica->voids_pending; /* it stands for what was cut before, too */
    replica->voids_pending = 0;
    replica_write_note(replica, &(ReplicaNote){.kind = REPLICA_NOTE_STATE,
                                               .replica = replica->id,
                                               .term = facts.term,
                                               .vote = facts.vote,
                                               .commit = commit,
                                               .index = replica->group->index_applied,
                                               .index_term = replica->applied_term});
}

void replica_install(Replica *replica, const ConsensusState *state) {
    if (replica_take_state(replica, state, buf_slice(&replica->snapshot)) != OK) {
        replica_forgot(replica, "another server sent an invalid state");
        return;
    }
    replica_tail_replace(&replica->tail, state->index, state->term);
    replica->states_pending++;
    replica->is_noted = false;
    replica->stands_on_snapshot = true;
    replica_write_state(replica, replica->noted, buf_slice(&replica->snapshot));
}
