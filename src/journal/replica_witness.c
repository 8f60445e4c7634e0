/* A store that was cut short, or put back from a backup, looks whole to itself. It has forgotten
 * votes and entries, so all of its replicas must count as damaged. Two things give it away:
 *
 * - Its WITNESS file shows that it is a copy (store/format/witness_file.h).
 * - Each server remembers the last log block of every other one, saves it within a second, and
 *   tells it. A server has forgotten something if it started with a lower block than a peer
 *   remembers. After a start its replicas ignore the others until each peer that is up has spoken.
 *
 * MESSAGE_WITNESS precedes votes and the other messages of a turn.
 *   of the sender:    request: its run, random for each start | commit: the block that it started
 *                     with | index: its last block | is_forced: it had forgotten and has recovered
 *   of the receiver:  asker, hint: run and last block, as the sender remembers them | is_rejected:
 *                     the sender has not heard from it yet, and wants an answer */
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "io/clock.h"
#include "io/lock.h"
#include "journal/replica_private.h"
#include "store/format/witness_file.h"

enum {
    SAVE_MS = 1000,
    ASK_MS = 50, /* after a start the server asks its peers so often */
    /* It waits so long for a peer that is down, which may be starting too; for one that is away
     * although no dial has failed, as that one may dial in; and, from the end of the handshakes,
     * for one that has a link and does not answer. */
    DOWN_WAIT_MS = 1000,
    AWAY_WAIT_MS = 5000,
    SILENT_WAIT_MS = 3000,
    /* Handshakes that never end hold it up no longer. */
    CONNECTING_WAIT_MS = 15000,
};

typedef struct KnownPeer {
    PeerBlock last;
    bool is_heard; /* in this run */
} KnownPeer;

struct Witness {
    JournalStore *store;
    bool is_copy; /* the store was one at the start */
    uint64_t run, start_block;
    AtomicCount has_forgotten, is_catalog_damaged, is_waiting;
    Lock lock;
    VEC(KnownPeer) peers; /* under the lock */
    bool is_unsaved;      /* under the lock */

    /* The first worker's own. */
    Timer timer;
    unsigned waited_ms, connected_ms; /* since the start; since the last handshake */
    bool is_loss_known;               /* to the next start as well */
    bool is_damage_unsaved; /* no checkpoint has it: meanwhile the file marks the store as a copy */
    uint64_t checkpoint;    /* which will have it */
    bool has_told_recovery;
    bool is_saving; /* the rest belongs to the job meanwhile */
    OffloadJob job;
    WitnessFile file;
    Status status;
};

static void on_timer(Timer *timer);

Witness *witness_new(JournalStore *store) {
    Witness *witness = mem_zalloc(sizeof *witness);
    witness->store = store;
    lock_init(&witness->lock);
    timer_init(&witness->timer, on_timer);
    return witness;
}

/* Under the lock. */
static KnownPeer *peer_of(Witness *witness, uint64_t server) {
    for (size_t i = 0; i < witness->peers.len; i++)
        if (witness->peers.at[i].last.server == server)
            return &witness->peers.at[i];
    vec_push(&witness->peers, ((KnownPeer){.last.server = server}));
    return &witness->peers.at[witness->peers.len - 1];
}

static KnownPeer known_of(Witness *witness, uint64_t replica) {
    lock_take(&witness->lock);
    const KnownPeer peer = *peer_of(witness, replica >> 32);
    lock_give(&witness->lock);
    return peer;
}

/* NULL: the server is no member of a cluster. */
static Replica *catalog_of(const JournalStore *store) {
    return store->journals[0].wire ? map64_get(&store->journals[0].replicas_by_group, 0) : NULL;
}

bool witness_find_copy(Witness *witness) {
    const JournalStore *store = witness->store;
    WitnessFile file;
    if (!catalog_of(store) || witness_file_read(store->dir, &file) != OK)
        return false;
    for (size_t i = 0; i < file.peers.len; i++)
        peer_of(witness, file.peers.at[i].server)->last = file.peers.at[i];
    vec_done(&file.peers);
    if (file.is_copy)
        LOG_ERR("the store is a copy, and may be older than what this server has acknowledged",
                "dir=%s", store->dir);
    witness->is_damage_unsaved = witness->is_copy = file.is_copy;
    return file.is_copy;
}

