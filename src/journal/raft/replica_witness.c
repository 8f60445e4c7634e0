/* A store that was cut short, or put back from a backup, looks whole to itself. It has forgotten
 * votes and entries, so all of its replicas must count as damaged. Two things give it away:
 *
 * - Its WITNESS file shows that it is a copy (store/format/witness_file.h).
 * - Each server remembers the run and the last log block of every other one, and tells them. A
 *   server has forgotten something if that run ended with a lower block than a peer remembers.
 *   After a start its replicas ignore the others until each peer that is up has spoken.
 *
 * MESSAGE_WITNESS precedes votes and the other messages of a turn.
 *   of the sender:    request: its run, random for each start | commit: the block that it started
 *                     with, or 0 when a peer has shown it a loss | index: its last block |
 *                     is_forced: it had forgotten and has recovered | term: 1 while it waits
 *                     for its peers
 *   of the receiver:  asker, hint: run and last block, as the sender remembers them | is_rejected:
 *                     the sender has not heard from it yet, and wants an answer | commit_term: 1 if
 *                     the sender has voted without hearing from it | index_term: 1 if it has
 *                     gone on without it, and without a block that was dropped or rolled back */
#include "base/mem.h"
#include "io/clock.h"
#include "journal/raft/witness_private.h"
#include "journal/retire.h"

enum {
    SAVE_MS = 1000,
    ASK_MS = 50, /* after a start the server asks its peers so often */
    /* It waits so long for a peer that is down, which may be starting too. PEER_WAIT_MS is for one
     * that is away although no dial has failed, as that one may dial in; and, from the end of the
     * handshakes, for one that has a link and does not answer. */
    DOWN_WAIT_MS = 1000,
    /* Handshakes that never end hold it up no longer. */
    CONNECTING_WAIT_MS = 15000,
};

static void on_timer(Timer *timer);

Witness *witness_new(JournalStore *store) {
    Witness *witness = mem_zalloc(sizeof *witness);
    witness->store = store;
    lock_init(&witness->lock);
    timer_init(&witness->timer, on_timer);
    return witness;
}

KnownPeer *witness_peer(Witness *witness, uint64_t server) {
    for (size_t i = 0; i < witness->peers.len; i++)
        if (witness->peers.at[i].last.server == server)
            return &witness->peers.at[i];
    vec_push(&witness->peers, ((KnownPeer){.last.server = server}));
    return &witness->peers.at[witness->peers.len - 1];
}

static KnownPeer known_of(Witness *witness, uint64_t replica) {
    lock_take(&witness->lock);
    const KnownPeer peer = *witness_peer(witness, replica >> 32);
    lock_give(&witness->lock);
    return peer;
}

static PeerContact contact_of(const Replica *replica, const KnownPeer *peer) {
    return replica_is_away(replica, peer->last.server << 32) ? PEER_UNHEARD : peer->contact;
}

PeerContact witness_contact(const Replica *replica, uint64_t member) {
    const KnownPeer peer = known_of(replica->journal->store->witness, member);
    return contact_of(replica, &peer);
}

Replica *witness_catalog(const Witness *witness) {
    const Journal *first = witness->store->journals;
    return first->wire ? map64_get(&first->replicas_by_group, 0) : NULL;
}

const char *witness_why_damaged(const Witness *witness) {
    return witness->is_copy ? "the store is a copy: it may lack an entry or a vote"
                            : "the log has damage: an entry or a vote may be lost";
}

void witness_start(JournalStore *store, bool has_damage) {
    Witness *witness = store->witness;
    witness->start_block = log_last_block(store->log);
    witness->is_loss_known = has_damage;
    if (store->report->torn_bytes && witness_catalog(witness))
        atomic_count_set(&witness->has_dropped_block, true);
    if (store->journals[0].wire)
        witness_begin_run(witness);
    atomic_count_set(&witness->has_forgotten, has_damage);
    atomic_count_set(&witness->is_waiting, !has_damage && witness_catalog(witness));
    for (unsigned i = 0; i < store->all[0]->count; i++)
        store->journals[i].fills.has_forgotten = has_damage; /* replicas_check has marked them */
}

void witness_set_catalog_damaged(Witness *witness, bool is_damaged) {
    atomic_count_publish(&witness->is_catalog_damaged, is_damaged);
}

bool witness_is_catalog_damaged(const Witness *witness) {
    return atomic_count_observe(&witness->is_catalog_damaged);
}

