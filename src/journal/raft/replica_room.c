/* What replicas do about a volume with little room (space_budget.h), or a server with little memory
 * (memory_budget.h).
 *
 * A follower drops appends with messages while its own publishers would wait, or when it is full;
 * the leader sends them again. A purge may wait behind such messages. So a follower takes them from
 * its reserve when no majority commits without it, and its leader keeps them few: each reply says
 * how many bytes the leader may have uncommitted, or that the follower is full. A leader refuses
 * messages unless a majority has room. */
#include "io/clock.h"
#include "journal/raft/replica_private.h"
#include "journal/store_space.h"
#include "store/format/delete_flag.h"

/* If the others have not committed what it dropped by then, they need it. */
#define NEEDED_AFTER_NS ((uint64_t)1 * NS_PER_S)
/* A follower that has dropped messages for so long may ask for a snapshot in their place. */
#define STUCK_AFTER_NS ((uint64_t)5 * NS_PER_S)
/* After so long, the last reply of a follower that lags says nothing of its room. */
#define SILENT_AFTER_NS ((uint64_t)REPLICA_ELECTION_TICKS_MAX * REPLICA_TICK_MS * NS_PER_MS)

/* In commit_term of a reply, which Raft uses only for votes. Any other value is a window in bytes.
 * Older releases send 0, and ignore it. To 0.4.0, WINDOW_NO_MEMORY is a tiny window. */
enum { WINDOW_UNLIMITED = 0, WINDOW_FULL = 1, WINDOW_NO_MEMORY = 2, WINDOW_BYTES_MIN = 3 };

static const StoreSpace *space_of(const Replica *replica) {
    return replica->journal->store->space;
}

static bool is_full(const Journal *journal) {
    return store_space_is_full(journal->store->space) ||
           journal_memory_state(journal) == MEMORY_FULL;
}

/* Two levels, or a room that hovers around one would wake all groups again and again. */
static bool needs_window(const Journal *journal, const SpaceBudget *budget) {
    return log_room(journal->store->log) <
           (journal->had_window ? budget->window_until : budget->window_below);
}

/* MESSAGE_HELLO has the type of a heartbeat's reply, but no hint and no window. */
static bool is_reply(const ConsensusMessage *message) {
    return message->type == CONSENSUS_APPEND_REPLY ||
           (message->type == CONSENSUS_HEARTBEAT_REPLY && message->hint);
}

typedef bool MemberTest(const Replica *replica, uint64_t member, uint64_t bytes);

/* Most voters are there and pass the test. */
static bool has_majority(const Replica *replica, MemberTest *passes, uint64_t bytes) {
    ConsensusMember members[REPLICA_MEMBERS_MAX];
    size_t count = journal_members(replica->group, members, REPLICA_MEMBERS_MAX);
    size_t voters = 0, passed = 0;
    for (size_t i = 0; i < count && i < REPLICA_MEMBERS_MAX; i++) {
        const uint64_t member = members[i].replica;
        if (members[i].is_learner)
            continue;
        voters++;
        passed += !replica_is_away(replica, member) && passes(replica, member, bytes);
    }
    return 2 * passed > voters;
}

/* --- a follower --- */

static bool is_message(const Record *record) {
    return record->type == RECORD_PUBLISH || record_type_is_batch(record->type) ||
           record->type == RECORD_COPY;
}

static bool has_messages(const Replica *replica) {
    for (size_t i = 0; i < replica->received.len; i++) {
        Record record;
        if (record_parse_trusted(replica->received.at[i], &record, &(size_t){0}) == OK &&
            is_message(&record) &&
            !(record_is_delete(&record) && store_space_admits(space_of(replica), &record, true)))
            return true;
    }
    return false;
}

static bool has_consumer_entries(const Replica *replica) {
    for (size_t i = 0; i < replica->received.len; i++) {
        Record record;
        if (record_parse_trusted(replica->received.at[i], &record, &(size_t){0}) == OK &&
            (record.type == RECORD_CONSUMER_PUT || record.type == RECORD_CONSUMER_STATE))
            return true;
    }
    return false;
}

static bool is_another(const Replica *replica, uint64_t member, uint64_t bytes) {
    (void)bytes;
    return member != replica->id;
}

