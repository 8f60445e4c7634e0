/* Keeps the Witness over a restart: in the WITNESS file each second, and in notes in the log for a
 * crash in between. */
#include "io/disk.h"
#include "journal/raft/replica_renew.h"
#include "journal/raft/witness_private.h"
#include "store/format/restored_file.h"

/* The file forgets older runs. */
enum { RUNS_MAX = 64 };

/* --- reading --- */

static void take_peers(Witness *witness, const PeerBlocks *peers) {
    for (size_t i = 0; i < peers->len; i++) {
        PeerBlock *last = &witness_peer(witness, peers->at[i].server)->last;
        if (peers->at[i].version >= last->version)
            *last = peers->at[i];
    }
}

Status witness_load(Witness *witness, const Record *note) {
    size_t each_bytes =
        note->flags == REPLICA_PEER_BLOCKS ? PEER_BLOCK_V1_BYTES : sizeof(PeerBlock);
    PeerBlocks peers = {0};
    bool is_good = peer_blocks_parse(note->payload, each_bytes, &peers);
    if (is_good)
        take_peers(witness, &peers);
    vec_done(&peers);
    return is_good ? OK : ERR_CORRUPT;
}

bool witness_find_copy(Witness *witness) {
    const char *dir = witness->store->dir;
    RestoredFile restored;
    WitnessFile file;
    if (!witness_catalog(witness) || witness_file_read(dir, &file) != OK)
        return false;
    take_peers(witness, &file.peers);
    for (size_t i = 0; i < witness->peers.len; i++)
        if (file.peers_to_warn & server_bit(witness->peers.at[i].last.server))
            witness->peers.at[i].warning_ms = DROPPED_BLOCK_WAIT_MS;
    atomic_count_set(&witness->has_dropped_block, file.has_dropped_block);
    for (size_t i = file.runs.len >= RUNS_MAX; i < file.runs.len; i++)
        vec_push(&witness->runs, file.runs.at[i]);
    witness->lacks_misses = file.lacks_misses;
    witness->is_copy = file.is_copy;
    witness->lost_boot = file.unsynced_boot == disk_boot_id() ? 0 : file.unsynced_boot;
    witness->is_damage_unsaved = witness->is_copy || witness->lost_boot;
    witness_file_done(&file);
    if (restored_file_read(dir, &restored) == OK) {
        witness->backup_ns = restored.time_ns;
        atomic_count_set(&witness->is_restoring, true);
    } else if (witness->is_copy) {
        LOG_ERR("the store is a copy, and may be older than what this server has acknowledged",
                "dir=%s", dir);
    }
    return witness->is_copy;
}

bool witness_has_lost_power(const Witness *witness) {
    return witness->lost_boot != 0;
}

bool journal_is_restoring(const Journal *journal) {
    return atomic_count_get(&journal->store->witness->is_restoring);
}

void journal_end_restoring(Journal *journal) {
    atomic_count_set(&journal->store->witness->is_restoring, false);
}

int64_t journal_backup_ns(const Journal *journal) {
    return journal->store->witness->backup_ns;
}

/* --- the log --- */

void witness_log_soon(Journal *journal, const PeerBlock *peer) {
    PeerBlocks *heard = &journal->snapshots.heard;
    size_t i = 0;
    while (i < heard->len && heard->at[i].server != peer->server)
        i++;
    if (i < heard->len)
        heard->at[i] = *peer;
    else if (journal->store->syncs_always)
        vec_push(heard, *peer);
}

bool witness_has_unsaved_misses(const Witness *witness) {
    return atomic_count_observe(&witness->has_unsaved_misses);
}

void witness_log_misses(Journal *journal) {
    Witness *witness = journal->store->witness;

    if (!witness_has_unsaved_misses(witness))
        return;
    lock_take(&witness->lock);
    for (size_t i = 0; i < witness->peers.len; i++)
        if (witness->peers.at[i].last.heard_in & PEER_MISSED)
            witness_log_soon(journal, &witness->peers.at[i].last);
    lock_give(&witness->lock);
}

Record witness_note(const Journal *journal) {
    const PeerBlocks *heard = &journal->snapshots.heard;
    return (Record){.type = RECORD_REPLICA,
                    .flags = REPLICA_PEERS_HEARD,
                    .group = WITNESS_GROUP,
                    .payload = slice_from(heard->at, heard->len * sizeof *heard->at)};
}

/* --- the file --- */

