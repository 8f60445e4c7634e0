/* Recovery brings each group (a stream with its consumers, or the catalog) back to the state that
 * its durable entries give. All groups share one log, and each numbers its own entries with an
 * index. One attempt, journal_store_recover, has three passes:
 *
 * 1. load_checkpoint gives each group its saved state, and the index of the last entry in it. The
 *    checkpoint's floor is the position in the log before which those states hold every entry.
 * 2. on_record sees the log from that floor on, in order. It applies each entry above a group's
 *    saved index with the functions that serve clients. Entries of a replica are only listed, since
 *    Raft says later which of them are committed (raft/replica_start.c).
 * 3. settle_losses and replicas_check decide for each group what the damage means.
 *
 * No group can take an entry back. So an attempt that finds itself wrong returns ERR_AGAIN, and the
 * caller frees everything and begins again. JournalRecovery carries over what was learnt.
 *
 * A lost entry changes how later ones are decided, such as a publish that expects a sequence. A
 * group without another voter therefore logs notes with the outcomes of its entries (outcomes.h).
 * After it meets damage, a first attempt only collects those notes, and the next one applies the
 * entries.
 *
 * A damaged record is never applied. If its header is readable, it may still tell whose entry is
 * lost. To believe such a header is a guess, since it has no checksum of its own.
 *
 *   Damage                                      Outcome
 *   The checkpoint is corrupt, or a file with   It is set aside. The next attempt uses the older
 *     a stream's index that it needs is lost.     checkpoint, or the log if that is complete.
 *   No checkpoint is whole, and the log lacks   A single server keeps all segments and takes its
 *     its beginning.                              streams offline. A cluster's member sets its
 *                                                 store aside, and joins with an empty one.
 *   The checkpoint covers the damaged record.   The state needs nothing of it. A message in it is
 *                                                 found to be corrupt when it is read.
 *   Its header names the next entry of a group  The guess is believed, and the group is told that
 *     without another voter.                      this entry is lost (GroupOps.lost).
 *   An intact record contradicts that guess     The next attempt does not believe that header.
 *     (refute_guess, settle_contests).
 *   The damaged bytes name no such entry.       The next gap in each group's indexes counts as
 *                                                 lost, as far as those bytes could have held so
 *                                                 many records.
 *   Anything from the floor on is damaged, and  It may have been a vote. The replica neither votes
 *     a replica has other voters.                 nor leads until the others repair it.
 *   An intact record has an unknown type.       A newer release wrote it, and the start fails.
 *
 * A stream that is told of a lost entry keeps that entry's sequences as damaged messages. If the
 * notes do not tell its sequences or the later outcomes, the stream goes offline (offline.h). */
#include <string.h>

#include "base/log.h"
#include "io/clock.h"
#include "io/disk.h"
#include "journal/journal_private.h"
#include "journal/maintenance/share.h"
#include "journal/offline.h"
#include "journal/raft/replica_private.h"
#include "journal/retire.h"
#include "store/format/block.h"
#include "store/format/witness_file.h"
#include "store/log/log_lookup.h"

enum { REPLAY_BUFFER_BYTES = 256 * 1024, CATALOG_GROUP = 0 };
/* Replay asks whether memory is short each time that it has applied so much. */
enum { MEMORY_STEP_BYTES = 256 * 1024 };

/* Replay has taken a damaged record for this entry, as its header says so. */
typedef struct Guess {
    LogPosition at;
    uint32_t group;
    uint64_t index;
    bool is_contested; /* another group lacks an entry of that index */
} Guess;

