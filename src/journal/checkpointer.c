/* Checkpointer: makes a checkpoint when the log has grown enough for one to pay. Lives on all[0].
 *
 * It asks one worker after the other to save its groups, a few per turn. A worker has applied all
 * entries before the floor by then, since the log mails a batch home before it moves its head. */

#include "base/arith.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/vec.h"
#include "io/disk_share.h"
#include "journal/index_dir.h"
#include "journal/journal_private.h"
#include "journal/kept_state.h"
#include "journal/raft/replica_private.h"
#include "store/log/log_space.h"

/* A checkpoint for the sake of space follows at least so many times its own size in log. */
enum { LOG_PER_STATE_MIN = 4 };
/* One is due when the log has grown by this share of the room that publishes have left. */
enum { ROOM_SHARE = 4 };

typedef enum Phase { PHASE_IDLE, PHASE_SAVING, PHASE_WRITING, PHASE_DISABLED } Phase;

struct Checkpointer {
    JournalStore *store;
    Phase phase;
    uint64_t generation;
    LogPosition begun_last,
        begun;            /* the log's head when the newest checkpoint began, and the next */
    LogPosition floor;    /* of the one being made: no state lacks an entry before it */
    LogPosition retained; /* likewise: late followers need the log from here on; 0 = none */
    LogPosition own_floor;
    uint64_t log_bytes;             /* of log between two checkpoints */
    uint64_t records_last, records; /* in the log before those heads; 0 after a start */
    LogPosition considered;         /* the log's head at the last checkpointer_consider */
    uint64_t state_bytes;
    uint64_t failures;
    bool is_due;
    unsigned requested; /* checkpoints that shall follow at once */
    CheckpointWriter *writer;
    struct Saving *saving;
    struct WriteJob *write;          /* PHASE_WRITING */
    IndexFileNames index_files_last; /* that the newest checkpoint needs */
    IndexFileNames index_files;      /* that the one being made needs; Saving adds them */
    KeptStates kept;    /* of the one being made; Saving adds them, and its job copies them */
    CheckpointAsk *ask; /* NULL: nobody waits */
    unsigned asked;     /* checkpoints made for it, with the one that is being made */
};

/* A large state is not copied on a worker: the job that writes the checkpoint takes it. */
typedef struct State {
    uint32_t group;
    uint64_t index;
    LogPosition floor; /* of the first entry that the state lacks; 0 = none */
    Buf bytes;
} State;
typedef VEC(State) States;

/* Goes from all[0] to a worker and back, for each worker. */
typedef struct Saving {
    Mail mail; /* first */
    Checkpointer *checkpointer;
    unsigned worker;
    uint64_t entries_durable; /* of the worker's journal: the states must have these */
    Link marker;              /* in that worker's list of groups: those before it are saved */
    Task task;
    States states;
    size_t bytes; /* of all states */
    Buf replicas; /* their notes (replica_save) */
    LogPosition retained;
    LogPosition unapplied; /* of the first entry that a saved group had in its backlog; 0 = none */
    GroupFreeze freeze;
    uint32_t frozen; /* the group that is saved meanwhile */
    bool is_freezing, has_failed;
    bool is_full; /* it failed for want of space */
    bool awaits_catalog_mail;
} Saving;

typedef struct WriteJob {
    OffloadJob job; /* first */
    Checkpointer *checkpointer;
    CheckpointWriter *writer;
    States states; /* not yet given to the writer */
    LogPosition from;
    LogPosition floor;       /* of this checkpoint */
    LogPosition older_floor; /* out: of the one before */
    Status saved;            /* not OK: a state is missing, and the job only syncs the log */
    Status status;
    IndexFileNames needed; /* by the two newest checkpoints */
    const char *index_dir;
    uint64_t index_bytes;
} WriteJob;

static void write_free(WriteJob *write);
static void begin(Checkpointer *checkpointer);
static void end_checkpoint(Checkpointer *checkpointer, Phase phase);

Checkpointer *checkpointer_new(JournalStore *store, uint64_t log_bytes) {
    Checkpointer *checkpointer = mem_zalloc(sizeof *checkpointer);
    checkpointer->store = store;
    checkpointer->log_bytes = log_bytes ? log_bytes : JOURNAL_CHECKPOINT_LOG_BYTES;
    return checkpointer;
}

