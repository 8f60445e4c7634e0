/* Which messages of a leader are urgent. A commit needs only a majority, and a follower needs to be
 * fresh only while clients read from it. The wire may collect everything else for a moment, so the
 * other followers wake, write and sync once for several appends.
 *
 * A follower with readers says so by is_forced of its append replies.
 *
 * Deliveries ask for a read index many times between two ticks, and that too needs only a majority.
 * The heartbeats of the next tick repeat the question to all. */
#include "io/clock.h"
#include "journal/raft/replica_private.h"

#define READERS_NS ((uint64_t)1 * NS_PER_S)

void journal_note_reader(JournalGroup *group) {
    if (group->replica)
        group->replica->readers_until_ns = group->home->now_ns + READERS_NS;
}

bool replica_has_readers(const Replica *replica) {
    return replica->readers_until_ns > replica->group->home->now_ns;
}

bool replica_notice_is_urgent(const Replica *replica, uint64_t to) {
    const ReplicaHeard *heard = replica_heard_of(replica, to);
    return replica->group->id == 0 || (heard && heard->has_readers);
}

static bool is_ahead(const ConsensusProgress *one, const ConsensusProgress *other) {
    return one->durable != other->durable ? one->durable > other->durable
                                          : one->replica < other->replica;
}

/* The leader and the voters that are furthest make the majority. One that stalls is overtaken as
 * soon as another gets its collected appends. */
static bool is_in_majority(const Replica *replica, uint64_t to) {
    ConsensusProgress all[REPLICA_MEMBERS_MAX];
    size_t count = consensus_progress(replica->engine, all, REPLICA_MEMBERS_MAX);
    size_t at = 0, voters = 0, ahead = 0;

    if (count > REPLICA_MEMBERS_MAX)
        return true;
    while (at < count && all[at].replica != to)
        at++;
    if (at == count)
        return true;
    for (size_t i = 0; i < count; i++) {
        voters += !all[i].is_learner;
        ahead += !all[i].is_learner && all[i].replica != replica->id && is_ahead(&all[i], &all[at]);
    }
    return !all[at].is_learner && ahead < voters / 2;
}

bool replica_is_asked_first(const Replica *replica, uint64_t to) {
    ConsensusProgress all[REPLICA_MEMBERS_MAX];
    size_t count =
        replica->engine ? consensus_progress(replica->engine, all, REPLICA_MEMBERS_MAX) : 0;
    size_t at = 0, voters = 0, ahead = 0;

    if (count > REPLICA_MEMBERS_MAX)
        return true;
    while (at < count && all[at].replica != to)
        at++;
    if (at == count)
        return true;
    for (size_t i = 0; i < count; i++) {
        voters += !all[i].is_learner;
        ahead += !all[i].is_learner && all[i].replica != replica->id &&
                 all[i].durable > all[at].durable && !replica_is_away(replica, all[i].replica);
    }
    return !all[at].is_learner && ahead < voters / 2;
}

/* While entries are in flight, the engine answers each reply to a heartbeat with an empty append,
 * which would show a loss. One in a tick is enough for that. */
bool replica_skips_append(Replica *replica, const ConsensusMessage *append) {
    const uint64_t bit = UINT64_C(1) << (append->to >> 32) % 64;

    if (append->count || !replica->has_asked)
        return false;
    const bool is_repeat = replica->probed & bit;
    replica->probed |= bit;
    return is_repeat;
}

bool replica_is_urgent(const Replica *replica, const ConsensusMessage *message) {
    return message->type != CONSENSUS_APPEND || !replica->engine || !replica_takes(replica) ||
           replica_notice_is_urgent(replica, message->to) || is_in_majority(replica, message->to);
}
