/* The follower's side of a transfer: it asks the leader for a snapshot, grants it a window of
 * chunks, and installs the snapshot with its engine closed. Only a checkpoint makes that durable.
 *
 * A damaged replica may have forgotten votes and acknowledgements. Its leader first commits a new
 * entry, the barrier, without it. Every quorum then has another member that refuses the candidates
 * whom it may have voted for, and the snapshot has every entry that it may have acknowledged. So it
 * goes on under its own id, as if it had voted for that leader. */
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "io/clock.h"
#include "journal/group_share.h"
#include "journal/maintenance/erase.h"
#include "journal/raft/replica_private.h"

enum {
    /* When nobody serves it for so long, other groups get their turn. */
    ASK_TICKS = 10,
    /* Without a chunk for so long, the follower asks how many were sent. The answer queues
     * behind them, so a slow link is not taken for one that loses chunks. */
    PING_TICKS = 10,
    /* A checkpoint that takes longer may have failed: it is asked for again. */
    CHECKPOINT_TICKS = 50,
    /* After a snapshot that was too large. The next one may be smaller, as message ids expire.
     * Each costs the leader a copy of its state, so the pause doubles. */
    NO_MEMORY_TICKS = 100,
    NO_MEMORY_DOUBLINGS_MAX = 3,
};

static const char MAY_HAVE_OTHER_MESSAGES[] = "it may have messages that the leader lacks";

typedef enum Phase {
    PHASE_WAITING, /* in JournalSnapshots.waiting */
    PHASE_ASKING,
    PHASE_RECEIVING,
    PHASE_INSTALLING, /* all has come; the engine is closed */
    PHASE_FAILED,     /* it starts again after a pause */
    PHASE_NO_MEMORY,  /* likewise, after a longer one */
    PHASE_SAVING,     /* installed; waits for a checkpoint */
} Phase;

typedef enum Ack { ACK_IF_NEW, ACK_PING, ACK_RESEND } Ack;

typedef struct SnapshotReceiver {
    Replica *replica;
    Link link;
    Task task;
    Timer timer, turn_timer;
    Phase phase;
    unsigned silent_ticks;
    uint64_t offer_index, offer_term;
    uint64_t source;  /* the replica that is asked; 0: any member */
    uint64_t request; /* 0: nobody was asked yet */
    uint64_t position;
    bool is_healing, is_begun, has_last;
    bool was_refused; /* by a member that it has asked */

    uint64_t snapshot, term, index, index_term; /* see MESSAGE_SNAPSHOT_CHUNK */
    MemberList members;
    Shared *chunks[SNAPSHOT_WINDOW_CHUNKS_MAX]; /* numbers [written, received) */
    uint64_t written, received, granted;
    uint64_t missed; /* 1 + the number of the chunk that was asked for again last */
    Buf state;
    uint64_t bytes, started_ns;
    uint64_t checkpoint;
} SnapshotReceiver;

static void on_task(Task *task);
static void on_tick(Timer *timer);
static void on_turn(Timer *timer);

static bool needs_snapshot(const Replica *replica) {
    return replica_is_damaged(replica) || replica->group->snapshot_index != 0;
}

bool replica_is_receiving_snapshot(const Replica *replica) {
    const SnapshotReceiver *receiver = replica->snapshots.receiver;
    return replica->group->snapshot_index || (receiver && receiver->phase != PHASE_WAITING);
}

bool replica_is_installing(const Replica *replica) {
    const SnapshotReceiver *receiver = replica->snapshots.receiver;
    return receiver && (receiver->phase == PHASE_INSTALLING || receiver->phase == PHASE_SAVING);
}

/* --- life --- */

void snapshot_receiver_want(Replica *replica) {
    if (replica->snapshots.receiver || replica_is_stopped(replica) || !replica->group->ops->take)
        return;
    SnapshotReceiver *receiver = replica->snapshots.receiver = mem_zalloc(sizeof *receiver);
    receiver->replica = replica;
    task_init(&receiver->task, on_task);
    timer_init(&receiver->timer, on_tick);
    timer_init(&receiver->turn_timer, on_turn);
    list_push_back(&replica->journal->snapshots.waiting, &receiver->link);
}

