#include "journal/raft/replica_hold.h"

#include <string.h>

#include "base/mem.h"
#include "journal/group_share.h"

/* The limit is that of one worker. Beyond it a follower writes its oldest appends before their
 * turn. */
enum { HELD_BYTES_MAX = 32 * 1024 * 1024 };

typedef struct HeldAppend {
    Link link;
    ConsensusMessage message;
    uint64_t epoch; /* of its sender, when it came */
    size_t len;
    char records[];
} HeldAppend;

typedef struct ReplicaHold {
    Replica *replica;
    List appends;
    Timer timer;
} ReplicaHold;

static uint64_t epoch_of(const Replica *replica, uint64_t member) {
    const ReplicaWire *wire = replica->journal->wire;
    return wire && wire->epoch ? wire->epoch(wire->cookie, (uint32_t)(member >> 32)) : 0;
}

static bool is_holding(const Replica *replica) {
    return replica->hold && !list_is_empty(&replica->hold->appends);
}

static HeldAppend *pop(Replica *replica) {
    HeldAppend *held = CONTAINER_OF(list_pop_front(&replica->hold->appends), HeldAppend, link);
    replica->journal->bulk.held_bytes -= sizeof *held + held->len;
    return held;
}

/* An append does not outlive its link: the sender may have restarted with less. The replica may
 * leave with any append, and holds nothing then. */
static void release(Replica *replica) {
    while (is_holding(replica)) {
        if (group_share_waits(replica->group) &&
            replica->journal->bulk.held_bytes <= HELD_BYTES_MAX) {
            timer_set(replica->journal->home, &replica->hold->timer, replica->group->turn_ns);
            return;
        }
        HeldAppend *held = pop(replica);
        if (held->epoch == epoch_of(replica, held->message.from))
            replica_take_message(replica, &held->message, slice_from(held->records, held->len));
        mem_free(held);
    }
    replica_hold_end(replica);
}

static void on_timer(Timer *timer) {
    release(CONTAINER_OF(timer, ReplicaHold, timer)->replica);
}

bool replica_hold(Replica *replica, const ConsensusMessage *message, Slice records) {
    if (message->type != CONSENSUS_APPEND ||
        !(is_holding(replica) || group_share_waits(replica->group)))
        return false;
    if (!replica->hold) {
        replica->hold = mem_alloc(sizeof *replica->hold);
        replica->hold->replica = replica;
        list_init(&replica->hold->appends);
        timer_init(&replica->hold->timer, on_timer);
    }
    HeldAppend *held = mem_alloc(sizeof *held + records.len);
    *held = (HeldAppend){
        .message = *message, .epoch = epoch_of(replica, message->from), .len = records.len};
    held->message.members = (ConsensusMembers){0};
    if (records.len)
        memcpy(held->records, records.ptr, records.len);
    list_push_back(&replica->hold->appends, &held->link);
    replica->journal->bulk.held_bytes += sizeof *held + held->len;
    release(replica);
    return true;
}

/* Entries that were committed before they were sent are for catching up. */
void replica_hold_note(Replica *replica, const ConsensusMessage *append, Slice records) {
    Journal *journal = replica->journal;
    Record first;

    if (replica->group->id == 0 || append->index != replica_tail_last(&replica->tail))
        return;
    const bool is_old = append->commit > append->index + append->count;
    const bool has_first = record_parse_trusted(records, &first, &(size_t){0}) == OK;
    if ((is_old || !has_first || first.type != RECORD_ROUND) &&
        disk_share_is_large(journal_disk_share(journal),
                            is_old ? records.len : records.len / append->count))
        group_share_charge(journal, replica->group, records.len);
    else if (has_first)
        group_share_note(journal, replica->group, &first);
}

void replica_hold_end(Replica *replica) {
    if (!replica->hold)
        return;
    while (is_holding(replica))
        mem_free(pop(replica));
    timer_cancel(replica->journal->home, &replica->hold->timer);
    mem_free(replica->hold);
    replica->hold = NULL;
}
