#include "stream/lifecycle/stream_assignment.h"

#include "base/log.h"
#include "base/mem.h"
#include "io/clock.h"
#include "journal/offline.h"
#include "journal/raft/replica_renew.h"
#include "stream/blob/stream_blob.h"
#include "stream/lifecycle/restored_stream.h"
#include "stream/message/messages.h"
#include "stream/write/batch/txn_state.h"
#include "stream/write/roster.h"
#include "stream/write/stream_jump.h"
#include "stream/write/stream_write.h"
#include "stream/write/usage.h"

/* What a failing disk may have refused is tried again after so long. */
#define RETRY_NS ((uint64_t)10 * NS_PER_S)
/* A bootstrap that a checkpoint or a pause has put off is tried again after so long. */
#define FOUND_AGAIN_NS ((uint64_t)50 * NS_PER_MS)

static void begin_replica(Stream *stream, const Assignment *assignment, uint64_t own,
                          bool is_start) {
    ConsensusMember members[ASSIGNED_MAX] = {{.replica = own}};
    ReplicaSetup setup = {.replica = own,
                          .members = {members, 0},
                          .is_repeat = is_start,
                          .is_later = replica_incarnation(own) > 1};
    bool is_seed = assignment_marks(assignment, own) & MARK_SEED;
    /* A backup from the time when the stream had one replica. */
    bool is_outdated = assignment->epoch > 0 && !is_seed && stream->group.index_last > 0;

    if (assignment->epoch == 0) {
        for (size_t i = 0; i < assignment->count; i++)
            members[setup.members.count++].replica = assignment->replicas[i];
        setup.stands_first = own == assignment->replicas[0];
    } else if (is_seed || is_outdated) {
        setup.members.count = 1;
        setup.stands_first = is_seed;
        setup.has_forgotten = is_outdated;
        setup.term = is_seed ? assignment->rescue_term : 0;
    }
    if (!is_seed) /* other replicas have the stream */
        journal_end_offline(stream->js->journal, &stream->group);
    Status status = journal_replicate(stream->js->journal, &stream->group, &setup);
    if (status != OK)
        LOG_ERR("stream cannot be replicated", "account=%.*s stream=%.*s why=%s",
                SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)),
                status_text(status));
}

/* ---- an unreplicated stream becomes the first replica, while it serves ---- */

/* Replicas of a memory stream go through the log, and count their messages like file streams. */
static void leave_memory(Stream *stream) {
    MsgScan scan;
    uint64_t seq, bytes = 0;

    stream->group.is_memory = false;
    msg_scan_up(&scan, stream->index, stream->state.first_seq);
    for (const MsgSlot *slot; (slot = msg_scan_next_up(&scan, &seq)) != NULL;)
        bytes += stream_accounted_bytes(stream, stream_slot_subject(stream, slot).len, slot->size);
    usage_count(stream, (int64_t)(bytes - stream->state.bytes));
    stream->state.bytes = bytes;
    stream->assigned->needs_checkpoint = true;
}

static void on_drained(JournalGroup *group, void *cookie) {
    Stream *stream = cookie;
    StreamAssignment *assigned = stream->assigned;

    if (journal_is_saving(stream->js->journal)) {
        journal_resume(stream->js->journal, group);
        return;
    }
    if (group->is_memory)
        leave_memory(stream);
    assigned->is_bootstrapping = true;
    begin_replica(stream, &assigned->assignment, assigned->own, false);
    if (group->replica)
        stream_assignment_tick(stream);
}

bool stream_is_outdated(const Stream *stream) {
    const StreamAssignment *assigned = stream->assigned;
    return assigned && !(assignment_marks(&assigned->assignment, assigned->own) & MARK_SEED);
}

