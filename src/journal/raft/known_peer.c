#include "journal/raft/known_peer.h"

#include "journal/raft/replica_private.h"

WitnessMessage witness_message_parse(const ConsensusMessage *message) {
    return (WitnessMessage){.run = message->request,
                            .start_block = message->commit,
                            .last_block = message->index,
                            .has_recovered = message->is_forced,
                            .is_waiting = message->term != 0,
                            .known_run = message->asker,
                            .known_block = message->hint,
                            .is_unheard = message->is_rejected,
                            .was_missed = message->commit_term != 0,
                            .is_warned = message->index_term != 0};
}

ConsensusMessage witness_message_write(const WitnessMessage *message) {
    return (ConsensusMessage){.request = message->run,
                              .commit = message->start_block,
                              .index = message->last_block,
                              .is_forced = message->has_recovered,
                              .term = message->is_waiting,
                              .asker = message->known_run,
                              .hint = message->known_block,
                              .is_rejected = message->is_unheard,
                              .commit_term = message->was_missed,
                              .index_term = message->is_warned};
}

/* A new run counts only when its server has heard what is remembered of the old one. A sender that
 * has lost blocks may restart before its own disk says so. So it counts as behind in each run,
 * until it has recovered. True: it has voted with a loss. */
static bool follow_run(PeerBlock *last, const WitnessMessage *message) {
    const bool is_new_run = last->run != message->run;
    const bool has_lost = is_new_run && message->start_block < last->block;

    if (has_lost && !message->has_recovered) {
        last->block = NEVER_REACHED;
    } else if (is_new_run ? !message->is_unheard : message->last_block > last->block) {
        last->run = message->run;
        last->block = message->last_block;
    }
    return (has_lost && message->was_missed) || message->is_warned;
}

/* A peer that follows the run which missed it has met that run later. Only a crash or a snapshot
 * of the disk has kept the mark. */
static bool was_missed_earlier(const KnownPeer *peer, const WitnessMessage *message) {
    return peer->earlier_miss &&
           !(message->known_run && (message->known_run | PEER_MISSED) == peer->earlier_miss);
}

PeerNews known_peer_hear(KnownPeer *peer, const WitnessMessage *message, uint64_t own_run,
                         bool is_accused) {
    const PeerBlock before = peer->last;
    PeerNews news = {.is_first = peer->contact == PEER_UNHEARD};

    news.is_blind_voter = follow_run(&peer->last, message) && peer->blind_run != message->run;
    if (news.is_blind_voter)
        peer->blind_run = message->run;
    if (news.is_first)
        peer->was_missed |= was_missed_earlier(peer, message);
    /* The peer sees the loss itself only until this store has recovered from it. */
    news.needs_warning = news.is_first && peer->was_missed && is_accused;
    peer->contact = message->is_waiting ? PEER_RECOVERING : PEER_READY;
    peer->has_answered |= !message->is_unheard;
    peer->last.heard_in = own_run & ~(uint64_t)PEER_MISSED;
    news.has_recovered = message->has_recovered && peer->last.run != before.run;
    news.is_changed =
        news.is_first || peer->last.run != before.run || peer->last.block != before.block;
    peer->last.version += news.is_changed;
    return news;
}