typedef struct Replay {
    JournalStore *store;
    JournalRecovery *recovery;
    Status status;
    LogPosition from;          /* where replay begins */
    LogPosition replicas_from; /* the same for entries of replicated groups */
    LogPosition floor;         /* of the checkpoint: its states hold all entries before it */
    bool is_whole;     /* the checkpoint is; if not, and the log is complete, replay ignores it */
    bool is_newer;     /* the log has a record of an unknown type */
    bool has_replicas; /* the checkpoint lists replicas: their peers may lack entries that it holds
                        */
    bool is_in_gap; /* bytes were lost since the last record; the gap may reach beyond the floor */
    bool has_replica_records; /* the log has an entry or a note of a replica */
    bool has_damage;          /* something could not be read */
    bool needs_outcomes;      /* a replica does, after the start */
    bool is_log_needed;       /* a group wants records that its checkpoint covers */
    /* Damage that cannot be attributed to a group: how often, and how many entries it cost at most.
     */
    uint64_t damages, lost_max;
    LogPosition first_damage; /* from the floor on */
    RecordType damaged_type;  /* of the last such record; 0 = not known */
    uint64_t rebuilt_end;     /* the highest of all groups: checkpoints go on from there */
    VEC(Guess) guesses;
    bool is_misled; /* one of them was wrong, and so are the states */
    /* Replay copies records here, so that a group that keeps one does not pin a whole segment. */
    Shared *buffer;
    size_t buffer_used;
    uint64_t applied_bytes; /* since the last MEMORY_STEP_BYTES */
    uint64_t state_bytes;   /* of the checkpoint */
    JournalGroup
        *last_group; /* of the last record; NULL after a catalog entry, which may delete it */
} Replay;

static void on_state(void *cookie, uint32_t id, uint64_t index, Slice state) {
    Replay *replay = cookie;
    if (replay->status != OK || (!replay->is_whole && log_is_complete(replay->store->log)))
        return;
    if (id == CHECKPOINT_TRACES) {
        replay->status = log_traces_load(replay->store->log, state);
        return;
    }
    if (id == CHECKPOINT_REPLICAS) {
        replay->has_replicas = true;
        replay->status = replicas_load(replay->store, replay->recovery, state);
        return;
    }
    if (replay->store->progress)
        (void)atomic_count_add(&replay->store->progress->done, 1);
    replay->state_bytes += state.len;
    JournalGroup *group = replay->recovery->find(replay->recovery->cookie, id);
    if (group == NULL || group->is_memory)
        return;
    Status status = group->ops->load(group, state);
    if (status != OK) {
        LOG_ERR(
            "state in checkpoint is invalid, or of a newer release",
            "group=%u why=%s "
            "next=\"start the release that last used this store, or run holdwater check-store\"",
            id, status_text(status));
        replay->status = status;
        return;
    }
    group->index_loaded = group->index_last = group->index_applied = index;
    replay->is_log_needed |= group->needs_log;
    if (group->rebuilt_end > replay->rebuilt_end)
        replay->rebuilt_end = group->rebuilt_end;
    checkpointer_keep_index_files(replay->store->checkpointer, group, state);
}

static const Record *copy_record(Replay *replay, const Record *record, Record *out_copy) {
    size_t bytes = record->subject.len + record->headers.len + record->payload.len;
    if (replay->buffer == NULL || shared_len(replay->buffer) - replay->buffer_used < bytes) {
        shared_unref(replay->buffer);
        replay->buffer = shared_new(bytes > REPLAY_BUFFER_BYTES ? bytes : REPLAY_BUFFER_BYTES);
        replay->buffer_used = 0;
    }
    char *to = shared_bytes(replay->buffer) + replay->buffer_used;
    replay->buffer_used += bytes;
    *out_copy = *record;
    /* They lie one after the other. */
    if (bytes)
        memcpy(to, record->subject.ptr, bytes);
    out_copy->subject.ptr = to;
    out_copy->headers.ptr = to + record->subject.len;
    out_copy->payload.ptr = to + record->subject.len + record->headers.len;
    return out_copy;
}

/* The outcome of an entry is noted after it. So from the first entry that may need one, replay
 * only collects the notes, and then begins again. */
static bool must_read_ahead(const Replay *replay) {
    LogReport *report = replay->store->report;
    report->is_first_pass |= replay->store->is_past_damage && !replay->recovery->has_outcomes;
    return report->is_first_pass;
}

static bool has_sequences(const JournalGroup *group, const Record *record) {
    return group->ops->appended || record->type == RECORD_TRANSACTION;
}

static void note_damage(Replay *replay, bool is_after_floor) {
    JournalStore *store = replay->store;
    replay->has_damage |= is_after_floor;
    store->is_past_damage =
        (replay->has_damage || store->is_index_file_lost) && !store->lacks_checkpoint;
}

