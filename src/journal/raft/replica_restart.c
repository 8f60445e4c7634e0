#include "journal/raft/replica_restart.h"

#include "journal/raft/witness_private.h"

/* --- states --- */

#define TO(state)  (1u << STATE_##state)
#define TO_FAILURE (TO(CORRUPT) | TO(INCOMPLETE) | TO(STOPPED) | TO(DIVERGED))

/* A rescue makes any replica normal. Recovery that reads of one takes STATE_DIVERGED back. */
static const unsigned transitions[] = {
    [STATE_RECOVERING] = TO(CATCHING_UP) | TO(NORMAL) | TO_FAILURE,
    [STATE_CATCHING_UP] = TO(NORMAL) | TO_FAILURE,
    [STATE_NORMAL] = TO_FAILURE,
    [STATE_CORRUPT] = TO(NORMAL) | TO(INCOMPLETE) | TO(STOPPED) | TO(DIVERGED),
    [STATE_INCOMPLETE] = TO(NORMAL) | TO(STOPPED_INCOMPLETE) | TO(DIVERGED),
    [STATE_STOPPED] = TO(NORMAL) | TO(STOPPED_INCOMPLETE) | TO(DIVERGED),
    [STATE_STOPPED_INCOMPLETE] = TO(NORMAL) | TO(DIVERGED),
    [STATE_DIVERGED] = TO(NORMAL) | TO(RECOVERING),
};

static Witness *witness_of(const Replica *replica) {
    return replica->journal->store->witness;
}

void replica_set_state(Replica *replica, ReplicaState next) {
    const bool was_restarting = replica_is_restarting(replica);

    if (next == replica->state)
        return;
    ASSERT(transitions[replica->state] & 1u << next);
    ASSERT(next != STATE_RECOVERING || !replica->engine);
    if (next == STATE_NORMAL && replica_is_damaged(replica))
        ASSERT(replica->is_forced || replica_is_installing(replica));
    replica->state = next;
    if (!replica->is_gone && was_restarting != replica_is_restarting(replica))
        witness_count_restarting(witness_of(replica), was_restarting ? -1 : 1);
}

bool replica_check_recovery(Replica *replica) {
    const bool is_waiting = witness_is_waiting(witness_of(replica));

    witness_check(replica->journal); /* second: whoever ends the wait has set the damage before */
    if (!is_waiting && replica->state == STATE_RECOVERING) {
        witness_log_misses(replica->journal);
        replica_set_state(replica, STATE_CATCHING_UP);
    }
    return !is_waiting;
}

void replica_check_catch_up(Replica *replica) {
    if (replica->state == STATE_CATCHING_UP &&
        (replica->is_leading || catch_up_is_done(&replica->catch_up, replica->group->index_applied,
                                                 replica->applied_term)))
        replica_set_state(replica, STATE_NORMAL);
    ASSERT(!replica->is_leading || replica->state == STATE_NORMAL);
}

/* --- the voters --- */

typedef struct VoterIds {
    uint64_t at[REPLICA_MEMBERS_MAX];
    unsigned count;
} VoterIds;

static VoterIds voter_ids(const Replica *replica) {
    ConsensusMember members[REPLICA_MEMBERS_MAX];
    const size_t count = journal_members(replica->group, members, REPLICA_MEMBERS_MAX);
    VoterIds ids = {0};

    for (size_t i = 0; i < count && i < REPLICA_MEMBERS_MAX; i++)
        if (!members[i].is_learner)
            ids.at[ids.count++] = members[i].replica;
    return ids;
}

static uint64_t bit_of(uint64_t member) {
    return server_bit(member >> 32);
}

static Voters voters_of(const Replica *replica) {
    const VoterIds ids = voter_ids(replica);
    Voters voters = {.count = ids.count,
                     .self = bit_of(replica->id),
                     .has_dropped_block = witness_has_dropped_block(witness_of(replica))};

    for (unsigned i = 0; i < ids.count; i++) {
        if (ids.at[i] == replica->id)
            continue;
        const PeerContact contact = witness_contact(replica, ids.at[i]);
        voters.present |= contact != PEER_UNHEARD ? bit_of(ids.at[i]) : 0;
        voters.absent |= contact != PEER_READY ? bit_of(ids.at[i]) : 0;
    }
    return voters;
}

