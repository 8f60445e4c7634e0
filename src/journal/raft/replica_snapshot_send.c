/* The leader's side of a transfer: it takes a snapshot between two entries and sends it, one chunk
 * a turn, as far as the follower has granted. It goes on with that when it loses the lead, unless
 * its disk hangs. */
#include "base/mem.h"
#include "io/clock.h"
#include "journal/raft/replica_private.h"
#include "store/log/log_space.h"

/* A follower that has asked so often tells a leader without a quorum what is committed. */
enum { ASKS_BEFORE_COMMIT = 10 };
/* A follower pings each second. One that is silent for so long may have restarted and forgotten the
 * snapshot transfer, so the engine offers it a snapshot again. */
#define OFFER_AGAIN_NS ((uint64_t)2 * NS_PER_S)

typedef struct SnapshotSender {
    Replica *replica;
    Task task;
    BulkWait wait;
    Timer silence;
    uint64_t heard_ns;
    uint64_t to, request, position;
    uint64_t index_min; /* the snapshot waits until this entry is applied */
    uint64_t snapshot, term, index,
        index_term; /* see MESSAGE_SNAPSHOT_CHUNK; index 0: not taken yet */
    MemberList members;
    ReplicaSnapshotReader *reader; /* NULL: all data was read */
    Buf state;
    size_t state_at;
    Shared *chunks[SNAPSHOT_WINDOW_CHUNKS_MAX]; /* numbers [acked, made) */
    uint64_t acked, sent, made, granted;
    bool has_last;
    unsigned asks;
} SnapshotSender;

static SnapshotSender *find(const Replica *replica, uint64_t to) {
    for (size_t i = 0; i < replica->snapshots.senders.len; i++)
        if (replica->snapshots.senders.at[i]->to == to)
            return replica->snapshots.senders.at[i];
    return NULL;
}

bool replica_is_sending_snapshot(const Replica *replica, uint64_t member) {
    const SnapshotSender *sender = find(replica, member);
    return sender && clock_mono_ns() - sender->heard_ns < OFFER_AGAIN_NS;
}

static void drop_chunks(SnapshotSender *sender, uint64_t below) {
    for (; sender->acked < below; sender->acked++)
        shared_unref(sender->chunks[sender->acked % SNAPSHOT_WINDOW_CHUNKS_MAX]);
}

static void close_reader(SnapshotSender *sender) {
    if (!sender->reader)
        return;
    sender->replica->group->ops->snapshot->close(sender->reader);
    (void)atomic_count_sub(&sender->replica->journal->store->snapshot_readers, 1);
    sender->reader = NULL;
}

static void sender_free(SnapshotSender *sender) {
    ReplicaSnapshots *snapshots = &sender->replica->snapshots;
    for (size_t i = 0; i < snapshots->senders.len; i++)
        if (snapshots->senders.at[i] == sender)
            vec_remove_unordered(&snapshots->senders, i);
    close_reader(sender);
    drop_chunks(sender, sender->made);
    task_cancel(&sender->task);
    list_remove(&sender->wait.link);
    timer_cancel(sender->replica->journal->home, &sender->silence);
    vec_done(&sender->members);
    buf_done(&sender->state);
    mem_free(sender);
}

void snapshot_senders_free(Replica *replica) {
    while (replica->snapshots.senders.len)
        sender_free(vec_pop(&replica->snapshots.senders));
    vec_done(&replica->snapshots.senders);
}

void snapshot_senders_wake(Replica *replica) {
    for (size_t i = 0; i < replica->snapshots.senders.len; i++)
        if (!replica->snapshots.senders.at[i]->index)
            worker_run_next_turn(replica->journal->home, &replica->snapshots.senders.at[i]->task);
}

/* --- sending --- */

static void reject(Replica *replica, uint64_t to, uint64_t request) {
    const ConsensusMessage message = {.to = to,
                                      .request = request,
                                      .is_rejected = true,
                                      .hint = replica->leader,
                                      .term = replica->has_announced_lead ? replica->term : 0,
                                      .commit = replica->group->index_last};
    replica_send_aside(replica, MESSAGE_SNAPSHOT_CHUNK, message, NULL);
}

void replica_end_snapshots(Replica *replica) {
    for (size_t i = replica->snapshots.senders.len; i-- > 0;) {
        SnapshotSender *sender = replica->snapshots.senders.at[i];
        if (!sender->reader)
            continue;
        reject(replica, sender->to, sender->request);
        sender_free(sender);
    }
}

static void send(const SnapshotSender *sender, Shared *chunk) {
    const ConsensusMessage message = {
        .to = sender->to,
        .request = sender->request,
        .asker = sender->snapshot,
        .hint = sender->sent,
        .is_forced = sender->has_last && sender->sent + 1 == sender->made,
        .term = sender->term,
        .index = sender->index,
        .index_term = sender->index_term,
        .members = {sender->members.at, sender->members.len},
    };
    replica_send_aside(sender->replica, MESSAGE_SNAPSHOT_CHUNK, message, chunk);
}

