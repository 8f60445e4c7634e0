#include "journal/raft/replica_quiescence.h"

#include "io/clock.h"
#include "journal/raft/replica_private.h"

enum {
    /* A group with more members is never quiescent. */
    MEMBERS_MAX = REPLICA_MEMBERS_MAX,
    /* After so many ticks without a message a replica gives up a peer whose server is away. */
    GONE_TICKS = 2,
    /* After so many a follower wakes a leader whose server is there. */
    CALL_TICKS = 4,
    /* A follower of the catalog is not at rest after so many. */
    RESTLESS_TICKS = 3,
    /* An unanswered offer is repeated seldom: more heartbeats do not help a busy server. */
    OFFER_TICKS = 7,
    /* Among many awake groups, an unanswered heartbeat is repeated after so many ticks. */
    REPEAT_TICKS = 5,
    /* A reluctant replica stands for election after so many ticks without a leader. */
    RELUCTANT_TICKS = 40,
    /* Over so many in one tick, further groups without a leader wait for their turn. */
    PREVOTES_PER_TICK = 1000,
};

void replica_quiescence_init(Replica *replica) {
    list_push_back(&replica->journal->ticks.awake, &replica->quiescence.awake);
    list_push_back(&replica->journal->snapshots.patrolled, &replica->snapshots.patrolled);
}

void replica_quiescence_done(Replica *replica) {
    list_remove(&replica->quiescence.awake);
    list_remove(&replica->snapshots.patrolled);
    vec_done(&replica->quiescence.agreed);
}

/* --- other servers --- */

static uint32_t server_of(uint64_t member) {
    return (uint32_t)(member >> 32);
}

static bool has_epochs(const Journal *journal) {
    return journal->wire && journal->wire->epoch;
}

/* As of the last look. The server is watched from now on. */
static uint64_t epoch_of(Journal *journal, uint32_t number) {
    JournalTicks *ticks = &journal->ticks;
    for (size_t i = 0; i < ticks->servers.len; i++)
        if (ticks->servers.at[i].number == number)
            return ticks->servers.at[i].epoch;
    uint64_t epoch = journal->wire->epoch(journal->wire->cookie, number);
    vec_push(&ticks->servers, ((WatchedServer){number, epoch}));
    return epoch;
}

bool replica_is_away(const Replica *replica, uint64_t member) {
    return member != replica->id && has_epochs(replica->journal) &&
           epoch_of(replica->journal, server_of(member)) == 0;
}

/* More than half of the leader's voters are not absent. */
static bool has_quorum(const Replica *replica, bool (*is_absent)(const Replica *, uint64_t)) {
    ConsensusProgress members[MEMBERS_MAX];
    size_t count = consensus_progress(replica->engine, members, MEMBERS_MAX);
    size_t voters = 0, votes = 0;
    for (size_t i = 0; i < count && i < MEMBERS_MAX; i++) {
        voters += !members[i].is_learner;
        votes += !members[i].is_learner && !is_absent(replica, members[i].replica);
    }
    return 2 * votes > voters;
}

static bool depends_on(const Replica *replica, uint32_t server) {
    ConsensusMember members[MEMBERS_MAX];
    if (!replica->is_leading)
        return server_of(replica->leader) == server;
    size_t count = journal_members(replica->group, members, MEMBERS_MAX);
    for (size_t i = 0; i < count && i < MEMBERS_MAX; i++)
        if (server_of(members[i].replica) == server)
            return true;
    return false;
}

/* A quiescent leader that keeps its majority is in no hurry to hear from that server. */
static void on_new_epoch(Replica *replica, const WatchedServer *server) {
    if (replica->is_leading && replica->quiescence.is_quiescent &&
        (server->epoch != 0 || has_quorum(replica, replica_is_away)))
        replica_queue(replica);
    else
        replica_wake(replica);
}

