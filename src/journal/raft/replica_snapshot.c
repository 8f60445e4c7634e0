#include "journal/raft/replica_snapshot.h"

#include "io/clock.h"
#include "journal/raft/replica_private.h"

enum { PATROL_MS = 1000, STALLED_PATROLS_MAX = 10 };

/* --- messages --- */

static bool parse_one(const Replica *replica, Slice bytes, Record *out_record) {
    size_t used;
    return record_parse(bytes, out_record, &used) == OK && used == bytes.len &&
           out_record->group == replica->group->id;
}

static void dispatch(Replica *replica, const ConsensusMessage *message, const Record *record) {
    JournalGroup *group = replica->group;
    switch ((int)message->type) {
    case MESSAGE_SNAPSHOT_ASK:
        snapshot_sender_on_ask(replica, message);
        break;
    case MESSAGE_SNAPSHOT_CHUNK:
        snapshot_receiver_on_chunk(replica, message, record);
        break;
    case MESSAGE_SNAPSHOT_ACK:
        snapshot_sender_on_ack(replica, message);
        break;
    case MESSAGE_TELL:
        if (record && group->ops->snapshot && !replica->snapshots.is_worthless)
            group->ops->snapshot->told(group, message->from, record);
        break;
    case MESSAGE_DIGEST:
        replica_on_digest(replica, message);
        break;
    case MESSAGE_WITNESS:
        witness_on_message(replica, message);
        break;
    case MESSAGE_FORGET:
        if (replica->has_announced_lead && group->ops->forget_expired)
            group->ops->forget_expired(group);
        break;
    default: /* of a later release */
        break;
    }
}

bool replica_snapshot_on_message(Replica *replica, const ConsensusMessage *message, Slice records) {
    ConsensusMessageType type = message->type;
    Record record;
    if (!replica_check_recovery(replica) && (int)type != MESSAGE_WITNESS)
        return true;
    if ((int)type >= MESSAGE_SNAPSHOT_ASK) {
        if (records.len == 0 || parse_one(replica, records, &record))
            dispatch(replica, message, records.len ? &record : NULL);
        return true;
    }
    if (type == CONSENSUS_SNAPSHOT && records.len == 0 &&
        !replica_has_entry(replica, message->index, message->index_term)) {
        snapshot_receiver_on_offer(replica, message);
        return true;
    }
    if (type == CONSENSUS_APPEND)
        replica_on_sequence(replica, message);
    if (replica->snapshots.receiver == NULL)
        return false;
    if (type == CONSENSUS_HEARTBEAT)
        snapshot_receiver_on_leader(replica, message->from);
    /* Its log keeps lacking a committed entry, so it votes and can never win an election. */
    return replica_is_receiving_snapshot(replica) &&
           (type == CONSENSUS_APPEND || type == CONSENSUS_SNAPSHOT ||
            type == CONSENSUS_TIMEOUT_NOW);
}

/* --- life --- */

void replica_snapshot_wake(Replica *replica) {
    if (replica->snapshots.receiver)
        snapshot_receiver_wake(replica);
    if (replica->snapshots.senders.len)
        snapshot_senders_wake(replica);
}

void replica_snapshot_cancel(Replica *replica) {
    snapshot_receiver_free(replica);
    snapshot_senders_free(replica);
}

/* A snapshot transfer that waits for this server's disk starts over. The leader lets go of the
 * messages that only the snapshot has, and a newer snapshot may remove what fills the disk. */
static void end_stalled_snapshot(Replica *replica) {
    JournalGroup *group = replica->group;
    ReplicaSnapshots *snapshots = &replica->snapshots;
    uint64_t position = group->ops->snapshot->position(group);
    bool waits = group->in_flight > group->held || journal_health(replica->journal) != OK;
    snapshots->stalled_patrols =
        waits && position == snapshots->position ? snapshots->stalled_patrols + 1 : 0;
    snapshots->position = position;
    if (snapshots->stalled_patrols < STALLED_PATROLS_MAX)
        return;
    snapshots->stalled_patrols = 0;
    journal_snapshot_failed(group);
}

static void patrol(Replica *replica) {
    ReplicaSnapshots *snapshots = &replica->snapshots;
    uint64_t applied = replica->group->index_applied;
    if (replica->group->id == 0) /* its followers have nothing else to say to each other */
        replica_send_aside(replica, MESSAGE_WITNESS, (ConsensusMessage){0}, NULL);
    if (applied == snapshots->patrolled_index && applied != snapshots->digest.index)
        replica_send_digest(replica);
    if (applied == snapshots->patrolled_index && replica->quiescence.is_quiescent)
        list_remove(&snapshots->patrolled);
    snapshots->patrolled_index = applied;
    if (replica->group->snapshot_index)
        end_stalled_snapshot(replica);
    if (snapshots->is_saved_early && applied >= replica->recovered) {
        snapshots->is_saved_early = false;
        (void)journal_want_checkpoint(replica->journal);
    }
    if (snapshots->is_retaining && !replica_retained_floor(replica)) {
        snapshots->is_retaining = false;
        (void)journal_want_checkpoint(replica->journal); /* it frees the segments */
    }
}

static void on_patrol(Timer *timer) {
    Journal *journal = CONTAINER_OF(timer, Journal, snapshots.patrol);
    witness_check(journal);
    LIST_FOR_EACH(link, &journal->snapshots.patrolled)
    patrol(CONTAINER_OF(link, Replica, snapshots.patrolled));
}

void journal_snapshots_init(Journal *journal) {
    list_init(&journal->snapshots.waiting);
    list_init(&journal->snapshots.patrolled);
    task_init(&journal->snapshots.start, snapshot_receivers_start);
    timer_init(&journal->snapshots.patrol, on_patrol);
}

void journal_snapshots_done(Journal *journal) {
    task_cancel(&journal->snapshots.start);
    timer_cancel(journal->home, &journal->snapshots.patrol);
    vec_done(&journal->snapshots.witnessed);
    vec_done(&journal->snapshots.heard);
}

void journal_snapshots_end_turn(Journal *journal) {
    JournalSnapshots *snapshots = &journal->snapshots;
    vec_clear(&snapshots->witnessed);
    witness_end_turn(journal);
    if (!list_is_empty(&snapshots->waiting) && snapshots->running < SNAPSHOT_RECEIVERS_MAX)
        worker_run_next_turn(journal->home, &snapshots->start);
    if (!timer_is_set(&snapshots->patrol))
        timer_set(journal->home, &snapshots->patrol,
                  clock_next_multiple_ns(clock_mono_ns(), PATROL_MS * NS_PER_MS));
}

/* --- for groups --- */

size_t journal_chunk_bytes(const Journal *journal) {
    return journal->batch_bytes_max / 4;
}

void journal_tell(JournalGroup *group, uint64_t to, const Record *draft) {
    Shared *record = replica_encode(group->replica, draft);
    replica_send_aside(group->replica, MESSAGE_TELL, (ConsensusMessage){.to = to}, record);
    shared_unref(record);
}

void journal_want_whole_snapshot(JournalGroup *group, const char *why) {
    group->replica->snapshots.is_worthless = true;
    replica_damage(group->replica, why);
}

bool journal_is_damaged(const JournalGroup *group) {
    return group->replica && replica_is_damaged(group->replica);
}