static void states_done(States *states) {
    for (size_t i = 0; i < states->len; i++)
        buf_done(&states->at[i].bytes);
    vec_done(states);
}

void checkpointer_free(Checkpointer *checkpointer) {
    if (checkpointer == NULL)
        return;
    checkpoint_abandon(checkpointer->writer);
    if (checkpointer->saving) {
        states_done(&checkpointer->saving->states);
        buf_done(&checkpointer->saving->replicas);
        buf_done(&checkpointer->saving->freeze.state);
        mem_free(checkpointer->saving);
    }
    if (checkpointer->write) /* the job ran, but its worker had stopped */
        write_free(checkpointer->write);
    vec_done(&checkpointer->index_files_last);
    vec_done(&checkpointer->index_files);
    kept_states_done(&checkpointer->kept);
    mem_free(checkpointer);
}

void checkpointer_keep_index_files(Checkpointer *checkpointer, const JournalGroup *group,
                                   Slice state) {
    index_dir_note_needs(&checkpointer->index_files_last, group, state);
    checkpointer->store->loaded_bytes += state.len;
}

void checkpointer_resume(Checkpointer *checkpointer, uint64_t generation, LogPosition floor,
                         bool is_due) {
    checkpointer->generation = generation;
    checkpointer->begun_last = floor;
    checkpointer->is_due = is_due;
}

/* Two checkpoints follow, so that no later start has to write these files again. */
void checkpointer_skip_generations(Checkpointer *checkpointer, uint64_t end) {
    if (end <= checkpointer->generation + 1)
        return;
    checkpointer->generation = end - 1;
    checkpointer_request(checkpointer, 2);
}

void checkpointer_disable(Checkpointer *checkpointer) {
    checkpointer->phase = PHASE_DISABLED;
}

void checkpointer_enable(Checkpointer *checkpointer) {
    ASSERT(checkpointer->phase == PHASE_DISABLED);
    checkpointer->phase = PHASE_IDLE;
}

void checkpointer_request(Checkpointer *checkpointer, unsigned count) {
    if (count > checkpointer->requested)
        checkpointer->requested = count;
    checkpointer->is_due = true;
}

uint64_t checkpointer_step(const Checkpointer *checkpointer) {
    return checkpointer->log_bytes / 8;
}

bool checkpointer_is_idle(const Checkpointer *checkpointer) {
    return checkpointer->phase == PHASE_IDLE && !checkpointer->is_due;
}

bool checkpointer_is_disabled(const Checkpointer *checkpointer) {
    return checkpointer->phase == PHASE_DISABLED;
}

uint64_t checkpointer_failures(const Checkpointer *checkpointer) {
    return checkpointer->failures;
}

LogPosition checkpointer_own_floor(const Checkpointer *checkpointer) {
    LogPosition floor = log_floor(checkpointer->store->log);
    return checkpointer->own_floor > floor ? checkpointer->own_floor : floor;
}

uint64_t checkpointer_state_bytes(const Checkpointer *checkpointer) {
    return checkpointer->state_bytes;
}

uint64_t checkpointer_generation(const Checkpointer *checkpointer) {
    return checkpointer->generation;
}

static bool is_held_back(const Checkpointer *checkpointer) {
    return atomic_count_observe(&checkpointer->store->retired_groups) > 0;
}

/* A start would have to replay much. */
static bool has_grown(const Checkpointer *checkpointer) {
    const Log *log = checkpointer->store->log;
    return log_bytes_after(log, checkpointer->begun_last) >= checkpointer->log_bytes ||
           log_records(log) - checkpointer->records_last >=
               checkpointer->log_bytes / JOURNAL_CHECKPOINT_RECORD_SHARE;
}

/* A dead record keeps its space for three checkpoints. So they come sooner in a log that is
 * too large. */
static bool needs_space(const Checkpointer *checkpointer) {
    const Log *log = checkpointer->store->log;
    if (!log_needs_space(log))
        return false;
    uint64_t grown = log_bytes_after(log, checkpointer->begun_last);
    return grown >= log_reclaim_step(log) && grown / LOG_PER_STATE_MIN >= checkpointer->state_bytes;
}

