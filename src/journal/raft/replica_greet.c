/* The founders of a group greet each other, so that the one that stands first knows when the others
 * exist. A request for a vote that came earlier would be lost, and cost an election time-out. */
#include "journal/raft/replica_private.h"

static void greet(Replica *replica, uint64_t to) {
    replica_send_aside(replica, MESSAGE_HELLO,
                       (ConsensusMessage){.to = to, .term = replica->noted.term}, NULL);
}

static bool is_unled_so_far(const Replica *replica) {
    return !replica_is_damaged(replica) && replica->noted.term == CONSENSUS_BOOTSTRAP_TERM;
}

void replica_greet_founders(Replica *replica) {
    if (is_unled_so_far(replica))
        greet(replica, 0);
}

/* Its own greeting may have come before the sender existed. */
void replica_greet_back(Replica *replica, const ConsensusMessage *message) {
    if (is_unled_so_far(replica) && message->type == MESSAGE_HELLO &&
        !replica_heard_of(replica, message->from))
        greet(replica, message->from);
}

bool replica_has_met_founders(const Replica *replica) {
    return is_unled_so_far(replica) && replica->contact.heard.len + 1 >= replica->members.len;
}