static Status take_snapshot(SnapshotSender *sender) {
    Replica *replica = sender->replica;
    JournalGroup *group = replica->group;
    if (!replica->is_leading || replica->term != sender->term)
        return ERR_LEAD_LOST;
    if (group->index_applied < sender->index_min || replica->is_in_steps)
        return ERR_AGAIN;
    sender->index = group->index_applied;
    sender->index_term = replica->applied_term;
    replica_members_at(replica, sender->index, &sender->members);
    group->ops->give(group, &sender->state);
    if (group->ops->snapshot) {
        sender->reader = group->ops->snapshot->open(group, sender->position, &sender->task);
        (void)atomic_count_add(&replica->journal->store->snapshot_readers, 1);
    }
    return OK;
}

static Status make_chunk(SnapshotSender *sender) {
    const ReplicaSnapshotOps *ops = sender->replica->group->ops->snapshot;
    Record chunk;
    Status status = sender->reader ? ops->read(sender->reader, &chunk) : ERR_NOT_FOUND;
    if (status == ERR_NOT_FOUND) {
        Slice rest = slice_from_at(buf_slice(&sender->state), sender->state_at);
        size_t max = journal_chunk_bytes(sender->replica->journal);
        close_reader(sender);
        chunk = (Record){.type = RECORD_SNAPSHOT, .payload = slice_first(rest, max)};
        sender->state_at += chunk.payload.len;
        sender->has_last = sender->state_at == sender->state.len;
    } else if (status != OK) {
        return status;
    }
    sender->chunks[sender->made++ % SNAPSHOT_WINDOW_CHUNKS_MAX] =
        replica_encode(sender->replica, &chunk);
    return OK;
}

static bool may_send(SnapshotSender *sender) {
    return !replica_has_bulk_lane(sender->replica, sender->to, true) ||
           bulk_may_send(sender->replica->journal, sender->to, &sender->wait);
}

static void on_turn(BulkWait *wait) {
    SnapshotSender *sender = CONTAINER_OF(wait, SnapshotSender, wait);
    worker_run_next_turn(sender->replica->journal->home, &sender->task);
}

static void on_task(Task *task) {
    SnapshotSender *sender = CONTAINER_OF(task, SnapshotSender, task);
    Status status = sender->index ? OK : take_snapshot(sender);
    if (status == OK && sender->sent == sender->made && !sender->has_last &&
        sender->made < sender->granted && sender->made - sender->acked < SNAPSHOT_WINDOW_CHUNKS_MAX)
        status = make_chunk(sender);
    if (status != OK && status != ERR_AGAIN) {
        reject(sender->replica, sender->to, sender->request);
        sender_free(sender);
    } else if (sender->sent < sender->made && may_send(sender)) {
        send(sender, sender->chunks[sender->sent % SNAPSHOT_WINDOW_CHUNKS_MAX]);
        sender->sent++;
        worker_run_next_turn(sender->replica->journal->home, task);
    }
}

/* --- what the follower says --- */

static void on_silence(Timer *timer) {
    sender_free(CONTAINER_OF(timer, SnapshotSender, silence));
}

static void on_heard(SnapshotSender *sender) {
    Worker *home = sender->replica->journal->home;
    sender->heard_ns = clock_mono_ns();
    timer_set(home, &sender->silence,
              sender->heard_ns + (uint64_t)SNAPSHOT_SILENCE_TICKS * REPLICA_TICK_MS * NS_PER_MS);
    worker_run_next_turn(home, &sender->task);
}

static bool is_member(const Replica *replica, uint64_t id) {
    ConsensusMember members[REPLICA_MEMBERS_MAX];
    size_t count = journal_members(replica->group, members, REPLICA_MEMBERS_MAX);
    for (size_t i = 0; i < count && i < REPLICA_MEMBERS_MAX; i++)
        if (members[i].replica == id)
            return true;
    return false;
}

static SnapshotSender *sender_new(Replica *replica, const ConsensusMessage *ask) {
    SnapshotSender *sender = mem_alloc(sizeof *sender);
    uint64_t barrier = ask->is_forced ? replica_append_barrier(replica) : 0;
    *sender = (SnapshotSender){.replica = replica,
                               .to = ask->from,
                               .request = ask->request,
                               .position = ask->hint,
                               .index_min = barrier > ask->index ? barrier : ask->index,
                               .snapshot = rand_u64(&replica->journal->home->rand),
                               .term = replica->term,
                               .granted = 1,
                               .wait.wake = on_turn};
    link_init(&sender->wait.link);
    task_init(&sender->task, on_task);
    timer_init(&sender->silence, on_silence);
    vec_push(&replica->snapshots.senders, sender);
    return sender;
}