void snapshot_receiver_free(Replica *replica) {
    SnapshotReceiver *receiver = replica->snapshots.receiver;
    if (receiver == NULL)
        return;
    if (receiver->phase != PHASE_WAITING && receiver->phase != PHASE_SAVING)
        replica->journal->snapshots.running--;
    list_remove(&receiver->link);
    task_cancel(&receiver->task);
    timer_cancel(replica->journal->home, &receiver->timer);
    timer_cancel(replica->journal->home, &receiver->turn_timer);
    for (uint64_t n = receiver->written; n < receiver->received; n++)
        shared_unref(receiver->chunks[n % SNAPSHOT_WINDOW_CHUNKS_MAX]);
    vec_done(&receiver->members);
    buf_done(&receiver->state);
    mem_free(receiver);
    replica->snapshots.receiver = NULL;
}

static void send(const SnapshotReceiver *receiver, int type, ConsensusMessage message) {
    message.to = receiver->source;
    message.request = receiver->request;
    if (message.to)
        replica_send_aside(receiver->replica, type, message, NULL);
}

/* Frees receiver. A replica that is still partial or damaged queues up again. */
static void end(SnapshotReceiver *receiver) {
    Replica *replica = receiver->replica;
    send(receiver, MESSAGE_SNAPSHOT_ACK, (ConsensusMessage){.is_forced = true});
    snapshot_receiver_free(replica);
    if (needs_snapshot(replica))
        snapshot_receiver_want(replica);
    replica_schedule(replica);
}

void journal_snapshot_failed(JournalGroup *group) {
    SnapshotReceiver *receiver = group->replica ? group->replica->snapshots.receiver : NULL;
    if (receiver && receiver->phase == PHASE_RECEIVING)
        receiver->phase = PHASE_FAILED;
}

void snapshot_receiver_wake(Replica *replica) {
    SnapshotReceiver *receiver = replica->snapshots.receiver;
    if (receiver->phase == PHASE_RECEIVING || receiver->phase == PHASE_INSTALLING)
        worker_run_next_turn(replica->journal->home, &receiver->task);
}

static void on_turn(Timer *timer) {
    snapshot_receiver_wake(CONTAINER_OF(timer, SnapshotReceiver, turn_timer)->replica);
}

static void set_timer(SnapshotReceiver *receiver) {
    timer_set(receiver->replica->journal->home, &receiver->timer,
              clock_mono_ns() + REPLICA_TICK_MS * NS_PER_MS);
}

/* --- asking --- */

void snapshot_receiver_on_leader(Replica *replica, uint64_t leader) {
    SnapshotReceiver *receiver = replica->snapshots.receiver;
    if (receiver->phase == PHASE_WAITING && !receiver->source) { /* before the leaderless groups */
        list_remove(&receiver->link);
        list_push_front(&replica->journal->snapshots.waiting, &receiver->link);
    }
    if (receiver->phase <= PHASE_ASKING)
        receiver->source = leader;
}

void snapshot_receiver_on_offer(Replica *replica, const ConsensusMessage *offer) {
    if (offer->term < replica->term || replica->is_leading)
        return;
    snapshot_receiver_want(replica);
    SnapshotReceiver *receiver = replica->snapshots.receiver;
    if (receiver == NULL || receiver->phase != PHASE_WAITING)
        return;
    receiver->offer_index = offer->index;
    receiver->offer_term = offer->index_term;
    snapshot_receiver_on_leader(replica, offer->from);
}

