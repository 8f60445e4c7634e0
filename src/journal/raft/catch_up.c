#include "journal/raft/catch_up.h"

static bool is_majority(const Voters *voters, uint64_t servers) {
    return 2 * (unsigned)__builtin_popcountll(servers) > voters->count;
}

/* An entry of the dropped block may have been committed with the absent voters alone. */
static bool needs_absent(const Voters *voters) {
    return voters->has_dropped_block && voters->absent &&
           is_majority(voters, voters->absent | voters->self);
}

uint64_t catch_up_condition(const CatchUp *catch_up, const Voters *voters) {
    if (needs_absent(voters))
        return voters->present | voters->absent;
    return catch_up->present_ms < PEER_WAIT_MS ? voters->present : 0;
}

void catch_up_grant(CatchUp *catch_up, const Voters *voters, ConsensusMessage *reply) {
    reply->hint = catch_up_condition(catch_up, voters);
    if (reply->term > catch_up->prevoted_term)
        catch_up->prevoted_term = reply->term;
}

/* A transfer has no pre-vote: the leader has seen that the candidate has its whole log. */
bool catch_up_may_vote(const CatchUp *catch_up, const Voters *voters,
                       const ConsensusMessage *request) {
    return request->is_forced || request->term <= catch_up->prevoted_term ||
           !catch_up_condition(catch_up, voters);
}

/* The waits begin when the replica meets a voter or a candidate. They cannot depend on a majority:
 * the voters may have changed since its last entry. */
CatchUpTimeout catch_up_wait(CatchUp *catch_up, const Voters *voters, unsigned ms) {
    if (!voters->present && !catch_up->prevoted_term)
        return TIMEOUT_NONE;
    if (needs_absent(voters)) {
        catch_up->present_ms = 0;
        catch_up->absent_ms += ms;
        return catch_up->absent_ms < DROPPED_BLOCK_WAIT_MS ? TIMEOUT_NONE : TIMEOUT_OF_ABSENT;
    }
    if (!catch_up_condition(catch_up, voters))
        return TIMEOUT_NONE;
    catch_up->present_ms += ms;
    return catch_up->present_ms < PEER_WAIT_MS ? TIMEOUT_NONE : TIMEOUT_OF_PRESENT;
}

/* Later commits do not raise the goal: under load a slow replica would never reach it. */
void catch_up_on_message(CatchUp *catch_up, const ConsensusMessage *message) {
    if ((message->type != CONSENSUS_APPEND && message->type != CONSENSUS_HEARTBEAT) ||
        message->term <= catch_up->leader_term)
        return;
    catch_up->leader_term = message->term;
    catch_up->leader_commit = message->type == CONSENSUS_APPEND ? message->commit : message->hint;
    catch_up->present_ms = 0;
}

/* A new leader does not know at first what is committed, but all of it precedes its own entries. */
bool catch_up_is_done(const CatchUp *catch_up, uint64_t index, uint64_t term) {
    return catch_up->leader_term && term >= catch_up->leader_term &&
           index >= catch_up->leader_commit;
}

void prevotes_add(PreVotes *round, uint64_t server, uint64_t condition) {
    round->granted |= server;
    round->granted_freely |= condition ? 0 : server;
    round->required |= condition;
}

bool prevotes_are_valid(const PreVotes *round, const Voters *voters, uint64_t own) {
    const uint64_t missing = (round->required | own) & ~(round->granted | voters->self);
    return !missing || is_majority(voters, round->granted_freely | (own ? 0 : voters->self));
}