static void report_lost(Replay *replay, JournalGroup *group, const Record *record, LogPosition at) {
    ASSERT(record->index > group->index_last); /* no entry is taken back */
    if (has_sequences(group, record) && must_read_ahead(replay))
        return;
    group->index_last = group->index_applied = group->index_read = record->index;
    group->damages_seen = replay->damages;
    group->has_guessed = true;
    if (group->ops->lost)
        group->ops->lost(group, record, at);
}

/* The checkpoint holds this entry, and it follows the group's last record that was read. */
static bool is_saved(const JournalGroup *group, const Record *record) {
    return record->index <= group->index_loaded && record->index == group->index_read + 1;
}

static bool is_false_header(const JournalRecovery *recovery, LogPosition at) {
    for (size_t i = 0; i < recovery->false_headers.len; i++)
        if (recovery->false_headers.at[i] == at)
            return true;
    return false;
}

/* No group can take an entry back, so the start has to begin again. */
static void reject_guess(Replay *replay, const Guess *guess) {
    LOG_WARNING("damaged record names the wrong entry: the log is read again",
                "segment=%llu offset=%llu", (unsigned long long)log_position_segment(guess->at),
                (unsigned long long)log_position_offset(guess->at));
    vec_push(&replay->recovery->false_headers, guess->at);
    replay->is_misled = true;
}

/* The record is intact, so no damaged one is the same entry. */
static void refute_guess(Replay *replay, const Record *record) {
    for (size_t i = 0; i < replay->guesses.len; i++) {
        const Guess *guess = &replay->guesses.at[i];
        if (guess->group == record->group && guess->index == record->index)
            reject_guess(replay, guess);
    }
}

/* The group lacks entries before record. One of them may be a guess whose group id has rotted,
 * unless they are more than damage can explain. */
static void contest_guesses(Replay *replay, const JournalGroup *group, const Record *record) {
    uint64_t count = record->index - group->index_last - 1;
    if (count == 0 || count > replay->lost_max + replay->guesses.len)
        return;
    for (size_t i = 0; i < replay->guesses.len; i++) {
        Guess *guess = &replay->guesses.at[i];
        guess->is_contested |= guess->index > group->index_last && guess->index < record->index;
    }
}

/* After the last record. Only a later entry of the group that it names supports a contested guess.
 */
static void settle_contests(Replay *replay) {
    const JournalRecovery *recovery = replay->recovery;
    for (size_t i = 0; i < replay->guesses.len; i++) {
        const Guess *guess = &replay->guesses.at[i];
        if (!guess->is_contested)
            continue;
        const JournalGroup *named = recovery->find(recovery->cookie, guess->group);
        if (!named || named->index_last == guess->index)
            reject_guess(replay, guess);
    }
}

static void count_unknown_damage(Replay *replay, const Record *record, uint64_t bytes) {
    replay->damages++;
    replay->lost_max += record ? 1 : bytes / RECORD_HEADER_BYTES;
    replay->damaged_type = record ? record->type : 0;
}

/* record: the header of the damaged bytes, or NULL. It may name a group's next entry. */
static void on_damage(Replay *replay, const Record *record, LogPosition at, uint64_t bytes) {
    const JournalRecovery *recovery = replay->recovery;
    Record untyped;
    if (!replay->has_damage)
        replay->first_damage = at > replay->floor ? at : replay->floor;
    replay->store->damaged_bytes += bytes;
    note_damage(replay, at >= replay->floor);
    replay->is_in_gap |= record == NULL;
    if (record && !record_type_is_known((uint8_t)record->type)) {
        untyped = *record;
        untyped.type = 0; /* most likely a message */
        record = &untyped;
    }
    if (recovery->damaged)
        recovery->damaged(recovery->cookie, at, bytes);
    if (replay->store->report->is_first_pass)
        return;
    JournalGroup *group = record ? recovery->find(recovery->cookie, record->group) : NULL;
    if (group && (group->replica || group->awaited_replica) &&
        record->index > group->index_loaded) {
        if (record->term == 0) /* the entry of a replica has a term: the group id may have rotted */
            count_unknown_damage(replay, record, bytes);
        if (group->replica && at >= replay->floor)
            replica_list_damaged(group->replica, record, at);
        return; /* replicas_check marks the replica as damaged */
    }
    /* The checkpoint holds every entry before its floor, and before a record that the group's state
     * names, whatever a damaged header says. */
    bool may_be_lost = group && at >= replay->floor && at > group->last_place;
    if (may_be_lost && !group->is_memory && record->index > group->index_loaded &&
        record->index == group->index_last + 1 && !is_false_header(recovery, at)) {
        vec_push(&replay->guesses, ((Guess){.at = at, .group = group->id, .index = record->index}));
        report_lost(replay, group, record, at);
    } else if (may_be_lost && group->id == CATALOG_GROUP && record->type == RECORD_TRANSACTION &&
               record->index <= group->index_loaded && group->ops->lost) {
        if (!must_read_ahead(replay))
            group->ops->lost(group, record, at); /* its streams may not have it */
    } else if (group && is_saved(group, record)) {
        group->index_read = record->index;
    } else {
        count_unknown_damage(replay, record, bytes);
    }
}