static void tell_only_replicas(Journal *journal) {
    if (journal->fills.has_told_rollback ||
        !atomic_count_observe(&journal->store->witness->is_rolled_back))
        return;
    journal->fills.has_told_rollback = true;
    LIST_FOR_EACH(link, &journal->groups) {
        JournalGroup *group = CONTAINER_OF(link, JournalGroup, link);
        if (link != journal->marker && !group->is_memory && group->ops->rolled_back &&
            journal_is_only_replica(group))
            group->ops->rolled_back(group);
    }
}

void witness_check(Journal *journal) {
    tell_only_replicas(journal);
    if (journal->fills.has_forgotten ||
        !atomic_count_observe(&journal->store->witness->has_forgotten))
        return;
    journal->fills.has_forgotten = true;
    LIST_FOR_EACH(link, &journal->replicas)
    replica_forgot(CONTAINER_OF(link, Replica, link), "the store has lost the end of its log");
    (void)journal_want_checkpoint(journal); /* it also wakes the first worker for save_loss */
}

/* --- a dropped block: an unfinished write, or an acknowledged one that became corrupt --- */

bool witness_has_dropped_block(const Witness *witness) {
    return atomic_count_observe(&witness->has_dropped_block);
}

void witness_count_restarting(Witness *witness, int change) {
    (void)atomic_count_add(&witness->restarting, (uint64_t)(int64_t)change);
}

void witness_give_up_block(const Replica *replica) {
    Witness *witness = replica->journal->store->witness;
    lock_take(&witness->lock);
    for (size_t i = 0; i < witness->peers.len; i++)
        if (contact_of(replica, &witness->peers.at[i]) != PEER_READY)
            witness->peers.at[i].warning_ms = DROPPED_BLOCK_WAIT_MS;
    atomic_count_publish(&witness->has_dropped_block, false);
    lock_give(&witness->lock);
}

/* A warning lasts a while, as the peer may restart before its replicas have met their leaders. */
static void tick_dropped_block(Witness *witness, const Replica *catalog) {
    if (atomic_count_get(&witness->restarting) == 0)
        atomic_count_publish(&witness->has_dropped_block, false);
    lock_take(&witness->lock);
    for (size_t i = 0; i < witness->peers.len; i++) {
        KnownPeer *peer = &witness->peers.at[i];
        if (peer->warning_ms && contact_of(catalog, peer) == PEER_READY)
            peer->warning_ms -= SAVE_MS;
    }
    lock_give(&witness->lock);
}

/* --- messages --- */

static bool has_recovered(const Witness *witness) {
    return atomic_count_observe(&witness->has_forgotten) && !witness_is_catalog_damaged(witness);
}

ConsensusMessage witness_message(const Replica *replica, uint64_t to) {
    const JournalStore *store = replica->journal->store;
    Witness *witness = store->witness;
    const KnownPeer peer = known_of(witness, to);
    return (ConsensusMessage){
        .type = (ConsensusMessageType)MESSAGE_WITNESS,
        .from = replica->id,
        .to = to,
        .request = witness->run,
        .commit = atomic_count_observe(&witness->is_accused) ? 0 : witness->start_block,
        .commit_term = peer.was_missed,
        .term = witness_is_waiting(witness),
        .index_term = peer.warning_ms != 0,
        .index = log_last_block(store->log),
        .is_forced = has_recovered(witness),
        .asker = peer.last.run,
        .hint = peer.last.block,
        .is_rejected = peer.contact == PEER_UNHEARD};
}

uint64_t witness_blind_voters(const Witness *witness) {
    return atomic_count_observe(&witness->blind_voters);
}

bool witness_is_blind_voter(Witness *witness, uint64_t member) {
    return known_of(witness, member).blind_run != 0;
}

/* A new run counts only when its server has heard what is remembered of the old one. A sender that
 * has lost blocks may restart before its own disk says so. So it counts as behind in each run,
 * until it has recovered. */
static void follow_run(Witness *witness, KnownPeer *peer, const ConsensusMessage *message) {
    PeerBlock *last = &peer->last;
    bool is_new_run = last->run != message->request;
    bool has_lost = is_new_run && message->commit < last->block;
    bool is_blind = (has_lost && message->commit_term) || message->index_term;

    if (is_blind && peer->blind_run != message->request) {
        peer->blind_run = message->request;
        (void)atomic_count_add(&witness->blind_voters, 1);
    }
    if (has_lost && !message->is_forced) {
        last->block = NEVER_REACHED;
    } else if (is_new_run ? !message->is_rejected : message->index > last->block) {
        last->run = message->request;
        last->block = message->index;
    }
}