/* A leader that has restarted does not know what is committed, and cannot find out if it needs this
 * follower for its quorum. Its engine opens anew with the commit that the follower knows of. */
static void take_commit(Replica *replica, const ConsensusMessage *ask) {
    if (replica->has_announced_lead || ask->index <= replica->committed ||
        !replica_has_entry(replica, ask->index, ask->index_term))
        return;
    replica_write_note(replica, &(ReplicaNote){.kind = REPLICA_NOTE_VOTE,
                                               .term = replica->noted.term,
                                               .vote = replica->noted.vote,
                                               .commit = ask->index});
    replica->has_failed = true;
}

/* Only a barrier needs a quorum. */
static bool can_serve(const Replica *replica, const ConsensusMessage *ask) {
    return (ask->is_forced ? replica_takes(replica) : replica->is_leading) &&
           replica->group->ops->give && is_member(replica, ask->from) &&
           ask->index <= replica->group->index_last;
}

void snapshot_sender_on_ask(Replica *replica, const ConsensusMessage *ask) {
    SnapshotSender *sender = find(replica, ask->from);
    if (sender && sender->request == ask->request) {
        if (++sender->asks == ASKS_BEFORE_COMMIT && !replica->has_failed)
            take_commit(replica, ask);
        send(sender, NULL);
        on_heard(sender);
        return;
    }
    if (sender)
        sender_free(sender);
    if (!can_serve(replica, ask))
        reject(replica, ask->from, ask->request);
    else
        on_heard(sender_new(replica, ask));
}

/* The follower pings after a second without a chunk. It has room for one, and the next leader may
 * read faster. */
static bool is_stuck(const SnapshotSender *sender, const ConsensusMessage *ack) {
    return ack->index && !sender->replica->is_leading && !sender->has_last &&
           ack->hint == sender->made && sender->made < sender->granted;
}

void snapshot_sender_on_ack(Replica *replica, const ConsensusMessage *ack) {
    SnapshotSender *sender = find(replica, ack->from);
    if (!sender || sender->request != ack->request || ack->hint > sender->made ||
        is_stuck(sender, ack)) {
        if (!ack->is_forced)
            reject(replica, ack->from, ack->request);
        return;
    }
    if (ack->is_forced) {
        sender_free(sender);
        return;
    }
    drop_chunks(sender, ack->hint);
    if (ack->commit > sender->granted)
        sender->granted = ack->commit;
    if (ack->is_rejected || sender->sent < sender->acked)
        sender->sent = sender->acked;
    if (ack->index)
        send(sender, NULL);
    on_heard(sender);
}

/* --- the log that followers need --- */

/* The first entry that the member lacks. A new leader knows nothing of a member that is away. */
static uint64_t first_needed(const Replica *replica, const ConsensusProgress *member) {
    const SnapshotSender *sender = find(replica, member->replica);
    if (sender && sender->index)
        return sender->index + 1;
    return member->durable ? member->durable + 1 : replica_tail_first(&replica->tail);
}

/* A follower without room cannot take the entries before a purge. A snapshot removes first. */
static bool prefers_a_snapshot(const Replica *replica, uint64_t member) {
    const ReplicaHeard *heard = replica_heard_of(replica, member);
    return heard && heard->is_reluctant && !replica_is_away(replica, member) &&
           !find(replica, member);
}

static bool may_retain(const JournalStore *store, LogPosition place) {
    uint64_t bytes = log_bytes_after(store->log, place);
    return bytes <= JOURNAL_RETAINED_CHECKPOINTS * store->checkpoint_bytes &&
           bytes <= store_space_budget(store->space).retained &&
           bytes <= log_size_goal(store->log) / 2;
}

LogPosition replica_retained_floor(Replica *replica) {
    const JournalStore *store = replica->journal->store;
    ConsensusProgress members[REPLICA_MEMBERS_MAX];
    LogPosition floor = 0;
    if (!replica->is_leading || store_space_is_full(store->space) ||
        store_memory_state(store->memory) == MEMORY_FULL)
        return 0;
    replica_forget(replica, log_floor(store->log));
    size_t count = consensus_progress(replica->engine, members, REPLICA_MEMBERS_MAX);
    for (size_t i = 0; i < count && i < REPLICA_MEMBERS_MAX; i++) {
        uint64_t index = first_needed(replica, &members[i]);
        if (index < replica_tail_first(&replica->tail) || index > replica->index_saved)
            continue; /* too late, or the checkpoints keep it anyway */
        if (prefers_a_snapshot(replica, members[i].replica))
            continue;
        LogPosition place = replica_tail_find(&replica->tail, index);
        if (place && (!floor || place < floor) && may_retain(store, place))
            floor = place;
    }
    return floor;
}