/* Index files grow with the log since the last checkpoint, and must still fit. */
static bool outgrows_room(const Checkpointer *checkpointer) {
    const JournalStore *store = checkpointer->store;
    const SpaceBudget budget = store_space_budget(store->space);
    const uint64_t grown = log_bytes_after(store->log, checkpointer->begun_last);
    return grown >= budget.step && grown >= checkpointer->state_bytes &&
           grown >= minus_or_zero(log_room(store->log), budget.publish) / ROOM_SHARE;
}

/* A snapshot has thousands of messages in one record, and can outrun any checkpoint. So it stops
 * for one after as many messages as there may be records between two. */
static bool have_snapshots_stored_much(const JournalStore *store, const AtomicCount *since) {
    const uint64_t before = atomic_count_observe(since);
    return atomic_count_get(&store->snapshot_messages) - before >
           store->checkpoint_bytes / JOURNAL_CHECKPOINT_RECORD_SHARE;
}

void journal_count_snapshot_messages(Journal *journal, uint64_t messages) {
    JournalStore *store = journal->store;
    (void)atomic_count_add(&store->snapshot_messages, messages);
    journal_count_stored(journal, messages);
    journal->wants_nudge |= have_snapshots_stored_much(store, &store->snapshot_messages_begun);
}

/* A snapshot transfer waits only for a checkpoint that is certain to come. */
bool checkpointer_lags_behind_snapshots(const JournalStore *store) {
    return have_snapshots_stored_much(store, &store->snapshot_messages_saved) &&
           !is_held_back(store->checkpointer) && !journal_store_needs_repair(store);
}

void checkpointer_consider(Checkpointer *checkpointer) {
    if (checkpointer->phase != PHASE_IDLE || is_held_back(checkpointer))
        return;
    Log *log = checkpointer->store->log;
    LogPosition head = log_head(log);
    checkpointer->is_due |= atomic_count_get(&checkpointer->store->checkpoint_wanted) >
                            atomic_count_get(&checkpointer->store->checkpoint_begun);
    checkpointer->is_due |= have_snapshots_stored_much(
        checkpointer->store, &checkpointer->store->snapshot_messages_begun);
    /* A position in another segment is always more than a step away. */
    if (head - checkpointer->considered < checkpointer_step(checkpointer) && !checkpointer->is_due)
        return;
    checkpointer->considered = head;
    checkpointer->is_due = checkpointer->is_due || has_grown(checkpointer) ||
                           needs_space(checkpointer) || outgrows_room(checkpointer);
    if (checkpointer->is_due && !store_memory_postpones_checkpoint(checkpointer->store->memory))
        begin(checkpointer);
}

/* --- when somebody waits --- */

static void on_answered(Worker *here, Mail *mail) {
    (void)here;
    CheckpointAsk *ask = (CheckpointAsk *)mail;
    ask->done(ask);
}

static void answer(Checkpointer *checkpointer) {
    CheckpointAsk *ask = checkpointer->ask;
    checkpointer->ask = NULL;
    checkpointer->asked = 0;
    ask->mail.arrive = on_answered;
    worker_post(checkpointer->store->all[0], ask->home, &ask->mail);
}

static void begin_asked(Checkpointer *checkpointer) {
    bool is_new = log_head(checkpointer->store->log) != checkpointer->begun_last;
    if (checkpointer->phase == PHASE_DISABLED || !is_new || is_held_back(checkpointer) ||
        log_is_failed(checkpointer->store->log) ||
        store_memory_postpones_checkpoint(checkpointer->store->memory)) {
        answer(checkpointer);
        return;
    }
    checkpointer->asked++;
    begin(checkpointer);
}

void checkpointer_ask(Checkpointer *checkpointer, CheckpointAsk *ask) {
    ASSERT(checkpointer->ask == NULL);
    checkpointer->ask = ask;
    if (checkpointer->phase == PHASE_IDLE || checkpointer->phase == PHASE_DISABLED)
        begin_asked(checkpointer);
}