/* Reports the entries that are missing before record as lost, if there was damage since the group's
 * last record. Without damage, the log refused them when the disk was full. */
static void report_gap_lost(Replay *replay, JournalGroup *group, const Record *record) {
    ASSERT(record->index > group->index_last);
    uint64_t count = record->index - group->index_last - 1;
    /* The entries of a replica, or of a log without its beginning, do not begin at 1. */
    const bool has_start = group->index_last || (!record->term && replay->store->is_past_damage);
    if (!has_start || count == 0 || group->damages_seen == replay->damages)
        return;
    if (count > replay->lost_max)
        count = replay->lost_max;
    Record lost = {.type = count == 1 ? replay->damaged_type : 0,
                   .group = group->id,
                   .index = record->index - count,
                   .time_ns = record->time_ns};
    RecordRef ref;
    bool had_blob = record_ref_read(record, &ref) && !ref.place; /* before it */
    for (; lost.index < record->index; lost.index++)
        report_lost(replay, group,
                    had_blob && lost.index + 1 == record->index
                        ? &(Record){.type = RECORD_BLOB, .group = group->id, .index = lost.index}
                        : &lost,
                    0);
    replay->damaged_type = 0;
}

/* Another version wrote the record. Recovery can neither apply nor skip it, and fails. */
static void note_unknown(Replay *replay, const Record *record, LogPosition at) {
    if (!replay->is_newer)
        LOG_ERR("the log holds entries of another version", "type=%d place=%llx", (int)record->type,
                (unsigned long long)at);
    replay->is_newer = true;
}

static JournalGroup *group_of(Replay *replay, const Record *record) {
    if (!replay->last_group || replay->last_group->id != record->group)
        replay->last_group = replay->recovery->find(replay->recovery->cookie, record->group);
    return replay->last_group;
}

static void note_unknown_group(const Replay *replay, const Record *record) {
    JournalStore *store = replay->store;
    if ((!replay->has_damage && !store->lacks_checkpoint) || record->group >= OUTCOME_GROUP)
        return;
    map64_put(&store->unknown_groups, record->group, store);
    if (record->term || !record->index || record->type == RECORD_REPLICA)
        map64_put(&store->unknown_replicas, record->group, store);
}

static void on_soon(void *cookie, const Record *record, unsigned step) {
    JournalGroup *group = group_of(cookie, record);
    if (group && !group->is_memory && group->ops->soon && record->index > group->index_loaded)
        group->ops->soon(group, record, step);
}

/* The catalog may be saved with entries that the states of their streams lack. */
static bool wants_place(const JournalGroup *group, const Record *record) {
    return group->needs_log || record->type == RECORD_STREAM_PUT ||
           (record->type == RECORD_TRANSACTION && !group->replica);
}

