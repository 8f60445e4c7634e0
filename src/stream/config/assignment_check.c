#include "stream/config/assignment_check.h"

static int position_of(const Assignment *assignment, uint64_t replica) {
    for (int i = 0; i < assignment->count; i++)
        if (assignment->replicas[i] == replica)
            return i;
    return -1;
}

static const char *check_replica(const Assignment *assignment, int at) {
    const uint64_t replica = assignment->replicas[at];
    const unsigned marks = assignment->marks[at];

    if (replica_server(replica) == 0 || position_of(assignment, replica) != at)
        return "a replica has no server, or is listed twice";
    if (marks & MARK_ABANDONED && !(marks & MARK_LOST))
        return "an abandoned replica is not lost";
    if (marks & MARK_LOST && !(marks & MARK_LEAVING))
        return "a lost replica is not leaving";
    if (marks & MARK_LEAVING && assignment->change == CHANGE_NONE)
        return "a replica is leaving, and no change is under way";
    for (int i = 0; i < at; i++)
        if (replica_server(assignment->replicas[i]) == replica_server(replica) &&
            !((assignment->marks[i] | marks) & MARK_LOST))
            return "a server has two replicas that are not lost";
    return NULL;
}

static const char *check_state(const Assignment *assignment) {
    const char *broken = NULL;

    if (assignment_voters(assignment) == 0)
        return "no voter is listed";
    if (assignment->rescue != RESCUE_NONE && assignment->change == CHANGE_NONE)
        return "a rescue is under way, and no change";
    for (int i = 0; i < assignment->count && !broken; i++)
        broken = check_replica(assignment, i);
    return broken;
}

static const char *check_transition(const Assignment *old, const Assignment *next) {
    const bool is_seeded = next->rescue == RESCUE_SEEDED && next->rescue_epoch == next->epoch;

    if (next->epoch != old->epoch + 1)
        return "the epoch is not the next one";
    if (next->is_restored && !old->is_restored && assignment_is_replicated(old))
        return "a stream that has a group is marked as restored";
    for (int i = 0; i < old->count; i++)
        if (position_of(next, old->replicas[i]) < 0 && !(old->marks[i] & MARK_LEAVING) &&
            !is_seeded)
            return "a replica is dropped that was not leaving";
    for (int i = 0; i < next->count; i++) {
        const int before = position_of(old, next->replicas[i]);
        if (before < 0 && replica_incarnation(next->replicas[i]) != next->epoch + 1)
            return "a new replica has the id of another epoch";
        if (before < 0)
            continue;
        if (next->marks[i] & ~old->marks[before] & MARK_READ)
            return "a voter becomes a read replica";
        if (old->marks[before] & ~next->marks[i] & MARK_LOST &&
            !(is_seeded && next->marks[i] & MARK_SEED))
            return "a lost replica comes back without a rescue";
    }
    return NULL;
}

/* An earlier release may have stored a state that breaks a rule. It must still be able to change.
 */
const char *assignment_check(const Assignment *old, const Assignment *next) {
    const char *broken = check_transition(old, next);
    return broken || check_state(old) ? broken : check_state(next);
}