static bool is_needed(const Replica *replica) {
    return !has_majority(replica, is_another, 0) ||
           (replica->contact.commit <= replica_tail_last(&replica->tail) &&
            replica->journal->home->now_ns - replica->full_since_ns >= NEEDED_AFTER_NS);
}

/* The entries of consumers also free memory, and a leader keeps them few when a majority is full.
 * So a follower drops them only as its last resort, and never if it is needed. */
static bool lacks_memory(Replica *replica) {
    const StoreMemory *memory = replica->journal->store->memory;
    if (!store_memory_stops_follower(memory, false))
        return false;
    const bool is_for_messages = has_messages(replica);
    if (!is_for_messages &&
        !(journal_is_out_of_memory(replica->journal) && has_consumer_entries(replica)))
        return false;
    if (!replica->full_since_ns)
        replica->full_since_ns = replica->journal->home->now_ns;
    return is_for_messages ? store_memory_stops_follower(memory, is_needed(replica))
                           : !is_needed(replica);
}

void journal_report_expired(JournalGroup *group, uint64_t bytes) {
    Replica *replica = group->replica;
    if (!replica || !replica->leader || replica->is_leading)
        return;
    replica->expired_bytes = bytes;
    replica_send_aside(replica, MESSAGE_FORGET, (ConsensusMessage){.to = replica->leader}, NULL);
}

/* The entry that would free its memory lies behind the messages that it drops. A snapshot frees it
 * too, so the first of those, if it is committed, counts as the leader's offer of one. */
static void skip_log_if_stuck(Replica *replica, const ConsensusMessage *append, uint64_t expired) {
    const MemoryRoom room = journal_memory_room(replica->journal);
    const MemoryBudget budget = memory_budget(room.limit);
    const ConsensusMessage offer = {.from = append->from,
                                    .term = append->term,
                                    .index = append->index + 1,
                                    .index_term = replica->received_entries.at[0].term};

    if (journal_memory_state(replica->journal) == MEMORY_FULL &&
        replica->journal->home->now_ns - replica->full_since_ns >= STUCK_AFTER_NS &&
        memory_lets_follow_without(&budget, room.need, expired) &&
        offer.index > replica_tail_last(&replica->tail) && offer.index <= append->commit)
        snapshot_receiver_on_offer(replica, &offer);
}

bool replica_lacks_room(Replica *replica, const ConsensusMessage *append, size_t bytes) {
    const StoreSpace *space = space_of(replica);
    const uint64_t expired = replica->expired_bytes;
    if (bytes)
        replica->expired_bytes = 0; /* an entry among these may free them */
    if (bytes && lacks_memory(replica)) {
        skip_log_if_stuck(replica, append, expired);
        return true;
    }
    if (!is_full(replica->journal))
        replica->full_since_ns = 0;
    if (!store_space_is_full(space))
        return bytes && store_space_delays(space) && has_messages(replica);
    const SpaceBudget budget = store_space_budget(space);
    const uint64_t room = log_room(replica->journal->store->log);
    if (bytes == 0 || !has_messages(replica) ||
        (room >= budget.follow + bytes && !log_is_full(replica->journal->store->log)))
        return false;
    if (!replica->full_since_ns)
        replica->full_since_ns = replica->journal->home->now_ns;
    return !is_needed(replica) || room < budget.last + bytes;
}

bool replica_is_full_and_behind(const Replica *replica) {
    return is_full(replica->journal) && replica->contact.commit > replica_tail_last(&replica->tail);
}

void replica_room_on_send(const Replica *replica, ConsensusMessage *message) {
    if (!is_reply(message))
        return;
    const SpaceBudget budget = store_space_budget(space_of(replica));
    /* A quiescent follower takes it back only when a tick sees the change, so a tick must know it.
     */
    const bool can_take_back = !replica->quiescence.is_quiescent || replica->journal->was_full;
    uint64_t window = replica_has_much_to_apply(replica)
                          ? 0
                          : store_memory_window(replica->journal->store->memory);
    /* A window ends only at a tick, so that the ticks notice each new one. */
    if ((replica->journal->had_window || needs_window(replica->journal, &budget)) &&
        budget.window < window)
        window = budget.window;
    if (can_take_back && is_full(replica->journal))
        message->commit_term =
            store_space_is_full(space_of(replica)) ? WINDOW_FULL : WINDOW_NO_MEMORY;
    else if (window != UINT64_MAX)
        message->commit_term = window > WINDOW_BYTES_MIN ? window : WINDOW_BYTES_MIN;
}