static void ask(SnapshotReceiver *receiver) {
    Replica *replica = receiver->replica;
    JournalGroup *group = replica->group;
    if (replica->is_in_steps || group->in_flight > group->held)
        return; /* its position still moves */
    if (!receiver->request) {
        const ReplicaSnapshotOps *snapshot = group->ops->snapshot;
        Status data =
            snapshot && !replica->snapshots.is_worthless ? snapshot->check(group) : ERR_NOT_FOUND;
        if (data == ERR_BUSY)
            return;
        receiver->request = rand_u64(&group->home->rand) | 1;
        receiver->position = data == OK ? snapshot->position(group) : 0;
        receiver->is_healing = replica_is_damaged(replica);
    }
    bool is_offered = receiver->offer_index > group->snapshot_index;
    replica_send_aside(
        replica, MESSAGE_SNAPSHOT_ASK,
        (ConsensusMessage){.to = receiver->source,
                           .request = receiver->request,
                           .index = is_offered ? receiver->offer_index : group->snapshot_index,
                           .index_term = is_offered ? receiver->offer_term : group->snapshot_term,
                           .hint = receiver->position,
                           .is_forced = receiver->is_healing},
        NULL);
}

void snapshot_receivers_start(Task *task) {
    JournalSnapshots *snapshots = CONTAINER_OF(task, JournalSnapshots, start);
    for (Link *link; snapshots->running < SNAPSHOT_RECEIVERS_MAX &&
                     (link = list_pop_front(&snapshots->waiting));) {
        SnapshotReceiver *receiver = CONTAINER_OF(link, SnapshotReceiver, link);
        Replica *replica = receiver->replica;
        if (!needs_snapshot(replica) &&
            replica_has_entry(replica, receiver->offer_index, receiver->offer_term)) {
            snapshot_receiver_free(replica); /* another leader had the entries */
            continue;
        }
        snapshots->running++;
        snapshot_senders_free(replica);
        receiver->phase = PHASE_ASKING;
        receiver->started_ns = clock_mono_ns();
        set_timer(receiver);
        ask(receiver);
    }
}

/* --- receiving --- */

static uint64_t window_chunks(const SnapshotReceiver *receiver) {
    uint64_t rtt_ms = replica_rtt_ns(receiver->replica, receiver->source) / NS_PER_MS;
    uint64_t chunks = SNAPSHOT_WINDOW_CHUNKS * (1 + rtt_ms / SNAPSHOT_WINDOW_RTT_MS);
    return chunks < SNAPSHOT_WINDOW_CHUNKS_MAX ? chunks : SNAPSHOT_WINDOW_CHUNKS_MAX;
}

static void grant(SnapshotReceiver *receiver, Ack ack) {
    const Replica *replica = receiver->replica;
    uint64_t unsynced = replica->group->in_flight, running = replica->journal->snapshots.running;
    uint64_t window = window_chunks(receiver) / (running ? running : 1);
    uint64_t granted = receiver->written + (window > unsynced ? window - unsynced : 0);
    if (granted <= receiver->granted && ack == ACK_IF_NEW)
        return;
    if (granted > receiver->granted)
        receiver->granted = granted;
    send(receiver, MESSAGE_SNAPSHOT_ACK,
         (ConsensusMessage){.hint = receiver->received,
                            .commit = receiver->granted,
                            .index = ack == ACK_PING,
                            .is_rejected = ack == ACK_RESEND});
}

static void accept_snapshot(SnapshotReceiver *receiver, const ConsensusMessage *message) {
    receiver->phase = PHASE_RECEIVING;
    receiver->source = message->from;
    receiver->snapshot = message->asker;
    receiver->term = message->term;
    receiver->index = message->index;
    receiver->index_term = message->index_term;
    for (size_t i = 0; i < message->members.count; i++)
        vec_push(&receiver->members, message->members.list[i]);
}