/* No probe comes for an outdated copy, as the change is over. So a timer tries again. */
static void found(Stream *stream) {
    Worker *home = stream->js->home;

    if (stream_is_outdated(stream)) {
        txn_state_stop(stream); /* no outcome comes to this copy, and the pause must drain */
        timer_set(home, &stream->assigned->found_timer, home->now_ns + FOUND_AGAIN_NS);
    } else if (stream->group.offline) {
        return;
    } else if (stream->hold == HOLD_OVERDUE) {
        /* The pause waits for a transaction's outcome. A server that has started since the change
         * does not know where to send that. */
        stream->js->on_lead(stream, true);
    }
    if (journal_is_paused(&stream->group) || journal_is_saving(stream->js->journal))
        return;
    if (!stream->is_replicated) { /* before the pause: no entry that waits may refer to a blob */
        stream->is_replicated = true;
        stream_blobs_configure(stream);
        stream->assigned->needs_checkpoint = consumer_set_log_more(stream->serving);
        stream->consumers = consumer_set_copy(stream->serving);
        stream_log_expiry(stream);
    }
    journal_pause(stream->js->journal, &stream->group, on_drained, stream);
}

bool stream_end_bootstrap(Stream *stream, bool leads) {
    if (!stream->assigned || !stream->assigned->is_bootstrapping)
        return false;
    stream->assigned->is_bootstrapping = false;
    if (!leads)
        stream_stop(stream);
    stream_update_serving(stream);
    if (leads)
        txn_state_start(stream);
    journal_resume(stream->js->journal, &stream->group);
    stream->js->on_lead(stream, leads);
    return true;
}

/* ---- following the assignment ---- */

static void force(Stream *stream) {
    StreamAssignment *assigned = stream->assigned;
    uint64_t now_ns = stream->js->home->now_ns;
    ConsensusMember kept[ASSIGNED_MAX];
    ForcedMembers alone = {.kept = {kept, 0}, .term = assigned->assignment.rescue_term};

    if (stream->is_started || (assigned->forced_ns && now_ns - assigned->forced_ns < RETRY_NS))
        return;
    for (size_t i = 0; i < assigned->assignment.count; i++) /* only former read replicas are left */
        if (!(assigned->assignment.marks[i] & MARK_LOST) &&
            replica_incarnation(assigned->assignment.replicas[i]) <=
                assigned->assignment.rescue_epoch)
            kept[alone.kept.count++] = (ConsensusMember){assigned->assignment.replicas[i], true};
    if (journal_force_members(&stream->group, &alone) == OK)
        assigned->forced_ns = now_ns;
}

static void await_checkpoint(Stream *stream) {
    StreamAssignment *assigned = stream->assigned;
    uint64_t now_ns = stream->js->home->now_ns;

    if (assigned->checkpoint && journal_has_checkpoint(stream->js->journal, assigned->checkpoint)) {
        assigned->needs_checkpoint = false;
        roster_drop(stream->js, stream->group.id);
    } else if (!assigned->checkpoint || now_ns - assigned->checkpoint_ns >= RETRY_NS) {
        uint64_t number = journal_want_checkpoint(stream->js->journal);
        assigned->checkpoint = assigned->checkpoint ? assigned->checkpoint : number;
        assigned->checkpoint_ns = now_ns;
    }
}

bool stream_has_replaced_replica(const Stream *stream) {
    return stream->assigned && stream->group.replica &&
           replica_incarnation(journal_replica(&stream->group)) <
               replica_incarnation(stream->assigned->own);
}

void stream_assignment_tick(Stream *stream) {
    const StreamAssignment *assigned = stream->assigned;

    if (!assigned)
        return;
    stream_update_serving(stream);
    unsigned marks = assignment_marks(&assigned->assignment, assigned->own);
    if (!stream->group.replica) {
        if (stream->is_started)
            found(stream);
    } else if (stream_has_replaced_replica(stream)) {
        journal_mark_diverged(&stream->group, "the cluster has already replaced it");
    } else if (marks & MARK_LOST) {
        journal_stop_replica(&stream->group, "the cluster replaces it");
    } else if (assigned->assignment.rescue == RESCUE_FROZEN && !(marks & MARK_READ)) {
        journal_stop_replica(&stream->group, "the stream has lost its quorum and is being rescued");
    } else if (assigned->assignment.rescue == RESCUE_SEEDED && marks & MARK_SEED) {
        force(stream);
    }
    if (stream->is_started && stream->group.replica && !(marks & MARK_LOST)) /* it led before */
        stream_jump_propose(stream, assigned->assignment.rescue_ns);
    if (assigned->needs_checkpoint && journal_leader(&stream->group))
        await_checkpoint(stream);
    if (journal_is_damaged(&stream->group))
        (void)stream_end_bootstrap(stream, false);
    restored_stream_check(stream);
}