/* A request that came during this checkpoint needs one more. It gets two at most: the log reports a
 * write before it moves its head, so the first checkpoint may begin before the last write. */
static void end_checkpoint(Checkpointer *checkpointer, Phase phase) {
    checkpointer->phase = phase;
    if (checkpointer->ask == NULL)
        return;
    if (checkpointer->asked == 2)
        answer(checkpointer);
    else
        begin_asked(checkpointer);
}

/* --- saving --- */

static void ask_worker(Saving *saving);

static void begin(Checkpointer *checkpointer) {
    JournalStore *store = checkpointer->store;
    checkpointer->phase = PHASE_SAVING;
    (void)atomic_count_add(&store->checkpoint_begun, 1);
    checkpointer->requested -= checkpointer->requested > 0;
    checkpointer->is_due = checkpointer->requested > 0;
    atomic_count_publish(&store->snapshot_messages_begun,
                         atomic_count_get(&store->snapshot_messages));
    store_memory_begin_checkpoint(store->memory);
    checkpointer->records = log_records(store->log);
    checkpointer->floor = checkpointer->begun = log_head(store->log);
    if (store->keeps_floor || witness_has_unsaved_misses(store->witness))
        checkpointer->floor = store->recovered_floor;
    vec_clear(&checkpointer->index_files);
    kept_states_done(&checkpointer->kept);
    checkpointer->kept = (KeptStates){0};
    checkpointer->writer = checkpoint_begin(store->dir, checkpointer->generation + 1);
    checkpoint_encrypt(checkpointer->writer, log_cipher(store->log));
    Saving *saving = mem_zalloc(sizeof *saving);
    saving->checkpointer = checkpointer;
    checkpointer->saving = saving;
    ask_worker(saving);
}

static void on_saved(Worker *here, Mail *mail);
static void begin_writing(Checkpointer *checkpointer, States states, Status saved);

/* The next checkpoint would be due only after as much log again, and each restart before it would
 * add to what a start reads. */
static bool is_saved_early(const Checkpointer *checkpointer, const Replica *replica,
                           const State *state) {
    return state->index < replica->recovered && state->floor &&
           log_bytes_after(checkpointer->store->log, state->floor) >=
               checkpointer_step(checkpointer) &&
           !journal_store_needs_repair(checkpointer->store);
}

/* Saves the Raft state of a group, beside the group's own. */
static void save_replica(Saving *saving, const JournalGroup *group, State *state) {
    if (group->replica == NULL)
        return;
    LogPosition retained = replica_retained_floor(group->replica);
    group->replica->snapshots.is_retaining = retained != 0;
    if (retained && (!saving->retained || retained < saving->retained))
        saving->retained = retained;
    state->floor = replica_floor(group->replica, state->index);
    group->replica->snapshots.is_saved_early =
        is_saved_early(saving->checkpointer, group->replica, state);
    replica_save(group->replica, state->index, &saving->replicas);
}

/* Takes bytes. */
static void add_state(Saving *saving, const JournalGroup *group, uint64_t index, Buf *bytes) {
    State state = {.group = group->id, .index = index, .bytes = *bytes};
    *bytes = (Buf){0};
    index_dir_note_needs(&saving->checkpointer->index_files, group, buf_slice(&state.bytes));
    save_replica(saving, group, &state);
    vec_push(&saving->states, state);
    saving->bytes += state.bytes.len;
    saving->awaits_catalog_mail = group->id == 0;
}

/* The group's state is taken now. A start must read the entries that wait in its backlog. */
static void note_backlog(Saving *saving, const JournalGroup *group) {
    saving->unapplied = least_nonzero(saving->unapplied, journal_backlog_place(group));
}

static void save_now(Saving *saving, JournalGroup *group) {
    uint64_t index = group->index_applied;
    Buf bytes = {0};
    note_backlog(saving, group);
    group->ops->save(group, &bytes);
    store_memory_note_state(saving->checkpointer->store->memory, bytes.len);
    add_state(saving, group, index, &bytes);
}