/* A replica's notes commute with entries: a note that the checkpoint covers changes nothing. */
static void on_record_of_replica(Replay *replay, JournalGroup *group, const Record *record,
                                 LogPosition at) {
    /* The log may drop older records at any time; those that still count were appended again. */
    bool is_old = at < replay->replicas_from;
    bool is_own = record->type == RECORD_REPLICA || record->type == RECORD_SNAPSHOT;
    if (is_old && (is_own || !group->needs_log))
        return;
    if (replay->has_damage && record->term && group->replica)
        replica_list_lost(group->replica, record, replay->first_damage,
                          replay->store->damaged_bytes / RECORD_HEADER_BYTES);
    if (record->term && !is_own)
        group->damages_seen = replay->damages;
    if (!is_old && replica_replay(group->home->journal, group, record, at, at < replay->floor))
        return;
    bool is_note = record->term == 0 && record->index == 0;
    if (!is_note)
        group->index_read = record->index;
    /* A note has no index, so the checkpoint may also cover one behind its floor. */
    if (wants_place(group, record) && record->index <= group->index_loaded)
        group->ops->place(group, record, at);
    if (!is_note || (group->needs_log && at < replay->floor))
        return;
    Record copy;
    record = copy_record(replay, record, &copy);
    group->ops->apply(group, record, at, replay->buffer, NULL);
}

static void on_record(void *cookie, const Record *record, LogPosition at, uint64_t damaged_bytes) {
    Replay *replay = cookie;
    if (damaged_bytes) {
        replay->last_group = NULL;
        on_damage(replay, record, at, damaged_bytes);
        return;
    }
    note_damage(replay, replay->is_in_gap && at > replay->floor);
    replay->is_in_gap = false;
    replay->has_replica_records |= record->term || record->type == RECORD_REPLICA;
    if (record->group == OUTCOME_GROUP && must_read_ahead(replay))
        outcomes_read_note(&replay->store->outcomes, record);
    if (record->group == OUTCOME_GROUP || replay->store->report->is_first_pass)
        return;
    if (record->group == WITNESS_GROUP) {
        if (witness_load(replay->store->witness, record) != OK)
            note_unknown(replay, record, at);
        return;
    }
    JournalGroup *group = group_of(replay, record);
    if (record->group == CATALOG_GROUP)
        replay->last_group = NULL;
    if (group == NULL)
        note_unknown_group(replay, record);
    if (group == NULL || group->is_memory)
        return;
    if (!record_type_is_known((uint8_t)record->type) || !replica_record_is_good(record) ||
        (record->type == RECORD_BLOB && !record_blob_read(record, &(RecordBlob){0}))) {
        note_unknown(replay, record, at);
        return;
    }
    if (record->type == RECORD_REPLICA || group->replica || group->awaited_replica) {
        if (!replica_skips(group, record, at))
            on_record_of_replica(replay, group, record, at);
        return;
    }
    if (has_sequences(group, record) && must_read_ahead(replay))
        return;
    group->index_read = record->index;
    if (record->index <= group->index_loaded) {
        if (wants_place(group, record))
            group->ops->place(group, record, at);
        return;
    }
    if (record->index <= group->index_last) { /* applying it would do harm */
        refute_guess(replay, record);
        return;
    }
    group->has_lost_replica |= record->term != 0 && replay->has_damage;
    contest_guesses(replay, group, record);
    report_gap_lost(replay, group, record);
    group->damages_seen = replay->damages;
    group->index_last = group->index_applied = record->index;
    Record copy;
    record = copy_record(replay, record, &copy);
    replay->applied_bytes += record_bytes(record);
    group->ops->apply(group, record, at, replay->buffer, NULL);
    if (replay->applied_bytes >= MEMORY_STEP_BYTES) {
        replay->applied_bytes = 0;
        store_memory_relieve_start(replay->store->memory);
    }
}

void journal_note_index_file_lost(Journal *journal, JournalGroup *group) {
    group->is_index_file_lost = true;
    journal->store->is_index_file_lost = true;
}

static bool has_lost_positions(const Journal *journal, const JournalGroup *group) {
    return group->is_index_file_lost && !journal_lost_markers(journal, group);
}

LogLookup *journal_begin_rebuild(Journal *journal, JournalGroup *group) {
    JournalStore *store = journal->store;
    group->is_rebuilding = group->was_rebuilt = true;
    group->rebuilt_from = group->rebuilt_end = store->loaded_generation + 1;
    if (!store->lookup)
        store->lookup = log_lookup_new(store->log);
    return store->lookup;
}

