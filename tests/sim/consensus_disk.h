/* The log of one server as replicas need it: items in the order of writing, of which those that are
 * not durable may be lost, and a checkpoint. Numbers stand for bytes. */
#pragma once

#include "base/vec.h"
#include "journal/raft/consensus.h"
#include "store/format/record.h"

enum { MEMBERS_MAX = 12 };

/* What entries led to: the same on all replicas at the same index. */
typedef struct GroupState {
    uint64_t index, term;
    uint64_t digest; /* of all contents up to index */
    ConsensusMember members[MEMBERS_MAX];
    size_t member_count;
} GroupState;

void group_state_apply(GroupState *state, uint64_t index, const ConsensusEntry *entry,
                       uint64_t content);
ConsensusState group_state_seen(const GroupState *state);
const ConsensusMember *group_state_member(const GroupState *state, uint64_t replica);

typedef struct Facts { /* of the newest note */
    uint64_t term, vote, commit;
} Facts;

typedef enum LogItemKind {
    ITEM_OTHER, /* of other groups */
    ITEM_ENTRY,
    ITEM_COPY, /* of an entry: the tail is appended again */
    ITEM_VOTE,
    ITEM_VOID,
    ITEM_STATE, /* in place of all before */
} LogItemKind;

typedef struct LogItem {
    LogItemKind kind;
    uint64_t index; /* ITEM_STATE: which of states */
    ConsensusEntry entry;
    uint64_t content;
    Facts facts;
} LogItem;

typedef struct ConsensusDisk {
    VEC(LogItem) items;
    size_t durable; /* items */
    VEC(GroupState) states;
    struct {
        GroupState state;
        Facts facts;
        size_t floor; /* a start reads from this item on */
    } saved;
} ConsensusDisk;

void consensus_disk_done(ConsensusDisk *disk);
void consensus_disk_push(ConsensusDisk *disk, const LogItem *item);
/* Only the first `kept` items of what is not durable are there. */
void consensus_disk_crash(ConsensusDisk *disk, size_t kept);

LogPosition place_of_item(size_t item);
size_t item_at_place(LogPosition place);
