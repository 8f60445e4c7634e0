#include "store/format/replica_record.h"

#include "base/bytes.h"

enum { STATE_BYTES = 48, VOTE_BYTES = 24, VOID_BYTES = 8, MEMBER_BYTES = 16 };

void replica_note_write(const ReplicaNote *note, Buf *out) {
    if (note->kind == REPLICA_NOTE_VOID) {
        bytes_append_u64(out, note->index);
        return;
    }
    if (note->kind == REPLICA_NOTE_STATE)
        bytes_append_u64(out, note->replica);
    bytes_append_u64(out, note->term);
    bytes_append_u64(out, note->vote);
    bytes_append_u64(out, note->commit);
    if (note->kind == REPLICA_NOTE_STATE) {
        bytes_append_u64(out, note->index);
        bytes_append_u64(out, note->index_term);
    }
}

void replica_note_add_member(Buf *out, uint64_t replica, bool is_learner) {
    bytes_append_u64(out, replica);
    bytes_append_u64(out, is_learner ? REPLICA_MEMBER_LEARNER : 0);
}

uint64_t replica_note_member(const ReplicaNote *note, size_t i, bool *out_is_learner) {
    const char *at = note->members + i * MEMBER_BYTES;
    *out_is_learner = bytes_get_u64(at + 8) & REPLICA_MEMBER_LEARNER;
    return bytes_get_u64(at);
}

static bool read_state(Slice payload, ReplicaNote *out_note) {
    const char *at = payload.ptr;
    if (payload.len < STATE_BYTES || (payload.len - STATE_BYTES) % MEMBER_BYTES)
        return false;
    *out_note = (ReplicaNote){.kind = REPLICA_NOTE_STATE,
                              .replica = bytes_get_u64(at),
                              .term = bytes_get_u64(at + 8),
                              .vote = bytes_get_u64(at + 16),
                              .commit = bytes_get_u64(at + 24),
                              .index = bytes_get_u64(at + 32),
                              .index_term = bytes_get_u64(at + 40),
                              .member_count = (payload.len - STATE_BYTES) / MEMBER_BYTES,
                              .members = at + STATE_BYTES};
    if (!out_note->replica || out_note->member_count > REPLICA_MEMBERS_MAX)
        return false;
    for (size_t i = 0; i < out_note->member_count; i++) {
        const char *member = out_note->members + i * MEMBER_BYTES;
        if (!bytes_get_u64(member) || bytes_get_u64(member + 8) & ~(uint64_t)REPLICA_MEMBER_LEARNER)
            return false;
    }
    return true;
}

bool replica_note_read(const Record *record, ReplicaNote *out_note) {
    const char *at = record->payload.ptr;
    if (record->type != RECORD_REPLICA || record->term || record->index)
        return false;
    switch (record->flags) {
    case REPLICA_NOTE_STATE:
        return read_state(record->payload, out_note);
    case REPLICA_NOTE_VOTE:
        if (record->payload.len != VOTE_BYTES)
            return false;
        *out_note = (ReplicaNote){.kind = REPLICA_NOTE_VOTE,
                                  .term = bytes_get_u64(at),
                                  .vote = bytes_get_u64(at + 8),
                                  .commit = bytes_get_u64(at + 16)};
        return true;
    case REPLICA_NOTE_VOID:
        if (record->payload.len != VOID_BYTES)
            return false;
        *out_note = (ReplicaNote){.kind = REPLICA_NOTE_VOID, .index = bytes_get_u64(at)};
        return out_note->index != 0;
    default:
        return false;
    }
}

static bool is_good_change(const Record *record) {
    return record->flags >= REPLICA_ADD_VOTER && record->flags <= REPLICA_REMOVE &&
           record->payload.len == 8 && bytes_get_u64(record->payload.ptr);
}

bool replica_record_is_good(const Record *record) {
    ReplicaNote note;
    switch (record->type) {
    case RECORD_REPLICA:
        return replica_note_read(record, &note);
    case RECORD_FIRST:
        return record->term && !record->flags && !record->payload.len;
    case RECORD_MEMBERS:
        return record->term && is_good_change(record);
    case RECORD_SNAPSHOT:
        return !record->term && !record->index &&
               (record->flags == REPLICA_SNAPSHOT_STATE ||
                (record->flags == REPLICA_SNAPSHOT_PART && record->subject.len == 8));
    default:
        return true;
    }
}