static void on_found_timer(Timer *timer) {
    stream_assignment_tick(CONTAINER_OF(timer, StreamAssignment, found_timer)->stream);
}

bool stream_replica_is_surplus(const Assignment *assignment, uint64_t replica) {
    size_t older = 0, staying = 0;

    for (size_t i = 0; i < assignment->count && assignment->replicas[i] != replica; i++)
        older += !(assignment->marks[i] & MARK_LOST);
    for (size_t i = 0; i < assignment->count; i++)
        staying += !(assignment->marks[i] & MARK_LEAVING);
    return replica_incarnation(replica) > 1 && older >= staying;
}

static void on_surplus_timer(Timer *timer) {
    usage_set_surplus(CONTAINER_OF(timer, StreamAssignment, surplus_timer)->stream, false);
}

/* The last report of the replaced replica's server still has its bytes, so this one counts later.
 */
static void consider_charging(Stream *stream) {
    StreamAssignment *assigned = stream->assigned;
    Worker *home = stream->js->home;

    if (stream->is_surplus && !stream_replica_is_surplus(&assigned->assignment, assigned->own) &&
        !timer_is_set(&assigned->surplus_timer))
        timer_set(home, &assigned->surplus_timer, home->now_ns + SERVER_SILENCE_NS);
}

void stream_assign(Stream *stream, const Assignment *assignment, uint64_t own,
                   const StreamConfig *origin, bool is_start) {
    if (assignment->epoch > 0 && !stream->assigned) {
        stream->assigned = mem_zalloc(sizeof *stream->assigned);
        stream->assigned->stream = stream;
        link_init(&stream->assigned->read.link);
        timer_init(&stream->assigned->found_timer, on_found_timer);
        timer_init(&stream->assigned->surplus_timer, on_surplus_timer);
        usage_set_surplus(stream, stream_replica_is_surplus(assignment, own));
    }
    StreamAssignment *assigned = stream->assigned;
    if (assigned) {
        assigned->assignment = *assignment;
        assigned->own = own;
        stream_config_free(assigned->origin);
        assigned->origin = origin ? stream_config_copy(origin) : NULL;
        assigned->asked_term = assigned->answered_term = assigned->confirmed_term = 0;
        assigned->forced_ns = 0;
        list_remove(&assigned->read.link);
        consider_charging(stream);
    }
    if (!stream->group.replica && !stream->is_started) {
        stream_replicate(stream);
        begin_replica(stream, assignment, own, is_start);
    }
    if (is_start && stream->group.replica && !journal_leader(&stream->group))
        stream->unled_ns = clock_wall_ns();
    stream_assignment_tick(stream);
}

/* A read replica stands still during a rescue by hearing nobody, and so keeps serving reads. The
 * replicas that outlast a rescue refuse those that it has dropped. */
bool stream_accepts(const JournalGroup *group, uint64_t from) {
    const Stream *stream = (const Stream *)group;
    const StreamAssignment *assigned = stream->assigned;
    const RemoteServer *server = jetstream_server(stream->js, replica_server(from));

    if (server && atomic_count_get(&server->is_refused))
        return false;
    if (!assigned)
        return true;
    const Assignment *assignment = &assigned->assignment;
    return assignment->rescue != RESCUE_FROZEN &&
           (replica_incarnation(from) > assignment->rescue_epoch ||
            replica_incarnation(assigned->own) > assignment->rescue_epoch ||
            !(assignment_marks(assignment, from) & MARK_LOST));
}

void stream_assignment_free(Stream *stream) {
    if (!stream->assigned)
        return;
    timer_cancel(stream->group.home, &stream->assigned->found_timer);
    timer_cancel(stream->group.home, &stream->assigned->surplus_timer);
    stream_config_free(stream->assigned->origin);
    list_remove(&stream->assigned->read.link);
    mem_free(stream->assigned);
    stream->assigned = NULL;
}