/* The group has applied only a part of an entry, or not all entries before the floor. */
static bool must_wait(const Saving *saving, const JournalGroup *group) {
    return !group->is_resumable &&
           (journal_has_backlog_before(group, saving->checkpointer->begun) ||
            (group->replica && replica_is_in_steps(group->replica)));
}

/* The group before the marker is to be saved once more. */
static void step_back(Saving *saving, Link *group) {
    list_remove(&saving->marker);
    list_push_back(group, &saving->marker);
}

/* The frozen group is the one before the marker, unless it has left. */
static void on_frozen(GroupFreeze *freeze) {
    Saving *saving = CONTAINER_OF(freeze, Saving, freeze);
    Journal *journal = &saving->checkpointer->store->journals[saving->worker];
    Link *before = saving->marker.prev;
    JournalGroup *group =
        before == &journal->groups ? NULL : CONTAINER_OF(before, JournalGroup, link);
    bool is_there = freeze->status != ERR_CLOSED && group && group->id == saving->frozen;
    if (is_there && freeze->status == OK)
        add_state(saving, group, freeze->index, &freeze->state);
    else if (is_there && freeze->status == ERR_AGAIN &&
             (must_wait(saving, group) || kept_state_is_needed(group)))
        step_back(saving, before);
    else if (is_there && freeze->status == ERR_AGAIN)
        save_now(saving, group);
    else if (is_there)
        saving->has_failed = true;
    saving->is_full |= freeze->status == ERR_FULL;
    buf_done(&freeze->state);
    saving->is_freezing = false;
    worker_run_next_turn(journal->home, &saving->task);
}

static bool begin_freeze(Saving *saving, JournalGroup *group) {
    if (!group->ops->freeze)
        return false;
    saving->freeze =
        (GroupFreeze){.generation = saving->checkpointer->generation + 1, .done = on_frozen};
    saving->frozen = group->id;
    note_backlog(saving, group);
    saving->is_freezing = group->ops->freeze(group, &saving->freeze);
    store_memory_note_state(saving->checkpointer->store->memory, saving->freeze.state.len);
    return saving->is_freezing;
}

/* The catalog replaces a replica by mail, also on its own worker. No group is saved before that
 * mail has arrived, or a start would find the old replica under the new assignment. */
static void on_catalog_mail_arrived(Worker *here, Mail *mail) {
    Saving *saving = (Saving *)mail;
    saving->awaits_catalog_mail = false;
    worker_run_next_turn(here, &saving->task);
}

/* Groups that are added meanwhile join the end of the list and are saved too, as their entries are
 * in the log. */
static void save_some(Task *task) {
    Saving *saving = CONTAINER_OF(task, Saving, task);
    JournalStore *store = saving->checkpointer->store;
    Journal *journal = &store->journals[saving->worker];
    size_t start = saving->bytes;
    Link *next;
    if (journal->entries_delivered < saving->entries_durable) {
        worker_run_next_turn(journal->home, &saving->task);
        return;
    }
    for (int saved = 0; (next = saving->marker.next) != &journal->groups; saved++) {
        if (saving->awaits_catalog_mail) {
            saving->mail.arrive = on_catalog_mail_arrived;
            worker_post(journal->home, journal->home, &saving->mail);
            return;
        }
        if (saved == JOURNAL_SAVES_PER_TURN ||
            saving->bytes - start > JOURNAL_SAVE_BYTES_PER_TURN) {
            worker_run_next_turn(journal->home, &saving->task);
            return;
        }
        JournalGroup *group = CONTAINER_OF(next, JournalGroup, link);
        if (must_wait(saving, group) && !group->is_memory && !kept_state_is_needed(group)) {
            worker_run_next_turn(journal->home, &saving->task);
            return;
        }
        list_remove(&saving->marker);
        list_push_front(next, &saving->marker);
        if (group->is_memory)
            continue;
        if (kept_state_is_needed(group)) {
            kept_states_add(&saving->checkpointer->kept, group);
            continue;
        }
        if (begin_freeze(saving, group))
            return; /* goes on in on_frozen */
        save_now(saving, group);
    }
    list_remove(&saving->marker);
    journal->marker = NULL;
    saving->mail.arrive = on_saved;
    worker_post(journal->home, store->all[0], &saving->mail);
}