void replicas_look_at_servers(Journal *journal) {
    for (size_t i = 0; i < journal->ticks.servers.len; i++) {
        WatchedServer *server = &journal->ticks.servers.at[i];
        uint64_t epoch = journal->wire->epoch(journal->wire->cookie, server->number);
        if (epoch == server->epoch)
            continue;
        server->epoch = epoch;
        LIST_FOR_EACH(link, &journal->replicas) {
            Replica *replica = CONTAINER_OF(link, Replica, link);
            if (depends_on(replica, server->number))
                on_new_epoch(replica, server);
        }
    }
}

/* --- waking --- */

/* Nothing waits, and nothing needs ticks. */
static bool is_idle(const Replica *replica) {
    return replica->engine && !replica_is_damaged(replica) && !replica->has_failed &&
           replica->leader && (!replica->is_leading || replica_takes(replica)) &&
           replica->group->index_applied == replica_tail_last(&replica->tail) &&
           replica->written == replica->returned && list_is_empty(&replica->reads) &&
           replica->sent_snapshots.len == 0 && !replica->snapshots.receiver &&
           has_epochs(replica->journal);
}

/* The catalog is never quiescent: its heartbeats show a worker that hangs while its server sends
 * peer heartbeats.
 */
static bool is_settled(const Replica *replica) {
    return replica->group->id != 0 && is_idle(replica);
}

static void become_quiescent(Replica *replica) {
    replica->quiescence.is_queued = false;
    replica->quiescence.awaited = 0;
    replica->quiescence.is_quiescent = true;
    replica->quiescence.silent_ticks = GONE_TICKS - 1;
    list_remove(&replica->quiescence.awake);
}

void replica_wake(Replica *replica) {
    ReplicaQuiescence *quiescence = &replica->quiescence;
    quiescence->is_offering = false;
    quiescence->patience = 0;
    vec_clear(&quiescence->agreed);
    if (!quiescence->is_quiescent && !quiescence->is_queued)
        return;
    quiescence->is_quiescent = quiescence->is_queued = false;
    list_remove(&quiescence->awake);
    list_push_back(&replica->journal->ticks.awake, &quiescence->awake);
    list_remove(&replica->snapshots.patrolled);
    list_push_back(&replica->journal->snapshots.patrolled, &replica->snapshots.patrolled);
    replica_forget(replica, log_floor(replica->journal->store->log)); /* as its ticks would have */
}

void replica_wake_for_work(Replica *replica) {
    if ((replica->quiescence.is_quiescent || replica->quiescence.is_offering) &&
        !is_settled(replica))
        replica_wake(replica);
}

void journal_each_awake(Journal *journal, void (*each)(JournalGroup *group, void *cookie),
                        void *cookie) {
    LIST_FOR_EACH(link, &journal->ticks.awake)
    each(CONTAINER_OF(link, Replica, quiescence.awake)->group, cookie);
    LIST_FOR_EACH(link, &journal->ticks.queued)
    each(CONTAINER_OF(link, Replica, quiescence.awake)->group, cookie);
}

static void call(Replica *replica, uint64_t to) {
    vec_push(&replica->journal->ticks.calls,
             ((WakeCall){replica->group->id, replica->id, to, replica->term}));
    journal_tick_soon(replica->journal);
}

void replica_wake_followers(Replica *replica) {
    ConsensusMember members[MEMBERS_MAX];
    size_t count =
        has_epochs(replica->journal) ? journal_members(replica->group, members, MEMBERS_MAX) : 0;
    for (size_t i = 0; i < count && i < MEMBERS_MAX; i++)
        if (members[i].replica != replica->id)
            call(replica, members[i].replica);
}

void replicas_send_calls(Journal *journal) {
    for (size_t i = 0; i < journal->ticks.calls.len; i++) {
        const WakeCall *one = &journal->ticks.calls.at[i];
        const ConsensusMessage message = {
            .type = MESSAGE_HELLO, .from = one->from, .to = one->to, .term = one->term};
        journal->wire->send(journal->wire->cookie, one->group, &message, NULL, 0, true);
    }
    vec_done(&journal->ticks.calls);
}

