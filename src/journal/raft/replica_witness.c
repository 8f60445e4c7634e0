/* A store that was cut short, or put back from a backup, looks whole to itself. It has forgotten
 * votes and entries, so all of its replicas must count as damaged. Two things give it away:
 *
 * - Its WITNESS file shows that it is a copy (store/format/witness_file.h).
 * - Each server remembers the run and the last log block of every other one, and tells them. A
 *   server has forgotten something if that run ended with a lower block than a peer remembers.
 *   After a start its replicas ignore the others until each peer that is up has spoken.
 *
 * A start that goes on without a peer's word saves that first. If that peer shows a loss later, it
 * is warned that the votes since then may have dropped what it has.
 *
 * MESSAGE_WITNESS (known_peer.h) precedes votes and the other messages of a turn. */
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
    witness->wait_phase = !has_damage && witness_catalog(witness) ? WAIT_ASKING : WAIT_OVER;
    atomic_count_set(&witness->is_waiting, witness->wait_phase != WAIT_OVER);
    for (unsigned i = 0; i < store->all[0]->count; i++)
        store->journals[i].snapshots.has_forgotten =
            has_damage; /* replicas_check has marked them */
}

void witness_set_catalog_damaged(Witness *witness, bool is_damaged) {
    atomic_count_publish(&witness->is_catalog_damaged, is_damaged);
}

bool witness_is_catalog_damaged(const Witness *witness) {
    return atomic_count_observe(&witness->is_catalog_damaged);
}

static void tell_only_replicas(Journal *journal) {
    if (journal->snapshots.has_told_rollback ||
        !atomic_count_observe(&journal->store->witness->is_rolled_back))
        return;
    journal->snapshots.has_told_rollback = true;
    LIST_FOR_EACH(link, &journal->groups) {
        JournalGroup *group = CONTAINER_OF(link, JournalGroup, link);
        if (link != journal->marker && !group->is_memory && group->ops->rolled_back &&
            journal_is_only_replica(group))
            group->ops->rolled_back(group);
    }
}

void witness_check(Journal *journal) {
    tell_only_replicas(journal);
    if (journal->snapshots.has_forgotten ||
        !atomic_count_observe(&journal->store->witness->has_forgotten))
        return;
    journal->snapshots.has_forgotten = true;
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
    ConsensusMessage message = witness_message_write(&(WitnessMessage){
        .run = witness->run,
        .start_block = atomic_count_observe(&witness->is_accused) ? 0 : witness->start_block,
        .last_block = log_last_block(store->log),
        .has_recovered = has_recovered(witness),
        .is_waiting = witness_is_waiting(witness),
        .known_run = peer.last.run,
        .known_block = peer.last.block,
        .is_unheard = peer.contact == PEER_UNHEARD,
        .was_missed = peer.was_missed,
        .is_warned = peer.warning_ms != 0});

    message.type = (ConsensusMessageType)MESSAGE_WITNESS;
    message.from = replica->id;
    message.to = to;
    return message;
}

uint64_t witness_blind_voters(const Witness *witness) {
    return atomic_count_observe(&witness->blind_voters);
}

bool witness_is_blind_voter(Witness *witness, uint64_t member) {
    return known_of(witness, member).blind_run != 0;
}

/* True: this is the sender's first message in this run. */
static bool remember(Journal *journal, uint64_t from, const WitnessMessage *message) {
    Witness *witness = journal->store->witness;
    lock_take(&witness->lock);
    KnownPeer *peer = witness_peer(witness, from >> 32);
    const PeerNews news =
        known_peer_hear(peer, message, witness->run, atomic_count_observe(&witness->is_accused));
    if (news.is_blind_voter)
        (void)atomic_count_add(&witness->blind_voters, 1);
    if (news.needs_warning)
        peer->warning_ms = DROPPED_BLOCK_WAIT_MS;
    if (news.is_changed) {
        witness->is_unsaved = true;
        witness_log_soon(journal, &peer->last);
    }
    if (news.has_recovered)
        (void)atomic_count_add(&witness->recovered_peers, 1);
    lock_give(&witness->lock);
    return news.is_first;
}