/* Files of the next generations may belong to a checkpoint that the operator is to put back. */
bool journal_begin_index_file(Journal *journal, JournalGroup *group) {
    const JournalStore *store = journal->store;
    if (store->lacks_checkpoint || has_lost_positions(journal, group) || group->offline ||
        group->needs_log)
        return false;
    if (!group->rebuilt_from)
        group->rebuilt_from = group->rebuilt_end = store->loaded_generation + 1;
    return true;
}

bool journal_has_damage(const Journal *journal) {
    return journal->store->has_damage;
}

bool journal_has_lost_records(const Journal *journal) {
    return journal->store->report->damaged_records != 0;
}

/* Entries before the checkpoint's floor only spare a late follower a snapshot. That is worth
 * reading one more segment, unless the log may have recycled it. */
static LogPosition find_start_of_replicas(const Replay *replay) {
    const LogPosition saved = log_floor(replay->store->log);
    const uint64_t segment = log_position_segment(replay->floor);

    return segment > log_position_segment(saved) + 1 ? log_position_of(segment - 1, 0) : saved;
}

static bool has_recycled_from(const Log *log, LogPosition position) {
    for (uint64_t n = log_position_segment(position); n < log_position_segment(log_floor(log)); n++)
        if (log_size_of(log, n) == 0)
            return true;
    return false;
}

/* The log has recycled entries that the loaded checkpoint lacks, as when it comes from a backup.
 * Up to 0.3.0 the log followed the older checkpoint even if the newer one had a lower floor. */
static bool is_outdated(const JournalStore *store, LogPosition floor) {
    LogPosition older;

    if (!has_recycled_from(store->log, floor))
        return false;
    if (checkpoint_read(store->dir, store->loaded_generation - 1, NULL, NULL, NULL, &older) == OK &&
        !has_recycled_from(store->log, older))
        return false;
    LOG_ERR("checkpoint is older than the log",
            "dir=%s generation=%llu "
            "next=\"put back the newest checkpoint, or restore a whole backup\"",
            store->dir, (unsigned long long)store->loaded_generation);
    return true;
}

static Status load_checkpoint(Replay *replay) {
    JournalStore *store = replay->store;
    LogPosition floor = 0;
    unsigned damaged = 0;
    replay->is_whole = true;
    Status status = checkpoint_load(store->dir, log_cipher(store->log), on_state, replay,
                                    &store->loaded_generation, &floor, &damaged, &replay->is_whole);
    const uint64_t generation = store->loaded_generation;
    log_lookup_free(store->lookup);
    store->lookup = NULL;
    bool is_whole = replay->is_whole, is_complete = log_is_complete(store->log);
    bool is_absent = status == ERR_NOT_FOUND;
    if (status != OK && !is_absent)
        return status;
    bool has_more = is_complete || checkpoint_has_older(store->dir, generation);
    has_more |= !is_whole && replay->has_replicas; /* on the other servers */
    if (replay->status == ERR_CORRUPT && has_more) {
        checkpoint_set_aside(store->dir,
                             generation); /* the log or an older checkpoint has the same state */
        return ERR_AGAIN;
    }
    if (replay->status != OK)
        return replay->status;
    /* The older checkpoint may need the same file. A replica gets a snapshot instead of a replay.
     */
    const bool can_replay = is_complete && !replay->has_replicas;
    if (store->is_index_file_lost && is_whole &&
        (can_replay || checkpoint_has_older(store->dir, generation))) {
        checkpoint_set_aside(store->dir, generation);
        return ERR_AGAIN;
    }
    if (damaged)
        buf_printf(&store->report->text, "damaged checkpoints set aside: %u\n", damaged);
    bool is_lost = is_absent ? damaged || log_may_have_had_floor(store->log)
                             : !is_whole || is_outdated(store, floor);
    if (is_lost && !is_complete) {
        /* Recovery cannot tell which old records are live, so the log keeps them all. */
        LOG_ERR("no whole checkpoint: log segments are kept until the store is repaired", "dir=%s",
                store->dir);
        store->lacks_checkpoint = true;
        journal_note_catalog_loss(&store->journals[0], CATALOG_LACKS_CHECKPOINT);
        if (!is_absent && !is_whole) /* the next start needs what is left of it too */
            checkpoint_put_back(store->dir, generation);
    }
    if (!is_absent && is_whole) {
        replay->floor = floor;
        log_has_reached(store->log, floor);
        replay->replicas_from = replay->has_replicas ? find_start_of_replicas(replay) : 0;
        if (!replay->is_log_needed)
            replay->from = replay->has_replicas ? replay->replicas_from : floor;
    }
    checkpointer_resume(store->checkpointer,
                        replay->rebuilt_end ? replay->rebuilt_end - 1 : generation, floor,
                        damaged > 0);
    if (replay->is_log_needed ||
        replay->rebuilt_end) /* until neither of the two that are kept needs the log */
        checkpointer_request(store->checkpointer, 2);
    /* As after a restore to a time: one bad sector would lose the list of streams. */
    if (!is_absent && is_whole && !has_more)
        checkpointer_request(store->checkpointer, 1);
    return OK;
}