/* --- time --- */

/* The caller frees them. */
static Buf names_of(const Replica *replica, uint64_t servers) {
    const VoterIds ids = voter_ids(replica);
    Buf names = {0};

    for (unsigned i = 0; i < ids.count; i++)
        if (servers & bit_of(ids.at[i]))
            buf_printf(&names, "%s%.*s", names.len ? "," : "",
                       SLICE_ARG(replica_peer_name(replica, ids.at[i])));
    return names;
}

static void log_wait(const Replica *replica, LogLevel level, const char *event, uint64_t servers,
                     const char *advice) {
    Buf names = names_of(replica, servers);

    replica_log(replica, level, event, "servers=%s next=\"%s\"", buf_text(&names), advice);
    buf_done(&names);
}

void replica_restart_on_tick(Replica *replica) {
    if (replica->state != STATE_CATCHING_UP || replica->leader)
        return;
    const Voters voters = voters_of(replica);
    const unsigned before_ms = replica->catch_up.absent_ms;
    const CatchUpTimeout timeout = catch_up_wait(&replica->catch_up, &voters, REPLICA_TICK_MS);

    if (before_ms < PEER_WAIT_MS && replica->catch_up.absent_ms >= PEER_WAIT_MS)
        log_wait(replica, LOG_WARN,
                 "election waits for servers that may have the last write, which this one dropped",
                 voters.absent, "start them within a minute, and nothing is lost");
    if (timeout == TIMEOUT_OF_PRESENT)
        log_wait(replica, LOG_INFO_LEVEL, "restarted replica stops waiting for all voters to agree",
                 voters.present, "a majority elects the leader");
    if (timeout != TIMEOUT_OF_ABSENT)
        return;
    log_wait(replica, LOG_WARN, "all streams continue without the write that this server dropped",
             voters.absent,
             "if it was acknowledged, it is lost: those servers archive it when they return");
    witness_give_up_block(replica);
}

/* --- messages --- */

void replica_restart_on_send(Replica *replica, ConsensusMessage *message) {
    if (is_prevote_grant(message) || message->type == CONSENSUS_VOTE_REPLY ||
        message->type == CONSENSUS_APPEND_REPLY)
        ASSERT(replica->state != STATE_RECOVERING);
    if (message->type == CONSENSUS_PREVOTE)
        replica->prevotes = (PreVotes){0};
    if (is_prevote_grant(message) && replica->state == STATE_CATCHING_UP) {
        const Voters voters = voters_of(replica);
        catch_up_grant(&replica->catch_up, &voters, message);
    }
}

/* Gives the engine the grants that were withheld before last. It counts each voter once. */
static bool count_earlier_grants(Replica *replica, const ConsensusMessage *last) {
    const VoterIds ids = voter_ids(replica);
    ConsensusMessage grant = *last;

    for (unsigned i = 0; i < ids.count; i++) {
        grant.from = ids.at[i];
        if (grant.from != last->from && (replica->prevotes.granted & bit_of(grant.from)) &&
            !replica_called(replica, consensus_receive(replica->engine, &grant)))
            return false;
    }
    return true;
}

static bool on_grant(Replica *replica, const ConsensusMessage *grant) {
    const Voters voters = voters_of(replica);
    const uint64_t own =
        replica->state == STATE_CATCHING_UP ? catch_up_condition(&replica->catch_up, &voters) : 0;

    prevotes_add(&replica->prevotes, bit_of(grant->from), grant->hint);
    if (!own && !replica->prevotes.required)
        return true;
    return prevotes_are_valid(&replica->prevotes, &voters, own) &&
           count_earlier_grants(replica, grant);
}

bool replica_restart_on_receive(Replica *replica, const ConsensusMessage *message) {
    ASSERT(replica->state == STATE_CATCHING_UP || replica->state == STATE_NORMAL);
    if (is_prevote_grant(message))
        return on_grant(replica, message);
    if (replica->state == STATE_NORMAL || message->term < replica->noted.term)
        return true;
    catch_up_on_message(&replica->catch_up, message);
    if (message->type != CONSENSUS_VOTE)
        return true;
    const Voters voters = voters_of(replica);
    return catch_up_may_vote(&replica->catch_up, &voters, message);
}