static void keep_chunk(SnapshotReceiver *receiver, const ConsensusMessage *message, Slice raw) {
    if (message->hint > receiver->received && receiver->missed != receiver->received + 1) {
        receiver->missed = receiver->received + 1;
        grant(receiver, ACK_RESEND);
    }
    if (message->hint != receiver->received || receiver->has_last ||
        receiver->received - receiver->written == SNAPSHOT_WINDOW_CHUNKS_MAX)
        return;
    Shared *copy = shared_new(raw.len);
    memcpy(shared_bytes(copy), raw.ptr, raw.len);
    receiver->chunks[receiver->received++ % SNAPSHOT_WINDOW_CHUNKS_MAX] = copy;
    receiver->has_last = message->is_forced;
    receiver->bytes += raw.len;
    snapshot_receiver_wake(receiver->replica);
}

/* The leader's log ends before an entry that this replica has as committed. */
static bool is_ahead_of_leader(const SnapshotReceiver *receiver, const ConsensusMessage *message) {
    const JournalGroup *group = receiver->replica->group;
    if (receiver->phase != PHASE_ASKING || !group->ops->snapshot)
        return false;
    if (message->is_rejected)
        return message->term > group->snapshot_term && message->commit < group->snapshot_index;
    return receiver->is_healing && message->index && message->index <= group->index_applied;
}

static bool has_blind_voter(const Replica *replica, const MemberList *members) {
    for (size_t i = 0; i < members->len; i++)
        if (witness_is_blind_voter(replica->journal->store->witness, members->at[i].replica))
            return true;
    return false;
}

/* What a server has forgotten matters only in the groups in which it has voted. */
static bool doubts_snapshot(const SnapshotReceiver *receiver) {
    const Replica *replica = receiver->replica;
    MemberList last = {0};

    if (!replica_doubts_leader(replica))
        return false;
    replica_last_members(replica, &last);
    const bool doubts = has_blind_voter(replica, &replica->members) ||
                        has_blind_voter(replica, &last) ||
                        has_blind_voter(replica, &receiver->members);
    vec_done(&last);
    return doubts;
}

/* The snapshot that begins with chunk may overwrite messages that its leader has never had. */
static bool may_destroy_data(const SnapshotReceiver *receiver, const Record *chunk) {
    const Replica *replica = receiver->replica;
    const JournalGroup *group = replica->group;
    if (!group->ops->snapshot || group->snapshot_index || replica->snapshots.is_worthless)
        return false;
    return doubts_snapshot(receiver) ||
           (receiver->position && !group->ops->snapshot->fits(group, chunk));
}

void snapshot_receiver_on_chunk(Replica *replica, const ConsensusMessage *message,
                                const Record *chunk) {
    SnapshotReceiver *receiver = replica->snapshots.receiver;
    if (!receiver || !receiver->request || message->request != receiver->request)
        return;
    if (is_ahead_of_leader(receiver, message)) {
        replica_diverged(replica, MAJORITY_LACKS_ENTRIES);
        return;
    }
    if (receiver->phase == PHASE_ASKING && message->is_rejected) {
        receiver->source = message->hint == replica->id ? 0 : message->hint;
        receiver->was_refused = true;
        return;
    }
    if (receiver->phase == PHASE_ASKING && !message->index) /* it waits for its barrier */
        receiver->silent_ticks = 0;
    if (receiver->phase == PHASE_ASKING && message->index > replica->group->index_applied)
        accept_snapshot(receiver, message);
    if (receiver->phase != PHASE_RECEIVING || message->from != receiver->source ||
        receiver->has_last)
        return;
    receiver->silent_ticks = 0;
    if (message->is_rejected || message->asker != receiver->snapshot)
        receiver->phase = PHASE_FAILED;
    else if (chunk && message->hint == 0 && may_destroy_data(receiver, chunk))
        replica_diverged(replica, MAY_HAVE_OTHER_MESSAGES);
    else if (chunk)
        keep_chunk(receiver, message, record_raw(chunk));
    else if (message->hint > receiver->received)
        grant(receiver, ACK_RESEND);
}