const char *witness_why_damaged(const Witness *witness) {
    return witness->is_copy ? "the store is a copy: it may lack an entry or a vote"
                            : "the log has damage: an entry or a vote may be lost";
}

void witness_start(JournalStore *store, bool has_damage) {
    Witness *witness = store->witness;
    witness->start_block = log_last_block(store->log);
    if (store->journals[0].wire)
        witness->run = rand_u64(&store->all[0]->rand);
    witness->is_loss_known = has_damage;
    atomic_count_set(&witness->has_forgotten, has_damage);
    atomic_count_set(&witness->is_waiting, !has_damage && catalog_of(store));
    for (unsigned i = 0; i < store->all[0]->count; i++)
        store->journals[i].fills.has_forgotten = has_damage; /* replicas_check has marked them */
}

void witness_set_catalog_damaged(Witness *witness, bool is_damaged) {
    atomic_count_publish(&witness->is_catalog_damaged, is_damaged);
}

bool witness_is_catalog_damaged(const Witness *witness) {
    return atomic_count_observe(&witness->is_catalog_damaged);
}

void witness_check(Journal *journal) {
    if (journal->fills.has_forgotten ||
        !atomic_count_observe(&journal->store->witness->has_forgotten))
        return;
    journal->fills.has_forgotten = true;
    LIST_FOR_EACH(link, &journal->replicas)
    replica_forgot(CONTAINER_OF(link, Replica, link), "the store has lost the end of its log");
    (void)journal_want_checkpoint(journal); /* it also wakes the first worker for save_loss */
}

/* --- messages --- */

static bool has_recovered(const Witness *witness) {
    return atomic_count_observe(&witness->has_forgotten) && !witness_is_catalog_damaged(witness);
}

ConsensusMessage witness_message(const Replica *replica, uint64_t to) {
    const JournalStore *store = replica->journal->store;
    Witness *witness = store->witness;
    const KnownPeer peer = known_of(witness, to);
    return (ConsensusMessage){.type = (ConsensusMessageType)MESSAGE_WITNESS,
                              .from = replica->id,
                              .to = to,
                              .request = witness->run,
                              .commit = witness->start_block,
                              .index = log_last_block(store->log),
                              .is_forced = has_recovered(witness),
                              .asker = peer.last.run,
                              .hint = peer.last.block,
                              .is_rejected = !peer.is_heard};
}

/* A sender that has lost blocks may restart before its own disk says so, and with a log that has
 * grown again. So it counts as behind in each run, until it has recovered. */
static void remember(Witness *witness, const ConsensusMessage *message) {
    lock_take(&witness->lock);
    KnownPeer *peer = peer_of(witness, message->from >> 32);
    bool is_new_run = peer->last.run != message->request;
    bool has_lost = is_new_run && message->commit < peer->last.block;
    if (has_lost ? message->is_forced : is_new_run || message->index > peer->last.block) {
        peer->last = (PeerBlock){peer->last.server, message->request, message->index};
        witness->is_unsaved = true;
    } else if (has_lost && peer->last.block != NEVER_REACHED) {
        peer->last.block = NEVER_REACHED;
        witness->is_unsaved = true;
    }
    peer->is_heard = true;
    lock_give(&witness->lock);
}

static void check_own_block(Journal *journal, const ConsensusMessage *message) {
    Witness *witness = journal->store->witness;
    if (message->asker == witness->run || message->hint <= witness->start_block ||
        atomic_count_observe(&witness->has_forgotten))
        return;
    LOG_ERR("the store is older than another server remembers it",
            "dir=%s block=%llu remembered=%lld", journal->store->dir,
            (unsigned long long)witness->start_block, (long long)message->hint); /* -1: a loss */
    witness_set_catalog_damaged(witness, true);
    atomic_count_publish(&witness->has_forgotten, true);
    witness_check(journal);
}

void witness_on_message(Replica *replica, const ConsensusMessage *message) {
    check_own_block(replica->journal, message); /* before the peer counts as heard */
    remember(replica->journal->store->witness, message);
    if (message->is_rejected)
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
    return (silent && witness->connected_ms < SILENT_WAIT_MS) ||
           (away && witness->waited_ms < (away <= down ? DOWN_WAIT_MS : AWAY_WAIT_MS));
}