/* A follower that is awake calls its leader, and tells the news in its reply to a heartbeat. */
void replicas_look_at_room(Journal *journal) {
    const SpaceBudget budget = store_space_budget(journal->store->space);
    const bool is_full_now = is_full(journal), has_window = needs_window(journal, &budget);
    /* The end of a window can wait for the reply to the next append. */
    const bool has_news = is_full_now != journal->was_full || (has_window && !journal->had_window);

    journal->was_full = is_full_now;
    journal->had_window = has_window;
    if (!has_news)
        return;
    LIST_FOR_EACH(link, &journal->replicas) {
        Replica *replica = CONTAINER_OF(link, Replica, link);
        if (replica->quiescence.is_quiescent && !replica->is_leading)
            replica_wake(replica);
    }
}

/* --- the leader --- */

void replica_room_on_receive(ReplicaHeard *heard, const ConsensusMessage *message) {
    if (is_reply(message))
        heard->window = message->commit_term;
}

static uint64_t window_of(const Replica *replica, uint64_t member) {
    const ReplicaHeard *heard = replica_heard_of(replica, member);
    return heard ? heard->window : WINDOW_UNLIMITED;
}

static bool is_within(uint64_t window, uint64_t bytes) {
    return window == WINDOW_UNLIMITED || (window >= WINDOW_BYTES_MIN && bytes < window);
}

/* Spares the usual publish a call of the engine. */
static bool is_within_all_windows(const Replica *replica, uint64_t bytes) {
    for (size_t i = 0; replica->is_leading && i < replica->contact.heard.len; i++)
        if (!is_within(replica->contact.heard.at[i].window, bytes))
            return false;
    return true;
}

static ConsensusProgress progress_of(const Replica *replica, uint64_t member) {
    ConsensusProgress all[REPLICA_MEMBERS_MAX];
    const size_t count = journal_progress(replica->group, all, REPLICA_MEMBERS_MAX);
    for (size_t i = 0; i < count && i < REPLICA_MEMBERS_MAX; i++)
        if (all[i].replica == member)
            return all[i];
    return (ConsensusProgress){0};
}

static bool is_silent(const Replica *replica, uint64_t member) {
    const ReplicaHeard *heard = replica_heard_of(replica, member);
    return !heard || replica->journal->home->now_ns - heard->at_ns >= SILENT_AFTER_NS;
}

/* A snapshot takes too long for publishers to wait. A follower says nothing until it has saved one,
 * which a full disk may prevent, and a new leader does not know of the transfer. */
static bool takes_more_soon(const Replica *replica, uint64_t member, uint64_t bytes) {
    const ConsensusProgress progress = progress_of(replica, member);
    const bool lags = member != replica->id && progress.durable < replica->committed;
    return is_within(window_of(replica, member), bytes) && !progress.needs_a_state &&
           !(lags && is_silent(replica, member));
}

/* The room of a follower that lags is of no use: a full one would pay for the commits from its
 * reserve, and have none left to reach a purge. */
static bool takes_more_now(const Replica *replica, uint64_t member, uint64_t bytes) {
    return is_within(window_of(replica, member), bytes) &&
           (member == replica->id || progress_of(replica, member).durable >= replica->committed);
}

static bool majority_is_full(const Replica *replica) {
    return !is_within_all_windows(replica, 0) && !has_majority(replica, takes_more_soon, 0);
}

bool replica_has_peer_without_memory(const Replica *replica) {
    for (size_t i = 0; replica->is_leading && i < replica->contact.heard.len; i++)
        if (replica->contact.heard.at[i].window == WINDOW_NO_MEMORY)
            return majority_is_full(replica);
    return false;
}

/* A change of a config may be what frees memory, and a reader needs its consumer. */
bool replica_majority_refuses(const Replica *replica, const Record *draft) {
    return majority_is_full(replica) &&
           (is_message(draft) || draft->type == RECORD_BLOB || draft->type == RECORD_TRANSACTION ||
            !replica_has_peer_without_memory(replica));
}

bool replica_exceeds_window(const Replica *replica, uint64_t bytes) {
    return !is_within_all_windows(replica, bytes) &&
           !has_majority(replica, takes_more_now, bytes) && !majority_is_full(replica);
}