/* The snapshot brings the messages of the unapplied entries again. */
static void note_copies(Replica *replica) {
    Log *log = replica->journal->store->log;
    LogPosition floor = replica_floor(replica, replica->group->index_applied);
    LogSegment segment;
    for (uint64_t n = log_position_segment(floor); floor && log_segment_at(log, n, &segment);
         n = segment.number + 1)
        log_note_copy(log, log_position_of(segment.number, 0), LOG_TRACE_ANY);
}

/* They lie in the segments that note_copies has named, which overlap a message of any time. */
void journal_erase_unapplied(JournalGroup *group) {
    journal_erase(group, log_head(journal_log(group->home->journal)),
                  log_trace_of(clock_wall_ns()));
}

static Status begin(SnapshotReceiver *receiver) {
    Replica *replica = receiver->replica;
    JournalGroup *group = replica->group;
    if (group->ops->snapshot) {
        Status status = group->ops->snapshot->begin(group, receiver->position);
        if (status != OK)
            return status;
        /* The state that was dropped counts against the memory until the next checkpoint. */
        if (journal_memory_state(replica->journal) >= MEMORY_WAIT)
            (void)journal_want_checkpoint(replica->journal);
        note_copies(replica);
        group->snapshot_index = receiver->index;
        group->snapshot_term = receiver->index_term;
    }
    replica->snapshots.is_worthless &= receiver->position != 0;
    receiver->is_begun = true;
    replica_log(replica, LOG_INFO_LEVEL, "snapshot transfer started", "from=%.*s after_seq=%llu",
                SLICE_ARG(replica_peer_name(replica, receiver->source)),
                (unsigned long long)receiver->position);
    return OK;
}

static bool must_wait(const Replica *replica, const Record *chunk) {
    return checkpointer_lags_behind_snapshots(replica->journal->store) ||
           (chunk->type == RECORD_MOVED &&
            (store_space_delays(replica->journal->store->space) ||
             store_memory_stops_follower(replica->journal->store->memory, false)));
}

/* The catalog's state is taken in any case: without it, nothing could be deleted. */
static Status keep_state(SnapshotReceiver *receiver, Slice part) {
    Replica *replica = receiver->replica;
    const MemoryRoom room = journal_measure_memory(replica->journal);
    const MemoryBudget budget = memory_budget(room.limit);

    if (!replica->group->ops->snapshot ||
        memory_fits_state(&budget, room.need, receiver->state.len + part.len)) {
        buf_append(&receiver->state, part);
        return OK;
    }
    replica_log(replica, LOG_WARN, "snapshot needs more memory than this server has left",
                "limit_mib=%llu next=\"it is tried again; give the server more memory, or shorten "
                "the stream's duplicate window\"",
                (unsigned long long)(room.limit >> 20));
    buf_done(&receiver->state);
    (void)journal_want_checkpoint(replica->journal); /* as in begin */
    send(receiver, MESSAGE_FORGET, (ConsensusMessage){0});
    replica->snapshots.too_large += replica->snapshots.too_large <= NO_MEMORY_DOUBLINGS_MAX;
    receiver->phase = PHASE_NO_MEMORY;
    return ERR_BUSY;
}

static Status write_chunk(SnapshotReceiver *receiver) {
    JournalGroup *group = receiver->replica->group;
    Shared *raw = receiver->chunks[receiver->written % SNAPSHOT_WINDOW_CHUNKS_MAX];
    if (group_share_waits(group)) {
        timer_set(group->home, &receiver->turn_timer, group->turn_ns);
        return ERR_BUSY;
    }
    Record chunk;
    Status status =
        record_parse_trusted(slice_from(shared_bytes(raw), shared_len(raw)), &chunk, &(size_t){0});
    ASSERT(status == OK);
    if (chunk.type == RECORD_SNAPSHOT)
        status = keep_state(receiver, chunk.payload);
    else if (must_wait(receiver->replica, &chunk))
        status = ERR_BUSY;
    else
        status = group->ops->snapshot ? group->ops->snapshot->write(group, &chunk) : ERR_CORRUPT;
    if (status != OK)
        return status;
    if (chunk.type != RECORD_SNAPSHOT)
        group_share_charge(receiver->replica->journal, group, shared_len(raw));
    shared_unref(raw);
    receiver->written++;
    return OK;
}