/* --- the leader --- */

static bool has_agreed(const Replica *replica, uint64_t member) {
    for (size_t i = 0; i < replica->quiescence.agreed.len; i++)
        if (replica->quiescence.agreed.at[i] == member)
            return true;
    return member == replica->id;
}

static void note_reply(Replica *replica, uint64_t member, bool agrees) {
    ReplicaQuiescence *quiescence = &replica->quiescence;
    for (size_t i = 0; i < quiescence->agreed.len; i++)
        if (quiescence->agreed.at[i] == member)
            vec_remove_unordered(&quiescence->agreed, i);
    if (!agrees)
        quiescence->patience = 0;
    else if (quiescence->is_offering)
        vec_push(&quiescence->agreed, member);
}

/* All members whose servers are there. */
static bool have_all_agreed(const Replica *replica) {
    ConsensusProgress members[MEMBERS_MAX];
    size_t count = consensus_progress(replica->engine, members, MEMBERS_MAX);
    for (size_t i = 0; i < count && i < MEMBERS_MAX; i++)
        if (!has_agreed(replica, members[i].replica) &&
            !replica_is_away(replica, members[i].replica))
            return false;
    return count <= MEMBERS_MAX;
}

/* Two servers may share a bit: then one gets fewer heartbeats while the other is slow. */
static uint64_t bit_of(uint64_t member) {
    return UINT64_C(1) << server_of(member) % 64;
}

/* Many groups that repeat their heartbeats each tick would fill the links to a busy server, until
 * its followers time out. */
static bool may_send_heartbeat(Replica *replica, uint64_t to) {
    bool is_away = replica_is_away(replica, to);
    if (!is_away)
        replica->quiescence.awaited |= bit_of(to);
    if (replica->quiescence.withheld == 0)
        replica->quiescence.awaited_ticks = 0;
    return !replica->journal->ticks.is_crowded || replica->group->id == 0 ||
           !(is_away || (replica->quiescence.withheld & bit_of(to)));
}

static bool is_gone(const Replica *replica, uint64_t member) {
    const ReplicaHeard *heard = replica_heard_of(replica, member);
    uint64_t patience_ns = (uint64_t)GONE_TICKS * REPLICA_TICK_MS * NS_PER_MS;
    return replica_is_away(replica, member) &&
           (!heard || replica->journal->home->now_ns - heard->at_ns >= patience_ns);
}

/* Until the engine noticed it, clients would wait in vain for the answers to their writes. The
 * catalog is left to the engine: its members count as away until it has named their servers. */
static bool has_lost_majority(const Replica *replica) {
    return replica->group->id != 0 && !has_quorum(replica, is_gone);
}

static bool tick_leader(Replica *replica) {
    ReplicaQuiescence *quiescence = &replica->quiescence;
    if (has_lost_majority(replica)) {
        (void)replica_called(replica, consensus_resign(replica->engine));
        return false;
    }
    quiescence->withheld = ++quiescence->awaited_ticks < REPEAT_TICKS ? quiescence->awaited : 0;
    if (!is_settled(replica) || !has_quorum(replica, replica_is_away)) {
        replica_wake(replica);
        return true;
    }
    if (have_all_agreed(replica)) {
        become_quiescent(replica);
        return false;
    }
    if (quiescence->patience && --quiescence->patience)
        return false;
    quiescence->is_offering = true;
    quiescence->patience = OFFER_TICKS;
    return true;
}

/* --- followers --- */

static bool has_leader_away(const Replica *replica) {
    return replica->leader && replica_is_away(replica, replica->leader);
}

/* It stands for election within a few ticks, and votes at once. */
static bool give_up_leader(Replica *replica) {
    return replica_called(replica, consensus_gone(replica->engine, replica->leader));
}

static bool is_learner(const Replica *replica) {
    ConsensusMember members[MEMBERS_MAX];
    const size_t count = journal_members(replica->group, members, MEMBERS_MAX);
    for (size_t i = 0; i < count && i < MEMBERS_MAX; i++)
        if (members[i].replica == replica->id)
            return members[i].is_learner;
    return false;
}