/* False: the file on disk is up to date. */
static bool prepare_file(Witness *witness) {
    WitnessFile *file = &witness->file;
    const WitnessFile before = *file;

    lock_take(&witness->lock);
    bool is_unsaved = witness->is_unsaved || witness->status != OK;
    witness->is_unsaved = false;
    vec_clear(&file->peers);
    /* Without syncs, each server would accuse the others after a power cut of all. */
    for (size_t i = 0; witness->store->syncs_always && i < witness->peers.len; i++)
        vec_push(&file->peers, witness->peers.at[i].last);
    file->has_dropped_block = witness_has_dropped_block(witness);
    file->peers_to_warn = 0;
    for (size_t i = 0; i < witness->peers.len; i++)
        if (witness->peers.at[i].warning_ms)
            file->peers_to_warn |= server_bit(witness->peers.at[i].last.server);
    lock_give(&witness->lock);
    /* A store that has recovered from a loss no longer answers for its earlier runs. */
    vec_clear(&file->runs);
    for (size_t i = 0; !witness->has_told_recovery && i < witness->runs.len; i++)
        vec_push(&file->runs, witness->runs.at[i]);
    file->is_copy = witness->is_damage_unsaved && witness->is_loss_known;
    file->unsynced_boot = witness->is_damage_unsaved && witness->lost_boot ? witness->lost_boot
                                                                           : witness->unsynced_boot;
    witness->has_file = true;
    if (witness->wait_phase == WAIT_MISSES_UNSAVED)
        witness->wait_phase = WAIT_MISSES_SAVING;
    return is_unsaved || file->is_copy != before.is_copy || file->runs.len != before.runs.len ||
           file->unsynced_boot != before.unsynced_boot ||
           file->has_dropped_block != before.has_dropped_block ||
           file->peers_to_warn != before.peers_to_warn;
}

static void write_file(OffloadJob *job) {
    Witness *witness = CONTAINER_OF(job, Witness, job);
    witness->status = witness_file_write(witness->store->dir, &witness->file);
}

static void on_written(Worker *here, OffloadJob *job) {
    (void)here;
    Witness *witness = CONTAINER_OF(job, Witness, job);
    witness->is_saving = false;
    if (witness->status == OK)
        atomic_count_publish(&witness->has_unsaved_misses, false);
}

void witness_save(Witness *witness, Journal *journal) {
    if (witness->is_damage_unsaved && !witness->checkpoint)
        witness->checkpoint = journal_want_checkpoint(journal);
    if (witness->is_saving || !prepare_file(witness))
        return;
    if (!witness->store->offload) { /* in tests */
        write_file(&witness->job);
        on_written(journal->home, &witness->job);
        return;
    }
    witness->is_saving = true;
    witness->job = (OffloadJob){.run = write_file, .done = on_written, .home = journal->home};
    offload_submit(witness->store->offload, &witness->job);
}

/* A run that the file lacks ended before the first one that it has, unless it was rolled back. */
uint64_t witness_end_of_run(const Witness *witness, uint64_t run) {
    const OwnRuns *runs = &witness->runs;
    for (size_t i = 1; i < runs->len; i++)
        if (runs->at[i - 1].id == run)
            return runs->at[i].start_block;
    return run & RUN_UNSAVED || runs->len == 0 ? witness->start_block : runs->at[0].start_block;
}

/* An earlier release did not record whom it has missed. So any block that was written after the
 * last run that heard a peer counts as a vote without it. */
static void assume_misses(Witness *witness) {
    const OwnRuns *runs = &witness->runs;

    for (size_t i = 0; runs->len > 1 && i < witness->peers.len; i++) {
        PeerBlock *last = &witness->peers.at[i].last;
        if (!last->heard_in || last->heard_in == runs->at[runs->len - 2].id ||
            (!(last->heard_in & PEER_MISSED) &&
             witness_end_of_run(witness, last->heard_in) == witness->start_block))
            continue;
        last->heard_in = PEER_MISSED; /* in an unknown run */
        last->version++;
    }
}

static void take_misses(Witness *witness) {
    if (witness->lacks_misses)
        assume_misses(witness);
    for (size_t i = 0; i < witness->peers.len; i++) {
        KnownPeer *peer = &witness->peers.at[i];
        peer->earlier_miss = peer->last.heard_in & PEER_MISSED ? peer->last.heard_in : 0;
    }
}

void witness_begin_run(Witness *witness) {
    JournalStore *store = witness->store;

    witness->run = rand_u64(&store->all[0]->rand) & ~(uint64_t)RUN_UNSAVED;
    witness->unsynced_boot = store->syncs_always ? 0 : disk_boot_id();
    vec_push(&witness->runs, ((OwnRun){witness->run, witness->start_block}));
    take_misses(witness);
    if (witness_catalog(witness) && prepare_file(witness))
        write_file(&witness->job);
    if (witness->status != OK) {
        witness->run |= RUN_UNSAVED;
        witness->runs.at[witness->runs.len - 1].id = witness->run;
    }
}

void witness_end_run(Witness *witness) {
    const Log *log = witness->store->log;

    if (!witness->has_file)
        return;
    if (witness->unsynced_boot && !log_is_failed(log) && log_sync_from(log, log_floor(log)) == OK)
        witness->unsynced_boot = 0;
    if (prepare_file(witness))
        write_file(&witness->job);
}