static void check_own_block(const Replica *replica, uint64_t from, const WitnessMessage *message) {
    Witness *witness = replica->journal->store->witness;
    if (message->known_run == witness->run ||
        (message->known_block <= witness->start_block &&
         message->known_block <= witness_end_of_run(witness, message->known_run)))
        return;
    /* A restore has reported its loss. The checkpoint makes each worker call witness_check. */
    if (!witness->backup_ns && atomic_count_raise(&witness->is_rolled_back, true))
        (void)journal_want_checkpoint(replica->journal);
    if (atomic_count_observe(&witness->has_forgotten))
        return;
    LOG_AT(replica_damage_level(replica, LOG_ERROR),
           "the store is older than another server remembers it", "dir=%s server=%.*s",
           witness->store->dir, SLICE_ARG(replica_peer_name(replica, from)));
    witness_set_catalog_damaged(witness, true);
    atomic_count_publish(&witness->is_accused, true);
    atomic_count_publish(&witness->has_forgotten, true);
    witness_check(replica->journal);
}

void witness_on_message(Replica *replica, const ConsensusMessage *message) {
    const WitnessMessage heard = witness_message_parse(message);

    check_own_block(replica, message->from, &heard); /* before the peer counts as heard */
    if (remember(replica->journal, message->from, &heard) || heard.is_unheard)
        replica_send_aside(replica, MESSAGE_WITNESS, (ConsensusMessage){.to = message->from}, NULL);
}

/* --- after a start --- */

bool witness_is_waiting(const Witness *witness) {
    return atomic_count_observe(&witness->is_waiting);
}

/* Among the peers that have not spoken, so many are away, and so many have a link. */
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

static void set_heard_in(Witness *witness, KnownPeer *peer, uint64_t heard_in) {
    peer->last.heard_in = heard_in;
    peer->last.version++;
    witness->is_unsaved = true;
}

/* The replicas vote from now on, unless a peer has shown a loss meanwhile. */
static void end_wait(Witness *witness) {
    const bool votes = !atomic_count_observe(&witness->has_forgotten);
    const bool has_marked = witness->wait_phase == WAIT_MISSES_SAVING;

    ASSERT(has_marked ? !witness->is_saving : witness->wait_phase == WAIT_ASKING);
    lock_take(&witness->lock);
    for (size_t i = 0; has_marked && i < witness->peers.len; i++) {
        KnownPeer *peer = &witness->peers.at[i];
        if (peer->contact != PEER_UNHEARD)
            continue;
        if (votes)
            peer->was_missed = true;
        else if (!peer->earlier_miss)
            set_heard_in(witness, peer, witness->run & ~(uint64_t)PEER_MISSED);
        else
            set_heard_in(witness, peer, peer->earlier_miss);
    }
    lock_give(&witness->lock);
    /* A full volume must not keep the server from the elections and purges that free it. */
    atomic_count_publish(&witness->has_unsaved_misses, has_marked && witness->status != OK);
    witness->wait_phase = WAIT_OVER;
    atomic_count_publish(&witness->is_waiting, false);
}

static void stop_asking(Witness *witness, unsigned unheard) {
    const bool votes = !atomic_count_observe(&witness->has_forgotten);

    if (votes && unheard)
        LOG_INFO("start continues without an answer from all peers", "missing=%u waited_ms=%u",
                 unheard, witness->waited_ms);
    lock_take(&witness->lock);
    for (size_t i = 0; votes && i < witness->peers.len; i++) {
        if (witness->peers.at[i].contact != PEER_UNHEARD)
            continue;
        set_heard_in(witness, &witness->peers.at[i], witness->run | PEER_MISSED);
        witness->wait_phase = WAIT_MISSES_UNSAVED;
    }
    lock_give(&witness->lock);
    if (witness->wait_phase == WAIT_ASKING)
        end_wait(witness);
}

static void save_misses(Witness *witness, Journal *journal) {
    if (witness->wait_phase == WAIT_MISSES_UNSAVED)
        witness_save(witness, journal);
    if (witness->wait_phase == WAIT_MISSES_SAVING && !witness->is_saving)
        end_wait(witness);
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
        stop_asking(witness, unheard);
    witness->waited_ms += ASK_MS;
    witness->connected_ms += ASK_MS;
}

static void on_timer(Timer *timer) {
    Witness *witness = CONTAINER_OF(timer, Witness, timer);
    Journal *journal = &witness->store->journals[0];
    Replica *catalog = witness_catalog(witness);
    if (catalog && witness->wait_phase == WAIT_ASKING)
        ask_peers(witness, catalog);
    else if (catalog && witness->wait_phase == WAIT_OVER)
        tick_dropped_block(witness, catalog);
    save_misses(witness, journal);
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
    save_misses(witness, journal);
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