static void ask_peers(Witness *witness, Replica *catalog) {
    MemberList members = {0};
    unsigned unheard = 0, away = 0;
    replica_last_members(catalog, &members);
    for (size_t i = 0; i < members.len; i++) {
        uint64_t member = members.at[i].replica;
        if (member >> 32 == catalog->id >> 32 || known_of(witness, member).is_heard)
            continue;
        replica_send_aside(catalog, MESSAGE_WITNESS, (ConsensusMessage){.to = member}, NULL);
        unheard++;
        away += replica_is_away(catalog, member);
    }
    vec_done(&members);
    atomic_count_publish(&witness->is_waiting, unheard && witness->waited_ms < CONNECTING_WAIT_MS &&
                                                   must_wait(witness, away, unheard - away));
    witness->waited_ms += ASK_MS;
    witness->connected_ms += ASK_MS;
}

/* --- the file --- */

/* False: the file on disk is up to date. */
static bool prepare_file(Witness *witness) {
    lock_take(&witness->lock);
    bool is_unsaved = witness->is_unsaved || witness->status != OK;
    witness->is_unsaved = false;
    vec_clear(&witness->file.peers);
    /* Without syncs, each server would accuse the others after a power cut of all. */
    for (size_t i = 0; witness->store->syncs_always && i < witness->peers.len; i++)
        vec_push(&witness->file.peers, witness->peers.at[i].last);
    lock_give(&witness->lock);
    is_unsaved |= witness->file.is_copy != witness->is_damage_unsaved;
    witness->file.is_copy = witness->is_damage_unsaved;
    return is_unsaved;
}

static void write_file(OffloadJob *job) {
    Witness *witness = CONTAINER_OF(job, Witness, job);
    witness->status = witness_file_write(witness->store->dir, &witness->file);
}

static void on_written(Worker *here, OffloadJob *job) {
    (void)here;
    CONTAINER_OF(job, Witness, job)->is_saving = false;
}

static void save(Witness *witness, Journal *journal) {
    if (witness->is_damage_unsaved && !witness->checkpoint)
        witness->checkpoint = journal_want_checkpoint(journal);
    if (witness->is_saving || !prepare_file(witness))
        return;
    witness->is_saving = true;
    witness->job = (OffloadJob){.run = write_file, .done = on_written, .home = journal->home};
    offload_submit(witness->store->offload, &witness->job);
}

static void on_timer(Timer *timer) {
    Witness *witness = CONTAINER_OF(timer, Witness, timer);
    Journal *journal = &witness->store->journals[0];
    Replica *catalog = catalog_of(witness->store);
    if (catalog && witness_is_waiting(witness))
        ask_peers(witness, catalog);
    if (!witness_is_waiting(witness))
        save(witness, journal);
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
    save(witness, journal);
}

/* At once: a restart would find a healed store damaged, by its file or by its peers. */
static void end_loss(Witness *witness, Journal *journal) {
    Replica *catalog;
    if (witness->is_damage_unsaved && witness->checkpoint && !witness->is_saving &&
        journal_has_checkpoint(journal, witness->checkpoint)) {
        witness->is_damage_unsaved = false;
        save(witness, journal);
    }
    if (!witness->has_told_recovery && has_recovered(witness) &&
        (catalog = catalog_of(witness->store)) != NULL) {
        witness->has_told_recovery = true;
        replica_send_aside(catalog, MESSAGE_WITNESS, (ConsensusMessage){0}, NULL);
    }
}

void witness_end_turn(Journal *journal) {
    Witness *witness = journal->store->witness;
    if (journal != journal->store->journals)
        return;
    save_loss(witness, journal);
    end_loss(witness, journal);
    if (!timer_is_set(&witness->timer) && catalog_of(journal->store))
        timer_set(journal->home, &witness->timer, clock_mono_ns());
}

void witness_free(Witness *witness) {
    timer_cancel(witness->store->all[0], &witness->timer);
    if (prepare_file(witness))
        write_file(&witness->job);
    lock_done(&witness->lock);
    vec_done(&witness->peers);
    vec_done(&witness->file.peers);
    mem_free(witness);
}

Status witness_load(Witness *witness, Slice payload) {
    PeerBlock peer;
    for (; payload.len >= sizeof peer; payload = slice_from_at(payload, sizeof peer)) {
        memcpy(&peer, payload.ptr, sizeof peer);
        peer_of(witness, peer.server)->last = peer;
    }
    return payload.len ? ERR_CORRUPT : OK;
}