static void on_save_request(Worker *here, Mail *mail) {
    Saving *saving = (Saving *)mail;
    Journal *journal = &saving->checkpointer->store->journals[saving->worker];
    witness_check(journal);
    saving->entries_durable = journal->entries_durable;
    list_push_front(&journal->groups, &saving->marker);
    journal->marker = &saving->marker;
    task_init(&saving->task, save_some);
    worker_run_next_turn(here, &saving->task);
}

static void ask_worker(Saving *saving) {
    JournalStore *store = saving->checkpointer->store;
    saving->mail.arrive = on_save_request;
    worker_post(store->all[0], store->all[saving->worker], &saving->mail);
}

/* A restore must know where the checkpoint began, which a floor that is held back does not tell. */
static void add_traces(const Checkpointer *checkpointer, States *states) {
    State traces = {.group = CHECKPOINT_TRACES, .index = checkpointer->begun};

    if (log_traces_save(checkpointer->store->log, &traces.bytes) ||
        checkpointer->floor < checkpointer->begun || checkpointer->kept.groups.len)
        vec_push(states, traces);
    else
        buf_done(&traces.bytes);
}

static void on_saved(Worker *here, Mail *mail) {
    (void)here;
    Saving *saving = (Saving *)mail;
    Checkpointer *checkpointer = saving->checkpointer;
    if (++saving->worker < checkpointer->store->all[0]->count) {
        ask_worker(saving);
        return;
    }
    States states = saving->states;
    for (size_t i = 0; i < states.len; i++) {
        const State *state = &states.at[i];
        if (state->floor && state->floor < checkpointer->floor)
            checkpointer->floor = state->floor;
    }
    if (saving->unapplied && saving->unapplied < checkpointer->floor)
        checkpointer->floor = saving->unapplied;
    checkpointer->retained = saving->retained;
    checkpointer->state_bytes = saving->bytes;
    store_space_note_checkpoint(checkpointer->store->space, saving->bytes);
    add_traces(checkpointer, &states);
    vec_push(&states, ((State){.group = CHECKPOINT_REPLICAS, .bytes = saving->replicas}));
    Status saved = OK;
    if (saving->has_failed) {
        saved = saving->is_full ? ERR_FULL : ERR_IO;
        states_done(&states);
    } else if (is_held_back(checkpointer)) {
        saved = ERR_BUSY;
        states_done(&states);
    }
    mem_free(saving);
    checkpointer->saving = NULL;
    begin_writing(checkpointer, states, saved);
}

/* --- writing --- */

static void add_kept_states(WriteJob *write, Buf *replicas) {
    Checkpointer *checkpointer = write->checkpointer;
    KeptStates *kept = &checkpointer->kept;

    write->saved =
        kept_states_copy(kept, checkpointer->store, write->writer, replicas, &write->floor);
    for (size_t i = 0; i < kept->index_files.len; i++) {
        vec_push(&write->needed, kept->index_files.at[i]);
        vec_push(&checkpointer->index_files, kept->index_files.at[i]);
    }
}

static void write_checkpoint(OffloadJob *job) {
    WriteJob *write = (WriteJob *)job;
    for (size_t i = 0; i < write->states.len; i++) {
        State *state = &write->states.at[i];
        if (state->group == CHECKPOINT_REPLICAS) /* the last one */
            add_kept_states(write, &state->bytes);
        if (state->group != CHECKPOINT_REPLICAS || state->bytes.len)
            checkpoint_take(write->writer, state->group, state->index, &state->bytes);
        buf_done(&state->bytes);
    }
    /* What the states say must be in the log: with sync_interval it may still be on its way, and
     * what was moved would be lost with it. A checkpoint that fails needs the sync too, as it
     * counts towards giving up the places that records were moved from. */
    write->status = log_sync_from(write->checkpointer->store->log, write->from);
    if (write->saved != OK)
        write->status = write->saved;
    const JournalStore *store = write->checkpointer->store;
    bulk_job_begin((BulkJob){log_disk_share(store->log), BULK_WRITES, &store->is_hurried});
    if (write->status == OK)
        write->status = checkpoint_finish(write->writer, write->floor, &write->older_floor);
    else
        checkpoint_abandon(write->writer);
    store_memory_note_freed(store->memory, write->checkpointer->state_bytes);
    bulk_job_end();
    if (write->status == OK)
        write->index_bytes =
            index_dir_sweep(write->checkpointer->store->dir, write->index_dir, &write->needed);
    log_measure_now(store->log); /* the forecast is about to change by these files */
}