/* --- installing --- */

/* Entries from the snapshot's index on were never committed, and no start may find them. */
static void close_engine(SnapshotReceiver *receiver) {
    Replica *replica = receiver->replica;
    receiver->phase = PHASE_INSTALLING;
    consensus_close(replica->engine);
    replica->engine = NULL;
    replica->proposed = 0;
    vec_clear(&replica->syncs);
    replica_drop_fetch(&replica->fetch);
    replica_look(replica);
    if (replica_tail_last(&replica->tail) >= receiver->index)
        replica_cut(replica, receiver->index);
}

/* If the snapshot transfer has erased, nobody here knows at which position the leader did. */
static void raise_erased_position(const Replica *replica) {
    const JournalGroup *group = replica->group;
    Log *log = replica->journal->store->log;
    if (log_has_erased_since(log, group->id, 0))
        log_note_eraser(log, group->id, group->ops->snapshot->position(group));
}

static Status install(SnapshotReceiver *receiver) {
    Replica *replica = receiver->replica;
    if (replica->written != replica->returned || replica->has_failed ||
        journal_health(replica->journal) == ERR_IO)
        return ERR_BUSY;
    if (replica->voids_pending) {
        replica_write_void(replica);
        return ERR_BUSY;
    }
    const ConsensusState state = {
        receiver->index, receiver->index_term, {receiver->members.at, receiver->members.len}};
    Status status = replica_take_state(replica, &state, buf_slice(&receiver->state));
    if (status != OK)
        return status;
    replica_tail_begin(&replica->tail, state.index, state.term);
    if (receiver->is_healing && receiver->term >= replica->durable.term)
        replica->durable = (ReplicaFacts){.term = receiver->term, .vote = receiver->source};
    replica->durable.commit = state.index;
    replica->noted = replica->durable;
    if (replica_is_damaged(replica))
        replica_set_state(replica, STATE_NORMAL);
    replica->group->snapshot_index = 0;
    replica->snapshots.too_large = 0;
    raise_erased_position(replica);
    if (!replica->group->ops
             ->snapshot) /* the catalog: a start must know the streams that it made */
        replica_write_state(replica, replica->durable, buf_slice(&receiver->state));
    buf_done(&receiver->state);
    replica->journal->snapshots.running--;
    receiver->phase = PHASE_SAVING;
    receiver->silent_ticks = 0;
    return OK;
}

/* The checkpoint is durable. Frees receiver. */
static void finish(SnapshotReceiver *receiver) {
    Replica *replica = receiver->replica;
    replica_log(replica, LOG_INFO_LEVEL,
                receiver->is_healing ? "replica is repaired" : "snapshot transfer finished",
                "from=%.*s bytes=%llu ms=%llu",
                SLICE_ARG(replica_peer_name(replica, receiver->source)),
                (unsigned long long)receiver->bytes,
                (unsigned long long)((clock_mono_ns() - receiver->started_ns) / NS_PER_MS));
    if (replica->group->id == 0)
        witness_set_catalog_damaged(replica->journal->store->witness, false);
    /* By this note a start from an older checkpoint sees what it lacks. */
    replica->is_noted = false;
    replica_write_state(replica, replica->durable, (Slice){0});
    replica_send(replica, &(ConsensusMessage){.type = CONSENSUS_APPEND_REPLY,
                                              .from = replica->id,
                                              .to = receiver->source,
                                              .term = receiver->term,
                                              .index = receiver->index,
                                              .commit = receiver->index});
    end(receiver);
}

