/* Two replicas that ask for pre-votes at the same time grant each other's, and then split the vote.
 * The longer the link, the likelier that is. So the one with the higher id gives up its round. It
 * does so once in a term, as the other one may be unable to win. */
#include "journal/raft/replica_private.h"

void replica_tie_on_send(Replica *replica, const ConsensusMessage *message) {
    if (message->type == CONSENSUS_PREVOTE)
        replica->tie.is_yielding = false;
    if (is_prevote_grant(message) && message->to < replica->id && message->term > replica->tie.term)
        replica->tie = (ReplicaTie){.term = message->term, .is_yielding = true};
}

bool replica_tie_on_receive(const Replica *replica, const ConsensusMessage *message) {
    return !replica->tie.is_yielding || !is_prevote_grant(message);
}