static bool tick_follower(Replica *replica) {
    unsigned ticks = ++replica->quiescence.silent_ticks;
    if (ticks >= GONE_TICKS && has_leader_away(replica) && !give_up_leader(replica))
        return false;
    /* A voter forgets a leader that has resigned when it stands for election. */
    if (ticks == REPLICA_ELECTION_TICKS_MAX && replica->leader && is_learner(replica) &&
        !give_up_leader(replica))
        return false;
    if (ticks == CALL_TICKS && replica->leader && has_epochs(replica->journal))
        call(replica, replica->leader);
    return replica->leader || replica->group->id == 0 ||
           replica->journal->ticks.prevotes < PREVOTES_PER_TICK;
}

bool replica_lets_others_stand(const Replica *replica) {
    return (replica->group->is_reluctant || replica->journal->has_slow_disk ||
            replica_has_much_to_apply(replica)) &&
           replica->group->id != 0 && replica->quiescence.silent_ticks < RELUCTANT_TICKS;
}

/* A follower that is awake calls its leader, and tells the news in its reply to a heartbeat. */
void journal_set_reluctant(JournalGroup *group, bool is_reluctant) {
    if (group->replica && group->is_reluctant != is_reluctant)
        replica_wake(group->replica);
    group->is_reluctant = is_reluctant;
}

/* --- ticks and messages --- */

bool replica_is_at_rest(const Replica *replica) {
    if (!is_idle(replica))
        return false;
    if (replica->is_leading)
        return has_quorum(replica, replica_is_away);
    return replica->quiescence.silent_ticks < RESTLESS_TICKS && !has_leader_away(replica);
}

bool replica_quiescence_on_tick(Replica *replica) {
    if (replica->quiescence.is_quiescent)
        return false;
    replica_restart_on_tick(replica);
    return replica->is_leading ? tick_leader(replica) : tick_follower(replica);
}

bool replica_quiescence_on_receive(Replica *replica, const ConsensusMessage *message) {
    ReplicaQuiescence *quiescence = &replica->quiescence;
    bool is_marked = message->is_forced && message->term == replica->term &&
                     message->commit == replica->group->index_applied;
    if (message->type == CONSENSUS_HEARTBEAT_REPLY)
        quiescence->awaited &= ~bit_of(message->from);
    if (message->type == CONSENSUS_HEARTBEAT_REPLY && (is_marked || !quiescence->is_quiescent)) {
        note_reply(replica, message->from, is_marked);
        return true;
    }
    if (message->type == CONSENSUS_HEARTBEAT && is_marked && is_settled(replica) &&
        !has_leader_away(replica)) {
        become_quiescent(replica);
        return true;
    }
    replica_wake(replica);
    if (message->type == CONSENSUS_HEARTBEAT || message->type == CONSENSUS_APPEND)
        quiescence->silent_ticks = 0;
    if (message->type != CONSENSUS_PREVOTE)
        return true;
    replicas_look_at_servers(replica->journal); /* the candidate may have noticed first */
    return !has_leader_away(replica) || give_up_leader(replica);
}

bool replica_quiescence_on_send(Replica *replica, ConsensusMessage *message) {
    JournalTicks *ticks = &replica->journal->ticks;
    if (message->type == CONSENSUS_PREVOTE) { /* the others come first next time */
        ticks->prevotes++;
        list_remove(&replica->quiescence.awake);
        list_push_back(&ticks->awake, &replica->quiescence.awake);
    }
    if (message->type == CONSENSUS_HEARTBEAT)
        message->is_forced = replica->quiescence.is_offering;
    else if (message->type == CONSENSUS_HEARTBEAT_REPLY)
        message->is_forced = replica->quiescence.is_quiescent;
    return message->type != CONSENSUS_HEARTBEAT || message->asker != 0 ||
           may_send_heartbeat(replica, message->to);
}