/* No replica can heal without checkpoints, the store's id, or the catalog's list of members. The
 * server joins its cluster with a new store instead. */
static Status set_store_aside(const JournalStore *store) {
    Buf aside = {0};
    buf_printf(&aside, "%s.damaged.%lld", store->dir, (long long)(clock_wall_ns() / NS_PER_S));
    Status status = disk_rename(store->dir, buf_text(&aside));
    if (status == OK)
        LOG_ERR(
            "store set aside: this server gets its replicas from the others",
            "dir=%s "
            "next=\"streams with one replica are only in that folder; restore them from a backup\"",
            aside.ptr);
    else
        LOG_ERR("store cannot be repaired: move its files away and start the server again",
                "dir=%s why=%s", store->dir, status_text(status));
    buf_done(&aside);
    return status == OK ? ERR_AGAIN : OK;
}

static bool has_witness_file(const JournalStore *store) {
    WitnessFile file;
    Status status = witness_file_read(store->dir, &file);
    if (status == OK)
        witness_file_done(&file);
    return status != ERR_NOT_FOUND;
}

/* A single server's store is kept in any state: nobody else can give it back. */
static bool is_beyond_healing(const Replay *replay, StoreRole role) {
    if (role == STORE_STRANGER || (role != STORE_MEMBER && replay->has_replica_records))
        return true;
    return checkpointer_is_disabled(replay->store->checkpointer) &&
           (role != STORE_ALONE || has_witness_file(replay->store));
}

/* store_id: as it was known before the log was read. */
static Status check_membership(Replay *replay, const uint8_t *store_id) {
    const JournalStore *store = replay->store;
    const JournalRecovery *recovery = replay->recovery;
    if (store->journals[0].wire == NULL || recovery->role == NULL)
        return OK;
    StoreRole role = recovery->role(recovery->cookie);
    /* SUPER was lost and is written anew: the catalog must look for itself among the members. */
    if (role == STORE_STRANGER && memcmp(store_id, log_store_id(store->log), STORE_ID_BYTES) != 0)
        return ERR_AGAIN;
    if (!is_beyond_healing(replay, role))
        return OK;
    replay->has_damage = true;
    return set_store_aside(store);
}

static void end_placing(Journal *journal) {
    LIST_FOR_EACH(link, &journal->groups) {
        JournalGroup *group = CONTAINER_OF(link, JournalGroup, link);
        if ((group->needs_log || group->is_rebuilding) && group->ops->placed)
            group->ops->placed(group);
        group->is_rebuilding = false;
        checkpointer_skip_generations(journal->store->checkpointer, group->rebuilt_end);
    }
}

/* Only the notes show that the last entries of a group are lost. */
static void report_end_lost(Replay *replay, JournalGroup *group) {
    const Record next = {.group = group->id,
                         .term = group->replica ? UINT32_MAX : 0,
                         .index = outcomes_last_index(&replay->store->outcomes, group->id) + 1};

    if (next.index <= group->index_last + 1 || !replay->has_damage || group->is_memory)
        return;
    if (group->replica)
        replica_list_lost(group->replica, &next, replay->first_damage,
                          journal_lost_records_max(group->home->journal));
    else if (!group->awaited_replica)
        report_gap_lost(replay, group, &next);
}

