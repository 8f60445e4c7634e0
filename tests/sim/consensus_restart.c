#include "consensus_restart.h"

#include "consensus_world.h"

enum { TICK_MS = 100 };

static uint64_t bit_of(uint64_t replica) {
    return UINT64_C(1) << world.home[replica];
}

static Voters voters_of(const ConsensusHost *host) {
    Voters voters = {.self = bit_of(host->replica),
                     .has_dropped_block =
                         host->has_dropped_block && careless != IGNORE_DROPPED_BLOCK};
    for (size_t i = 0; i < host->state.member_count; i++) {
        const ConsensusMember *member = &host->state.members[i];
        const unsigned server = world.home[member->replica];
        if (member->is_learner)
            continue;
        voters.count++;
        if (member->replica == host->replica)
            continue;
        const ConsensusHost *peer = &world.hosts[server];
        if ((peer->is_up || !peer->replica) && !world.is_cut[server][host->server])
            voters.present |= bit_of(member->replica);
        else
            voters.absent |= bit_of(member->replica);
    }
    return voters;
}

void restart_begin(ConsensusHost *host) {
    host->is_catching_up = world.has_restart_rule;
    host->catch_up = (CatchUp){0};
    host->prevotes = (PreVotes){0};
}

void restart_on_tick(ConsensusHost *host) {
    if (!host->is_catching_up || host->leader || (host->has_dropped_block && world.is_patient))
        return;
    const Voters voters = voters_of(host);
    if (catch_up_wait(&host->catch_up, &voters, TICK_MS) == TIMEOUT_OF_ABSENT)
        host->has_dropped_block = false;
}

void restart_on_turn(ConsensusHost *host) {
    if (host->role == CONSENSUS_LEADER || (careless == CAUGHT_UP_AT_A_HEARTBEAT && host->leader) ||
        catch_up_is_done(&host->catch_up, host->state.index, host->state.term))
        host->is_catching_up = host->has_dropped_block = false;
}

static bool is_grant(const ConsensusMessage *message) {
    return message->type == CONSENSUS_PREVOTE_REPLY && !message->is_rejected;
}

void restart_on_send(ConsensusHost *host, ConsensusMessage *message) {
    if (message->type == CONSENSUS_HEARTBEAT)
        message->hint = host->committed;
    if (message->type == CONSENSUS_PREVOTE)
        host->prevotes = (PreVotes){0};
    if (is_grant(message) && host->is_catching_up) {
        const Voters voters = voters_of(host);
        catch_up_grant(&host->catch_up, &voters, message);
    }
}

static void on_grant(ConsensusHost *host, const Voters *voters, ConsensusMessage grant) {
    const uint64_t own = host->is_catching_up ? catch_up_condition(&host->catch_up, voters) : 0;
    prevotes_add(&host->prevotes, bit_of(grant.from), grant.hint);
    if (!prevotes_are_valid(&host->prevotes, voters, own))
        return;
    for (unsigned i = 0; i < world.server_count; i++) {
        grant.from = world.hosts[i].replica;
        if (grant.from && host->prevotes.granted & bit_of(grant.from))
            host_expect(host, "receive", consensus_receive(host->engine, &grant));
    }
}

bool restart_on_receive(ConsensusHost *host, const ConsensusMessage *message) {
    if (!world.has_restart_rule)
        return true;
    const Voters voters = voters_of(host);
    if (is_grant(message)) {
        on_grant(host, &voters, *message);
        return false;
    }
    if (!host->is_catching_up || message->term < host->facts.term)
        return true;
    catch_up_on_message(&host->catch_up, message);
    return message->type != CONSENSUS_VOTE || catch_up_may_vote(&host->catch_up, &voters, message);
}

/* A start would notice the loss of what its checkpoint has, and a peer that of a vote. */
static bool may_lose_last(const ConsensusDisk *disk) {
    if (disk->durable <= disk->saved.floor)
        return false;
    const LogItem *last = &disk->items.at[disk->durable - 1];
    return last->kind == ITEM_OTHER ||
           (last->kind == ITEM_ENTRY && last->index > disk->saved.state.index);
}

unsigned restart_drop_block(ConsensusHost *victim, unsigned max) {
    ConsensusDisk *disk = &victim->disk;
    unsigned lost = 0;
    for (unsigned i = 0; i < world.server_count; i++)
        if (world.hosts[i].is_up)
            host_crash(&world.hosts[i], 0);
    world_drop_packets();
    while (lost < max && may_lose_last(disk))
        lost += disk->items.at[--disk->durable].kind == ITEM_ENTRY;
    disk->items.len = disk->durable;
    victim->has_dropped_block = true;
    world_tell("%llu: loses %u entries", (unsigned long long)victim->replica, lost);
    return lost;
}