static void write_free(WriteJob *write) {
    states_done(&write->states);
    vec_done(&write->needed);
    mem_free(write);
}

static void raise_floor(Checkpointer *checkpointer, LogPosition floor) {
    LogPosition retained = checkpointer->retained;
    checkpointer->own_floor = floor;
    log_set_floor(checkpointer->store->log, retained && retained < floor ? retained : floor);
}

static void write_done(Worker *here, OffloadJob *job) {
    (void)here;
    WriteJob *write = (WriteJob *)job;
    Checkpointer *checkpointer = write->checkpointer;
    if (write->status == OK) {
        checkpointer->generation++;
        checkpointer->begun_last = checkpointer->begun;
        checkpointer->records_last = checkpointer->records;
        vec_clear(&checkpointer->index_files_last);
        for (size_t i = 0; i < checkpointer->index_files.len; i++)
            vec_push(&checkpointer->index_files_last, checkpointer->index_files.at[i]);
        atomic_count_set(&checkpointer->store->index_bytes, write->index_bytes);
        atomic_count_publish(&checkpointer->store->checkpoint_durable,
                             atomic_count_get(&checkpointer->store->checkpoint_begun));
        if (write->older_floor != 0)
            raise_floor(checkpointer,
                        write->older_floor < write->floor ? write->older_floor : write->floor);
    } else if (write->saved == ERR_BUSY) {
        checkpointer->is_due = true;
    } else if (write->saved != OK) {
        LOG_WARNING("checkpoint not made: a stream's index could not be written", "dir=%s",
                    checkpointer->store->dir);
    } else {
        LOG_WARNING("checkpoint not written",
                    "dir=%s why=%s "
                    "next=\"no data is lost; check the disk and its free space\"",
                    checkpointer->store->dir, status_text(write->status));
    }
    checkpointer->failures = write->status == OK ? 0 : checkpointer->failures + 1;
    store_space_end_checkpoint(checkpointer->store->space, write->status,
                               checkpointer->state_bytes);
    store_memory_end_checkpoint(checkpointer->store->memory, checkpointer->state_bytes);
    atomic_count_publish(&checkpointer->store->snapshot_messages_saved,
                         atomic_count_get(&checkpointer->store->snapshot_messages_begun));
    checkpointer->write = NULL;
    write_free(write);
    end_checkpoint(checkpointer, PHASE_IDLE);
}

/* Takes states. */
static void begin_writing(Checkpointer *checkpointer, States states, Status saved) {
    JournalStore *store = checkpointer->store;
    checkpointer->phase = PHASE_WRITING;
    log_save_end(store->log);
    WriteJob *write = mem_zalloc(sizeof *write);
    write->job.run = write_checkpoint;
    write->job.done = write_done;
    write->job.home = store->all[0];
    write->checkpointer = checkpointer;
    write->states = states;
    write->saved = saved;
    write->index_dir = store->index_dir;
    write->from = checkpointer->begun_last;
    /* A start takes a checkpoint below the log's floor for an outdated one. */
    const LogPosition lowest = log_floor(store->log);
    write->floor = checkpointer->floor > lowest ? checkpointer->floor : lowest;
    for (size_t i = 0; i < checkpointer->index_files_last.len; i++)
        vec_push(&write->needed, checkpointer->index_files_last.at[i]);
    for (size_t i = 0; i < checkpointer->index_files.len; i++)
        vec_push(&write->needed, checkpointer->index_files.at[i]);
    checkpointer->write = write;
    write->writer = checkpointer->writer;
    checkpointer->writer = NULL;
    if (store->offload) {
        offload_submit(store->offload, &write->job);
        return;
    }
    write_checkpoint(&write->job);
    write_done(store->all[0], &write->job);
}
