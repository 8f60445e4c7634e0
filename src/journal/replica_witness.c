/* A store that was cut short, or put back from a backup, looks whole to itself. So each server
 * remembers the last log block of every other one, and tells it. A server that started with a lower
 * block than a peer remembers has forgotten something: all of its replicas are damaged.
 *
 * MESSAGE_WITNESS precedes votes and the other messages of a turn.
 *   of the sender:    request: its run, random for each start | commit: the block that it started
 *                     with | index: its last block | is_forced: it had forgotten and has recovered
 *   of the receiver:  asker, hint: run and last block, as the sender remembers them */
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "io/lock.h"
#include "journal/replica_private.h"

/* Also in checkpoints, little endian. */
typedef struct PeerBlock {
    uint64_t server, run, block;
} PeerBlock;

struct Witness {
    uint64_t run, start_block;
    AtomicCount has_forgotten, is_catalog_damaged;
    Lock lock;
    VEC(PeerBlock) peers;
};

Witness *witness_new(void) {
    Witness *witness = mem_zalloc(sizeof *witness);
    lock_init(&witness->lock);
    return witness;
}

void witness_free(Witness *witness) {
    lock_done(&witness->lock);
    vec_done(&witness->peers);
    mem_free(witness);
}

void witness_start(JournalStore *store, bool has_damage) {
    Witness *witness = store->witness;
    witness->start_block = log_last_block(store->log);
    if (store->journals[0].wire)
        witness->run = rand_u64(&store->all[0]->rand);
    atomic_count_set(&witness->has_forgotten, has_damage);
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
}

/* Under the lock. */
static PeerBlock *peer_of(Witness *witness, uint64_t replica) {
    uint64_t server = replica >> 32;
    for (size_t i = 0; i < witness->peers.len; i++)
        if (witness->peers.at[i].server == server)
            return &witness->peers.at[i];
    vec_push(&witness->peers, ((PeerBlock){.server = server}));
    return &witness->peers.at[witness->peers.len - 1];
}

ConsensusMessage witness_message(const Replica *replica, uint64_t to) {
    const JournalStore *store = replica->journal->store;
    Witness *witness = store->witness;
    lock_take(&witness->lock);
    const PeerBlock peer = *peer_of(witness, to);
    lock_give(&witness->lock);
    return (ConsensusMessage){.type = (ConsensusMessageType)MESSAGE_WITNESS,
                              .from = replica->id,
                              .to = to,
                              .request = witness->run,
                              .commit = witness->start_block,
                              .index = log_last_block(store->log),
                              .is_forced = atomic_count_observe(&witness->has_forgotten) &&
                                           !witness_is_catalog_damaged(witness),
                              .asker = peer.run,
                              .hint = peer.block};
}

/* True: the sender has recovered from a loss, and the higher block is forgotten. */
static bool remember(Witness *witness, const ConsensusMessage *message) {
    lock_take(&witness->lock);
    PeerBlock *peer = peer_of(witness, message->from);
    bool is_new_run = peer->run != message->request;
    bool has_lost = is_new_run && message->commit < peer->block;
    if (has_lost ? message->is_forced : is_new_run || message->index > peer->block)
        *peer = (PeerBlock){peer->server, message->request, message->index};
    lock_give(&witness->lock);
    return has_lost && message->is_forced;
}

void witness_on_message(Journal *journal, const ConsensusMessage *message) {
    Witness *witness = journal->store->witness;
    if (remember(witness, message))
        (void)journal_want_checkpoint(journal);
    if (message->asker == witness->run || message->hint <= witness->start_block ||
        atomic_count_observe(&witness->has_forgotten))
        return;
    LOG_ERR("the store is older than another server remembers it",
            "dir=%s block=%llu remembered=%llu", journal->store->dir,
            (unsigned long long)witness->start_block, (unsigned long long)message->hint);
    witness_set_catalog_damaged(witness, true);
    atomic_count_publish(&witness->has_forgotten, true);
    witness_check(journal);
}

void witness_save(JournalStore *store, Buf *out) {
    Witness *witness = store->witness;
    if (!store->syncs_always) /* after a power cut of all, each would accuse the others */
        return;
    lock_take(&witness->lock);
    const Record record = {
        .type = RECORD_REPLICA,
        .flags = REPLICA_PEER_BLOCKS,
        .payload = slice_from(witness->peers.at, witness->peers.len * sizeof(PeerBlock))};
    if (record.payload.len) {
        record_write(&record, buf_reserve(out, record_bytes(&record)));
        out->len += record_bytes(&record);
    }
    lock_give(&witness->lock);
}

Status witness_load(Witness *witness, Slice payload) {
    PeerBlock peer;
    for (; payload.len >= sizeof peer; payload = slice_from_at(payload, sizeof peer)) {
        memcpy(&peer, payload.ptr, sizeof peer);
        vec_push(&witness->peers, peer);
    }
    return payload.len ? ERR_CORRUPT : OK;
}
