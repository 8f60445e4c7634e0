/* Which messages of a leader are urgent. A commit needs only a majority, and a follower needs to be
 * fresh only while clients read from it. The wire may collect everything else for a moment, so the
 * other followers wake, write and sync once for several appends.
 *
 * A follower with readers says so by is_forced of its append replies. */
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

bool replica_is_urgent(const Replica *replica, const ConsensusMessage *message) {
    return message->type != CONSENSUS_APPEND || !replica->engine || !replica_takes(replica) ||
           replica_notice_is_urgent(replica, message->to) || is_in_majority(replica, message->to);
}
