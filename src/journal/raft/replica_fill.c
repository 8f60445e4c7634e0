#include "journal/raft/replica_fill.h"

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
    case MESSAGE_FILL_ASK:
        fill_sender_on_ask(replica, message);
        break;
    case MESSAGE_FILL_CHUNK:
        fill_receiver_on_chunk(replica, message, record);
        break;
    case MESSAGE_FILL_ACK:
        fill_sender_on_ack(replica, message);
        break;
    case MESSAGE_TELL:
        if (record && group->ops->fill && !replica->fills.is_worthless)
            group->ops->fill->told(group, message->from, record);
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

bool replica_fill_on_message(Replica *replica, const ConsensusMessage *message, Slice records) {
    ConsensusMessageType type = message->type;
    Record record;
    if (!replica_check_recovery(replica) && (int)type != MESSAGE_WITNESS)
        return true;
    if ((int)type >= MESSAGE_FILL_ASK) {
        if (records.len == 0 || parse_one(replica, records, &record))
            dispatch(replica, message, records.len ? &record : NULL);
        return true;
    }
    if (type == CONSENSUS_SNAPSHOT && records.len == 0 &&
        !replica_has_entry(replica, message->index, message->index_term)) {
        fill_receiver_on_offer(replica, message);
        return true;
    }
    if (type == CONSENSUS_APPEND)
        replica_on_sequence(replica, message);
    if (replica->fills.receiver == NULL)
        return false;
    if (type == CONSENSUS_HEARTBEAT)
        fill_receiver_on_leader(replica, message->from);
    /* Its log keeps lacking a committed entry, so it votes and can never win an election. */
    return replica_is_being_filled(replica) &&
           (type == CONSENSUS_APPEND || type == CONSENSUS_SNAPSHOT ||
            type == CONSENSUS_TIMEOUT_NOW);
}

/* --- life --- */

void replica_fill_wake(Replica *replica) {
    if (replica->fills.receiver)
        fill_receiver_wake(replica);
    if (replica->fills.senders.len)
        fill_senders_wake(replica);
}

void replica_fill_cancel(Replica *replica) {
    fill_receiver_free(replica);
    fill_senders_free(replica);
}

/* A fill that waits for this server's disk starts over. The leader lets go of the messages that
 * only the snapshot has, and a newer snapshot may remove what fills the disk. */
static void end_stalled_fill(Replica *replica) {
    JournalGroup *group = replica->group;
    ReplicaFills *fills = &replica->fills;
    uint64_t position = group->ops->fill->position(group);
    bool waits = group->in_flight > group->held || journal_health(replica->journal) != OK;
    fills->stalled_patrols = waits && position == fills->position ? fills->stalled_patrols + 1 : 0;
    fills->position = position;
    if (fills->stalled_patrols < STALLED_PATROLS_MAX)
        return;
    fills->stalled_patrols = 0;
    journal_fill_failed(group);
}

static void patrol(Replica *replica) {
    ReplicaFills *fills = &replica->fills;
    uint64_t applied = replica->group->index_applied;
    if (replica->group->id == 0) /* its followers have nothing else to say to each other */
        replica_send_aside(replica, MESSAGE_WITNESS, (ConsensusMessage){0}, NULL);
    if (applied == fills->patrolled_index && applied != fills->digest.index)
        replica_send_digest(replica);
    if (applied == fills->patrolled_index && replica->quiet.is_quiet)
        list_remove(&fills->patrolled);
    fills->patrolled_index = applied;
    if (replica->group->fill_index)
        end_stalled_fill(replica);
    if (fills->is_saved_early && applied >= replica->recovered) {
        fills->is_saved_early = false;
        (void)journal_want_checkpoint(replica->journal);
    }
    if (fills->is_retaining && !replica_retained_floor(replica)) {
        fills->is_retaining = false;
        (void)journal_want_checkpoint(replica->journal); /* it frees the segments */
    }
}

static void on_patrol(Timer *timer) {
    Journal *journal = CONTAINER_OF(timer, Journal, fills.patrol);
    witness_check(journal);
    LIST_FOR_EACH(link, &journal->fills.patrolled)
    patrol(CONTAINER_OF(link, Replica, fills.patrolled));
}

void fills_init(Journal *journal) {
    list_init(&journal->fills.waiting);
    list_init(&journal->fills.patrolled);
    task_init(&journal->fills.start, fill_receivers_start);
    timer_init(&journal->fills.patrol, on_patrol);
}

void fills_done(Journal *journal) {
    task_cancel(&journal->fills.start);
    timer_cancel(journal->home, &journal->fills.patrol);
    vec_done(&journal->fills.witnessed);
    vec_done(&journal->fills.heard);
}

void fills_end_turn(Journal *journal) {
    JournalFills *fills = &journal->fills;
    vec_clear(&fills->witnessed);
    witness_end_turn(journal);
    if (!list_is_empty(&fills->waiting) && fills->running < FILLS_MAX)
        worker_run_next_turn(journal->home, &fills->start);
    if (!timer_is_set(&fills->patrol))
        timer_set(journal->home, &fills->patrol,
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

void journal_refill(JournalGroup *group, const char *why) {
    group->replica->fills.is_worthless = true;
    replica_damage(group->replica, why);
}

bool journal_is_damaged(const JournalGroup *group) {
    return group->replica && replica_is_damaged(group->replica);
}