/* One chunk a turn. */
static Status receive(SnapshotReceiver *receiver) {
    const JournalGroup *group = receiver->replica->group;
    if (receiver->received == 0) /* the first chunk shows whether the snapshot fits */
        return ERR_BUSY;
    Status status = receiver->is_begun ? OK : begin(receiver);
    if (status == OK && receiver->written < receiver->received)
        status = write_chunk(receiver);
    if (status != OK)
        return status;
    if (!receiver->has_last)
        grant(receiver, ACK_IF_NEW);
    if (receiver->written < receiver->received)
        return ERR_AGAIN;
    if (receiver->has_last && group->in_flight == group->held)
        close_engine(receiver);
    return OK;
}

static void on_task(Task *task) {
    SnapshotReceiver *receiver = CONTAINER_OF(task, SnapshotReceiver, task);
    Replica *replica = receiver->replica;
    Status status = receiver->phase == PHASE_RECEIVING ? receive(receiver) : OK;
    if (receiver->phase == PHASE_INSTALLING)
        status = install(receiver);
    if (status == ERR_AGAIN)
        snapshot_receiver_wake(replica);
    if (status == OK || status == ERR_AGAIN || status == ERR_BUSY)
        return;
    replica_log(replica, LOG_ERROR, "snapshot does not fit the replica", "from=%.*s why=\"%s\"",
                SLICE_ARG(replica_peer_name(replica, receiver->source)), status_text(status));
    if (status == ERR_CORRUPT && receiver->position) {
        replica_diverged(replica, MAY_HAVE_OTHER_MESSAGES);
        return;
    }
    replica->snapshots.is_worthless = true;
    receiver->phase = PHASE_FAILED;
}

/* --- time --- */

static void tick_saving(SnapshotReceiver *receiver) {
    Journal *journal = receiver->replica->journal;
    if (!receiver->checkpoint) /* not at once: snapshot transfers that end together share it */
        receiver->checkpoint = journal_want_checkpoint(journal);
    else if (journal_has_checkpoint(journal, receiver->checkpoint))
        finish(receiver);
    else if (receiver->silent_ticks % CHECKPOINT_TICKS == 0)
        (void)journal_want_checkpoint(journal);
}

static bool is_source_lost(const SnapshotReceiver *receiver) {
    return receiver->silent_ticks >= SNAPSHOT_SILENCE_TICKS ||
           (receiver->silent_ticks >= ASK_TICKS &&
            replica_is_away(receiver->replica, receiver->source));
}

/* On a slow link the answer queues behind the chunks of other transfers. A new attempt would
 * discard it, and put one more chunk into that queue. */
static bool is_answer_due(const SnapshotReceiver *receiver) {
    return receiver->request && receiver->source && !receiver->was_refused;
}

static bool has_failed(const SnapshotReceiver *receiver) {
    if (receiver->phase == PHASE_ASKING)
        return is_answer_due(receiver) ? is_source_lost(receiver)
                                       : receiver->silent_ticks >= ASK_TICKS;
    if (receiver->phase == PHASE_RECEIVING)
        return !receiver->has_last && is_source_lost(receiver);
    if (receiver->phase == PHASE_NO_MEMORY)
        return receiver->silent_ticks >= (unsigned)NO_MEMORY_TICKS / 2
                                             << receiver->replica->snapshots.too_large;
    return receiver->phase == PHASE_FAILED && receiver->silent_ticks >= ASK_TICKS;
}

static void on_tick(Timer *timer) {
    SnapshotReceiver *receiver = CONTAINER_OF(timer, SnapshotReceiver, timer);
    receiver->silent_ticks++;
    set_timer(receiver);
    if (has_failed(receiver)) {
        end(receiver);
        return;
    }
    if (receiver->phase == PHASE_ASKING)
        ask(receiver);
    else if (receiver->silent_ticks % PING_TICKS == 0)
        grant(receiver, ACK_PING); /* it also keeps the leader's log from the snapshot on */
    if (receiver->phase == PHASE_SAVING)
        tick_saving(receiver);
    else
        snapshot_receiver_wake(receiver->replica);
}