/* The last block that the store has of an earlier run. A run that the file lacks ended before the
 * first one that it has, unless it was rolled back. */
static uint64_t end_of_run(const Witness *witness, uint64_t run) {
    const OwnRuns *runs = &witness->runs;
    for (size_t i = 1; i < runs->len; i++)
        if (runs->at[i - 1].id == run)
            return runs->at[i].start_block;
    return run & RUN_UNSAVED || runs->len == 0 ? witness->start_block : runs->at[0].start_block;
}

/* In a later run than that, and before this one. A vote takes a block. */
static bool may_have_voted_after(const Witness *witness, uint64_t run) {
    return witness->previous_run && run != witness->previous_run &&
           (run & RUN_UNSAVED || end_of_run(witness, run) != witness->start_block);
}

/* True: this is the sender's first message in this run. */
static bool remember(Journal *journal, const ConsensusMessage *message) {
    Witness *witness = journal->store->witness;
    lock_take(&witness->lock);
    KnownPeer *peer = witness_peer(witness, message->from >> 32);
    const KnownPeer before = *peer;
    const bool is_first = before.contact == PEER_UNHEARD;
    follow_run(witness, peer, message);
    if (is_first && peer->last.heard_in)
        peer->was_missed |= may_have_voted_after(witness, peer->last.heard_in);
    /* The peer sees the loss itself only until this store has recovered from it. */
    if (is_first && peer->was_missed && atomic_count_observe(&witness->is_accused))
        peer->warning_ms = DROPPED_BLOCK_WAIT_MS;
    peer->contact = message->term ? PEER_RECOVERING : PEER_READY;
    peer->has_answered |= !message->is_rejected;
    peer->last.heard_in = witness->run;
    if (is_first || peer->last.run != before.last.run || peer->last.block != before.last.block) {
        peer->last.version++;
        witness->is_unsaved = true;
        witness_log_soon(journal, &peer->last);
    }
    if (message->is_forced && peer->last.run != before.last.run)
        (void)atomic_count_add(&witness->recovered_peers, 1);
    lock_give(&witness->lock);
    return is_first;
}

static void check_own_block(const Replica *replica, const ConsensusMessage *message) {
    Witness *witness = replica->journal->store->witness;
    if (message->asker == witness->run || (message->hint <= witness->start_block &&
                                           message->hint <= end_of_run(witness, message->asker)))
        return;
    /* A restore has reported its loss. The checkpoint makes each worker call witness_check. */
    if (!witness->backup_ns && atomic_count_raise(&witness->is_rolled_back, true))
        (void)journal_want_checkpoint(replica->journal);
    if (atomic_count_observe(&witness->has_forgotten))
        return;
    LOG_AT(replica_damage_level(replica, LOG_ERROR),
           "the store is older than another server remembers it", "dir=%s server=%.*s",
           witness->store->dir, SLICE_ARG(replica_peer_name(replica, message->from)));
    witness_set_catalog_damaged(witness, true);
    atomic_count_publish(&witness->is_accused, true);
    atomic_count_publish(&witness->has_forgotten, true);
    witness_check(replica->journal);
}

void witness_on_message(Replica *replica, const ConsensusMessage *message) {
    check_own_block(replica, message); /* before the peer counts as heard */
    if (remember(replica->journal, message) || message->is_rejected)
        replica_send_aside(replica, MESSAGE_WITNESS, (ConsensusMessage){.to = message->from}, NULL);
}

/* --- after a start --- */

bool witness_is_waiting(const Witness *witness) {
    return atomic_count_observe(&witness->is_waiting);
}

/* Of the peers that have not spoken, so many are away, and so many have a link. */
static bool must_wait(Witness *witness, unsigned away, unsigned silent) {
    const ReplicaWire *wire = witness->store->journals[0].wire;
    unsigned down = away;
    if (wire->count_down && !wire->count_down(wire->cookie, &down)) {
        witness->connected_ms = 0;
        return true;
    }
    return (silent && witness->connected_ms < PEER_WAIT_MS) ||
           (away && witness->waited_ms < (away <= down ? DOWN_WAIT_MS : PEER_WAIT_MS));
}