/* True: a replica has yet to apply entries that follow a loss. */
static bool settle_losses(Replay *replay, Journal *journal) {
    bool is_any = false;
    LIST_FOR_EACH(link, &journal->groups) {
        JournalGroup *group = CONTAINER_OF(link, JournalGroup, link);
        if (!journal_is_only_replica(group) || group->snapshot_index) {
            journal_end_offline(journal, group);
            continue;
        }
        const bool is_stream = group->ops->appended && !group->is_memory;
        if (is_stream && replay->has_damage && group->damages_seen != replay->damages)
            map64_put(&replay->store->open_ends, group->id, replay->store);
        report_end_lost(replay, group);
        if (has_lost_positions(journal, group) || (is_stream && replay->store->lacks_checkpoint))
            journal_take_offline(journal, group);
        if (group->replica && group->ops->appended &&
            (group->replica->first_lost || group->offline || group->has_guessed ||
             group->is_index_file_lost))
            group->damaged_upto = group->index_last;
        is_any |= group->damaged_upto != 0;
    }
    return is_any;
}

/* The next attempt gets the outcomes if it reads the same log from the same checkpoint. */
static void end_outcomes(const Replay *replay, Status status) {
    JournalStore *store = replay->store;
    JournalRecovery *recovery = replay->recovery;

    store->is_past_damage = false;
    if (status == OK && store->outcomes.len)
        recovery->group_max = store->outcomes.at[store->outcomes.len - 1].first.group;
    recovery->has_outcomes =
        store->report->is_first_pass || (recovery->has_outcomes && replay->is_misled);
    if (status == OK && replay->needs_outcomes)
        return;
    if (recovery->has_outcomes) {
        outcomes_sort(&store->outcomes);
        recovery->outcomes = store->outcomes;
    } else {
        vec_done(&store->outcomes);
    }
    store->outcomes = (OutcomeRuns){0};
}

bool journal_store_needs_repair(const JournalStore *store) {
    return log_keeps_all(store->log);
}

Status journal_store_recover(JournalStore *store, JournalRecovery *recovery) {
    ASSERT(!store->is_started);
    Replay replay = {.store = store, .recovery = recovery};
    uint8_t store_id[STORE_ID_BYTES];
    memcpy(store_id, log_store_id(store->log), sizeof store_id);
    journal_progress_enter(store->progress, STAGE_CHECKPOINT);
    store->outcomes = recovery->outcomes;
    recovery->outcomes = (OutcomeRuns){0};
    Status status = load_checkpoint(&replay);
    journal_progress_enter(store->progress, STAGE_LOG);
    if (status == OK) {
        Buf text = store->report->text;
        status = log_recover(store->log, replay.from, on_record, on_soon, &replay, store->report);
        buf_append(&text, buf_slice(&store->report->text));
        buf_done(&store->report->text);
        store->report->text = text;
    }
    replay.has_damage |= replay.is_in_gap;
    store->has_damage = replay.has_damage;
    store->recovered_floor = replay.floor ? replay.floor : log_position_of(1, 0);
    store->recovered_ns = clock_wall_ns();
    if (status == OK && replay.is_newer)
        status = ERR_VERSION;
    if (status == OK && !replay.is_misled)
        settle_contests(&replay);
    if (status == OK && replay.is_misled)
        status = ERR_AGAIN;
    if (status == OK)
        status = check_membership(&replay, store_id);
    if (status == OK)
        replay.has_damage |= witness_find_copy(store->witness);
    for (unsigned i = 0; status == OK && i < store->all[0]->count; i++) {
        replay.needs_outcomes |= settle_losses(&replay, &store->journals[i]);
        replicas_check(&store->journals[i], replay.has_damage);
        end_placing(&store->journals[i]);
    }
    /* States that rest on a wrong guess, or that lack the entries behind damage, never serve. */
    ASSERT(status != OK || !replay.is_misled);
    ASSERT(status != OK || !store->report->is_first_pass);
    end_outcomes(&replay, status);
    store_memory_end_checkpoint(store->memory, replay.state_bytes);
    if (status == OK)
        witness_start(store, replay.has_damage);
    shared_unref(replay.buffer);
    vec_done(&replay.guesses);
    journal_progress_enter(store->progress, STAGE_STARTING);
    return status;
}