static void end_wait(Witness *witness, unsigned unheard) {
    bool votes = !atomic_count_observe(&witness->has_forgotten);
    if (votes && unheard)
        LOG_INFO("start continues without an answer from all peers", "missing=%u waited_ms=%u",
                 unheard, witness->waited_ms);
    lock_take(&witness->lock);
    for (size_t i = 0; i < witness->peers.len; i++)
        witness->peers.at[i].was_missed |= votes && witness->peers.at[i].contact == PEER_UNHEARD;
    lock_give(&witness->lock);
    atomic_count_publish(&witness->is_waiting, false);
}

static void ask_peers(Witness *witness, Replica *catalog) {
    MemberList members = {0};
    unsigned unheard = 0, away = 0;
    replica_last_members(catalog, &members);
    for (size_t i = 0; i < members.len; i++) {
        uint64_t member = members.at[i].replica;
        if (member >> 32 == catalog->id >> 32 || known_of(witness, member).has_answered)
            continue;
        replica_send_aside(catalog, MESSAGE_WITNESS, (ConsensusMessage){.to = member}, NULL);
        unheard++;
        away += replica_is_away(catalog, member);
    }
    vec_done(&members);
    if (!unheard || witness->waited_ms >= CONNECTING_WAIT_MS ||
        !must_wait(witness, away, unheard - away))
        end_wait(witness, unheard);
    witness->waited_ms += ASK_MS;
    witness->connected_ms += ASK_MS;
}

static void on_timer(Timer *timer) {
    Witness *witness = CONTAINER_OF(timer, Witness, timer);
    Journal *journal = &witness->store->journals[0];
    Replica *catalog = witness_catalog(witness);
    if (catalog && witness_is_waiting(witness))
        ask_peers(witness, catalog);
    else if (catalog)
        tick_dropped_block(witness, catalog);
    if (!witness_is_waiting(witness))
        witness_save(witness, journal);
    timer_set(journal->home, timer,
              witness_is_waiting(witness)
                  ? clock_mono_ns() + ASK_MS * NS_PER_MS
                  : clock_next_multiple_ns(clock_mono_ns(), SAVE_MS * NS_PER_MS));
}

/* A start would not find out again once the log has grown by as much as it lost. A checkpoint may
 * take long or fail, so the file keeps the damage first. */
static void save_loss(Witness *witness, Journal *journal) {
    if (witness->is_loss_known || witness->is_saving ||
        !atomic_count_observe(&witness->has_forgotten))
        return;
    witness->is_loss_known = witness->is_damage_unsaved = true;
    witness->checkpoint = 0;
    witness_save(witness, journal);
}

/* At once: a restart would find a healed store damaged, by its file or by its peers. */
static void end_loss(Witness *witness, Journal *journal) {
    Replica *catalog;
    if (witness->is_damage_unsaved && witness->checkpoint && !witness->is_saving &&
        journal_has_checkpoint(journal, witness->checkpoint)) {
        witness->is_damage_unsaved = false;
        witness_save(witness, journal);
    }
    if (!witness->has_told_recovery && has_recovered(witness) &&
        (catalog = witness_catalog(witness)) != NULL) {
        witness->has_told_recovery = true;
        witness_save(witness, journal);
        replica_send_aside(catalog, MESSAGE_WITNESS, (ConsensusMessage){0}, NULL);
    }
}

/* At once too: after a crash this server would report a loss that the peer has repaired. */
static void save_recovered_peers(Witness *witness, Journal *journal) {
    if (atomic_count_get(&witness->recovered_peers) && !witness->is_saving &&
        atomic_count_swap(&witness->recovered_peers, 0))
        witness_save(witness, journal);
}

void witness_end_turn(Journal *journal) {
    Witness *witness = journal->store->witness;
    if (journal != journal->store->journals)
        return;
    save_loss(witness, journal);
    end_loss(witness, journal);
    save_recovered_peers(witness, journal);
    if (!timer_is_set(&witness->timer) && witness_catalog(witness))
        timer_set(journal->home, &witness->timer, clock_mono_ns());
}

void witness_free(Witness *witness) {
    timer_cancel(witness->store->all[0], &witness->timer);
    witness_end_run(witness);
    lock_done(&witness->lock);
    vec_done(&witness->peers);
    vec_done(&witness->runs);
    witness_file_done(&witness->file);
    mem_free(witness);
}
