/* Drives a replica's consensus engine: implements its callbacks, and decides when it runs. */
#include <string.h>

#include "base/bytes.h"
#include "base/log.h"
#include "io/clock.h"
#include "journal/raft/replica_private.h"

/* --- the lead --- */

static void lose_lead(Replica *replica) {
    JournalGroup *group = replica->group;
    bool has_led = replica->has_announced_lead;
    replica->has_announced_lead = replica->accepts_proposals = false;
    replica_pace_end(replica);
    replica_wake_followers(replica);
    if (has_led && group->ops->lead)
        group->ops->lead(group, false);
    if (!replica->is_gone)
        replica_refuse_all(replica, ERR_LEAD_LOST);
    if (has_led && !replica->is_gone)
        journal_refuse_held(replica->journal, group);
}

/* After each call of the engine. The group may be gone then. */
void replica_look(Replica *replica) {
    ConsensusView view = {0};
    if (replica->engine && !replica_is_damaged(replica))
        consensus_view(replica->engine, &view);
    bool is_leading = view.role == CONSENSUS_LEADER;
    if (replica->is_leading && (!is_leading || view.term != replica->term)) {
        replica->is_leading = false;
        lose_lead(replica);
        if (replica->is_gone)
            return;
    }
    bool is_news = replica->leader != view.leader;
    replica->is_leading = is_leading;
    replica->accepts_proposals = view.takes;
    replica->needs_followers = is_leading && !view.has_one_voter;
    replica->term = view.term;
    replica->leader = view.leader;
    if (is_news)
        replica_wake(replica);
    if (is_news && replica->group->ops->leader)
        replica->group->ops->leader(replica->group);
}

static void await_repair(Replica *replica, const char *why) {
    if (replica->quiescence.is_queued)
        replica_wake(replica);
    replica_snapshot_cancel(replica);
    snapshot_receiver_want(replica);
    if (replica->group->id == 0)
        witness_set_catalog_damaged(replica->journal->store->witness, true);
    replica_log(replica, replica_damage_level(replica, LOG_ERROR),
                "replica is damaged, and neither votes nor leads until it is repaired",
                "why=\"%s\" next=\"keep the other servers online: they repair it\"", why);
    replica_look(replica);
}

void replica_damage(Replica *replica, const char *why) {
    if (replica_is_damaged(replica))
        return;
    replica_set_state(replica, STATE_CORRUPT);
    await_repair(replica, why);
}

void replica_forgot(Replica *replica, const char *why) {
    const bool was_damaged = replica_is_damaged(replica);
    if (replica->state == STATE_DIVERGED)
        return;
    replica_set_state(replica,
                      replica_is_stopped(replica) ? STATE_STOPPED_INCOMPLETE : STATE_INCOMPLETE);
    if (!was_damaged)
        await_repair(replica, why);
}

/* True: it went well. */
bool replica_called(Replica *replica, Status status) {
    if (status == ERR_CORRUPT)
        replica_forgot(replica, consensus_why(replica->engine));
    else
        replica_look(replica);
    return status == OK && !replica->is_gone && !replica_is_damaged(replica);
}

/* --- what the engine asks --- */

static uint64_t on_first(void *cookie) {
    const Replica *replica = cookie;
    return replica_tail_first(&replica->tail);
}

static uint64_t on_term(void *cookie, uint64_t index) {
    const Replica *replica = cookie;
    return replica_tail_term(&replica->tail, index);
}

static uint64_t on_sendable(void *cookie, uint64_t first, uint64_t last) {
    return replica_sendable(cookie, first, last);
}

static bool on_snapshot(void *cookie, uint64_t to, ConsensusState *out_state) {
    Replica *replica = cookie;
    uint64_t index = replica->group->index_applied;
    (void)to;
    if (!replica_can_give(replica))
        return false;
    replica_members_at(replica, index, &replica->given);
    *out_state =
        (ConsensusState){index, replica->applied_term, {replica->given.at, replica->given.len}};
    return true;
}

/* --- what it says --- */

static void on_role(void *cookie, ConsensusRole role, uint64_t leader, uint64_t term) {
    (void)cookie, (void)role, (void)leader, (void)term; /* replica_look() has seen it */
}

static void note_facts(Replica *replica, uint64_t term, uint64_t vote, uint64_t commit) {
    replica->noted = (ReplicaFacts){term, vote, commit};
    replica_write_note(
        replica,
        &(ReplicaNote){.kind = REPLICA_NOTE_VOTE, .term = term, .vote = vote, .commit = commit});
}

void replica_write_commit(Replica *replica, uint64_t commit) {
    note_facts(replica, replica->noted.term, replica->noted.vote, commit);
}

static void on_vote(void *cookie, uint64_t term, uint64_t vote, uint64_t commit) {
    note_facts(cookie, term, vote, commit);
}

static void on_install(void *cookie, const ConsensusState *state) {
    replica_install(cookie, state);
}

/* Writes an entry that the engine has made: a leader's first one, or a change of members. */
static void write_own(Replica *replica, const ConsensusEntry *entry) {
    char id[8];
    Record record = {.type = RECORD_FIRST, .time_ns = clock_wall_ns()};
    if (entry->kind != ENTRY_FIRST) {
        bytes_put_u64(id, entry->replica);
        record.type = RECORD_MEMBERS;
        record.flags = (uint8_t)entry->kind;
        record.payload = slice_from(id, sizeof id);
    }
    replica_write_entry(replica, entry, &record, NULL);
}

static void on_append(void *cookie, uint64_t first, const ConsensusEntry *entries, size_t count,
                      bool is_received) {
    Replica *replica = cookie;
    if (!is_received) {
        for (size_t i = 0; i < count; i++)
            if (first + i > replica_tail_last(&replica->tail))
                write_own(replica, &entries[i]);
        return;
    }
    ASSERT(first >= replica->received_first &&
           first - replica->received_first + count <= replica->received.len);
    const Slice *records = &replica->received.at[first - replica->received_first];
    if (first <= replica_tail_last(&replica->tail))
        replica_cut(replica, first);
    for (size_t i = 0; i < count;)
        i += replica_write_received(replica, entries + i, records + i, count - i);
    replica_shown_consider_note(replica);
}

static void on_send(void *cookie, const ConsensusMessage *message) {
    Replica *replica = cookie;
    ConsensusMessage sent = *message;
    if (sent.asker == REPLICA_NOTICE) /* the reply to one */
        return;
    if (sent.type == CONSENSUS_PREVOTE && replica_lets_others_stand(replica))
        return;
    if (sent.type == CONSENSUS_APPEND && replica_skips_append(replica, &sent))
        return;
    if (sent.type == CONSENSUS_VOTE)
        replica_note_candidacy(replica, &sent);
    if (sent.type == CONSENSUS_HEARTBEAT_REPLY)
        sent.hint = replica->group->is_reluctant || replica_is_full_and_behind(replica)
                        ? HINT_RELUCTANT
                        : HINT_WILLING;
    /* A heartbeat's commit stops at what the follower has; this tells how far it is behind. */
    if (sent.type == CONSENSUS_HEARTBEAT)
        sent.hint = replica->committed;
    if (sent.type == CONSENSUS_APPEND_REPLY)
        sent.is_forced = replica_has_readers(replica);
    replica_tie_on_send(replica, &sent);
    replica_restart_on_send(replica, &sent);
    replica_send(replica, &sent);
}

static void on_commit(void *cookie, uint64_t index) {
    Replica *replica = cookie;
    if (index <= replica->committed)
        return;
    /* A start must know of a removal: the replica that it would ask for a vote is deleted. */
    bool changes_members =
        replica_last_change(replica) > replica->committed && replica_last_change(replica) <= index;
    replica->committed = index;
    if (index >= replica->recovered)
        replica->snapshots.blind_voters = witness_blind_voters(replica->journal->store->witness);
    if (replica->notes_commits || replica_shown_on_commit(replica, changes_members))
        replica_write_commit(replica, index);
}

static void on_confirmed(void *cookie, uint64_t request, uint64_t index) {
    Replica *replica = cookie;
    LIST_FOR_EACH(link, &replica->reads) {
        JournalRead *read = CONTAINER_OF(link, JournalRead, link);
        if (read->request <= request && request <= replica->request && !read->index)
            read->index = index;
    }
}

static const ConsensusOps engine_ops = {
    .first = on_first,
    .term = on_term,
    .sendable = on_sendable,
    .snapshot = on_snapshot,
    .role = on_role,
    .vote = on_vote,
    .install = on_install,
    .append = on_append,
    .send = on_send,
    .commit = on_commit,
    .confirmed = on_confirmed,
};

/* --- running it --- */

Status replica_open(Replica *replica) {
    const JournalGroup *group = replica->group;
    MemberList members = {0};
    replica_members_at(replica, group->index_applied, &members);
    /* The group goes on applying what the last engine has committed. */
    uint64_t last = replica_tail_last(&replica->tail);
    if (replica->committed > last)
        replica->committed = last;
    uint64_t commit = replica->durable.commit;
    if (commit < replica->committed)
        commit = replica->committed;
    bool is_behind = replica->durable.term < replica->applied_term; /* a state was sent */
    ConsensusSetup setup = {
        .replica = replica->id,
        .term = is_behind ? replica->applied_term : replica->durable.term,
        .vote = is_behind ? 0 : replica->durable.vote,
        .commit = commit,
        .last = last,
        .state = {group->index_applied, replica->applied_term, {members.at, members.len}},
        .changes = replica->tail.changes.at,
        .change_count = replica->tail.changes.len,
        .seed = replica->id * UINT64_C(0x9e3779b97f4a7c15) + group->id,
        .host_tells_commits = true,
    };
    Status status = consensus_open(&setup, &engine_ops, replica, &replica->engine);
    vec_done(&members);
    return status;
}

/* It precedes any other record of the replica. */
void replica_note_creation(Replica *replica) {
    if (replica->stands_on_snapshot) {
        (void)buf_reserve(&replica->snapshot, 1); /* an empty state is one too */
        replica->group->ops->give(replica->group, &replica->snapshot);
    }
    replica_write_state(replica, replica->durable, buf_slice(&replica->snapshot));
    replica_drop_snapshot(replica);
}

/* False: not now. */
static bool is_open(Replica *replica) {
    if (replica->engine)
        return true;
    if (log_is_failed(replica->journal->store->log) || replica_is_installing(replica))
        return false;
    if (replica->is_forced && replica->written != replica->returned)
        return false;
    replica->is_forced = false;
    if (!replica->is_noted && replica->written == replica->returned)
        replica_note_creation(replica);
    if (replica->stands_on_snapshot) /* the engine answers at once for all that it is opened with */
        return false;
    Status status = replica_open(replica);
    if (status == ERR_CORRUPT)
        replica_forgot(replica, consensus_why(replica->engine));
    else if (status != OK) /* a build without the engine */
        replica_damage(replica, status_text(status));
    return status == OK && !replica->is_gone;
}

/* Those without a durable note: the engine says them again, and they are noted again. */
static void forget_commits(Replica *replica) {
    uint64_t kept = replica->durable.commit;
    if (kept < replica->group->index_applied)
        kept = replica->group->index_applied;
    if (replica->committed > kept)
        replica->committed = kept;
}

/* The log has refused some records: opens the engine anew from what is durable. */
static void begin_anew(Replica *replica) {
    uint64_t last = replica_tail_last(&replica->tail);
    consensus_close(replica->engine);
    replica->engine = NULL;
    replica_look(replica);
    if (replica->is_gone)
        return;
    replica_tell_places(replica);
    while (last > replica->group->index_applied && !replica_place_of(replica, last)->place)
        last--;
    if (last < replica_tail_last(&replica->tail))
        replica_cut(replica, last + 1);
    for (size_t i = 0; i < replica->voids.len; i++)
        replica->voids_pending += replica->voids.at[i];
    vec_clear(&replica->voids);
    vec_clear(&replica->syncs);
    replica->noted = replica->durable;
    if (replica->notes_commits)
        forget_commits(replica);
    replica->proposed = 0;
    replica->reappend_next = 0;
    replica->has_failed = false;
}

/* The engine must hear of new entries before any other call. */
bool replica_propose(Replica *replica) {
    size_t count = replica->proposed;
    replica->proposed = 0;
    if (count == 0 || replica_called(replica, consensus_propose(replica->engine, count)))
        return true;
    replica->has_failed = true; /* it has entries that the engine does not know of */
    return false;
}

static bool tell_synced(Replica *replica) {
    size_t told = 0;
    while (told < replica->syncs.len && replica->syncs.at[told].written <= replica->returned)
        told++;
    if (told == 0)
        return false;
    uint64_t sync_id = replica->syncs.at[told - 1].sync_id;
    replica->syncs.len -= told;
    memmove(replica->syncs.at, replica->syncs.at + told,
            replica->syncs.len * sizeof *replica->syncs.at);
    return replica_called(replica, consensus_synced(replica->engine, sync_id));
}

/* Writes and sends what the engine asks for. */
void replica_pump(Replica *replica) {
    do {
        uint64_t sync_id = 0, committed = replica->committed;
        if (!replica_called(replica, consensus_pump(replica->engine, &sync_id)))
            return;
        if (replica->is_leading && replica->committed > committed)
            replica_send_notices(replica, committed);
        if (sync_id)
            vec_push(&replica->syncs, ((PendingSync){sync_id, replica->written}));
    } while (tell_synced(replica));
}

/* Asks for one read index for all new reads, and for those that got no answer. */
static void ask_reads(Replica *replica) {
    uint64_t request = ++replica->request;
    replica->has_new_reads = false;
    replica->has_asked = replica->group->id != 0;
    replica->read_ticks = 0;
    LIST_FOR_EACH(link, &replica->reads) {
        JournalRead *read = CONTAINER_OF(link, JournalRead, link);
        if (read->request > request) /* the others are served by earlier answers too */
            read->request = request;
    }
    (void)replica_called(replica, consensus_confirm(replica->engine, request));
}

static void let_old_go(Replica *replica) {
    if (++replica->kept_ticks < REPLICA_KEEP_TICKS)
        return;
    uint64_t last = replica_tail_last(&replica->tail);
    replica->kept_ticks = 0;
    replica_let_go(replica, replica->kept_last < last ? replica->kept_last : last);
    replica->kept_last = last;
    replica_consider_reappend(replica);
}

void replica_forget(Replica *replica, LogPosition floor) {
    uint64_t first = replica_tail_first(&replica->tail);
    replica_tell_places(replica);
    replica_tail_forget(&replica->tail, floor, replica->index_saved);
    size_t gone = replica_tail_first(&replica->tail) - first;
    if (gone == 0)
        return;
    replica->places.len -= gone;
    memmove(replica->places.at, replica->places.at + gone,
            replica->places.len * sizeof *replica->places.at);
}

static bool can_go_on(const Replica *replica) {
    return !replica->is_gone && !replica_is_damaged(replica) && !replica->has_failed;
}

/* Stands for election, as if a leader had transferred its lead. An only member does so before the
 * engine has told it a term. */
static void stand(Replica *replica) {
    const ConsensusMessage message = {.type = CONSENSUS_TIMEOUT_NOW,
                                      .from = replica->members.at[0].replica,
                                      .to = replica->id,
                                      .term = replica->noted.term};
    replica->stand_ticks = 0;
    (void)replica_called(replica, consensus_receive(replica->engine, &message));
}

/* A replica that was queued since the start has waited out its election time-out there. */
static void make_up_ticks(Replica *replica) {
    uint64_t left = replica->missed_ticks < REPLICA_ELECTION_TICKS_MAX ? replica->missed_ticks
                                                                       : REPLICA_ELECTION_TICKS_MAX;
    replica->missed_ticks = 0;
    for (; left > 0 && !replica->leader; left--) {
        ConsensusView view;
        consensus_view(replica->engine, &view);
        if (view.role != CONSENSUS_FOLLOWER ||
            !replica_called(replica, consensus_tick(replica->engine)))
            return;
    }
}

static void tick(Replica *replica) {
    replica->is_tick_due = replica->has_asked = false;
    replica->probed = 0;
    replica_pace_on_tick(replica);
    let_old_go(replica);
    const Log *log = replica->journal->store->log;
    replica_forget(replica, log_floor(log));
    /* A snapshot transfer can fill the rest of a small volume before let_old_go looks again. */
    if (replica_is_receiving_snapshot(replica) && log_room(log) < log_bytes_used(log))
        replica_consider_reappend(replica);
    if (replica->reappend_next)
        replica_continue_reappend(replica);
    if (!can_go_on(replica))
        return;
    replica_shown_consider_note(replica);
    if (!list_is_empty(&replica->reads) && ++replica->read_ticks >= REPLICA_READ_TICKS)
        replica->has_new_reads = true;
    for (uint64_t to; can_go_on(replica) && (to = replica_next_snapshot_to_report(replica)) != 0;)
        (void)replica_called(replica, consensus_report_snapshot(replica->engine, to, true));
    if (!can_go_on(replica))
        return;
    if (replica->stand_ticks && --replica->stand_ticks == 0 && !replica->leader)
        stand(replica);
    if (can_go_on(replica))
        make_up_ticks(replica);
    if (can_go_on(replica) && replica_quiescence_on_tick(replica) && !replica_awaits_votes(replica))
        (void)replica_called(replica, consensus_tick(replica->engine));
}

/* By the committed members, or by those of its last entry. */
static bool is_only_voter(const Replica *replica) {
    MemberList members = {0};
    ConsensusView view;
    size_t others = 0;
    replica_last_members(replica, &members);
    for (size_t i = 0; i < members.len; i++)
        others += !members.at[i].is_learner && members.at[i].replica != replica->id;
    vec_done(&members);
    consensus_view(replica->engine, &view);
    return others == 0 || view.has_one_voter;
}

/* After a start a replica takes no votes until the peers have said whether its store has forgotten
 * something. An only voter needs none, so it must not stand meanwhile, nor while its group
 * objects. */
static bool must_not_stand(Replica *replica) {
    const GroupOps *ops = replica->group->ops;

    if (replica->leader)
        return false;
    const bool is_early = !replica_check_recovery(replica) ||
                          (ops->may_lead_alone && !ops->may_lead_alone(replica->group));
    return is_early && can_go_on(replica) && is_only_voter(replica);
}

static void run_engine(Replica *replica) {
    if (replica->has_failed && replica->written == replica->returned)
        begin_anew(replica);
    if (!can_go_on(replica) || !is_open(replica) || !replica_propose(replica))
        return;
    if (must_not_stand(replica)) {
        replica->missed_ticks += replica->is_tick_due;
        replica->is_tick_due = false;
    } else if (can_go_on(replica) && replica->stand_ticks && replica_has_met_founders(replica)) {
        stand(replica);
    }
    const bool has_tick = replica->is_tick_due;
    if (can_go_on(replica) && has_tick)
        tick(replica);
    if (can_go_on(replica) && replica->is_send_fetched && replica_end_fetch(replica))
        (void)replica_called(replica, consensus_fetched(replica->engine));
    if (can_go_on(replica) && replica->has_new_reads)
        ask_reads(replica);
    if (can_go_on(replica))
        (void)tell_synced(replica);
    replica->is_asking = replica->has_asked && !has_tick;
    if (can_go_on(replica))
        replica_pump(replica);
    replica->is_asking = false;
    if (replica->paced.len)
        replica_pace_run(replica);
}

static JournalRead *next_ready_read(const Replica *replica) {
    if (replica->is_gone || replica->group->snapshot_index)
        return NULL;
    LIST_FOR_EACH(link, &replica->reads) {
        JournalRead *read = CONTAINER_OF(link, JournalRead, link);
        if (read->index && read->index <= replica->group->index_applied)
            return read;
    }
    return NULL;
}

/* Searches from the front each time: a callback may add or remove reads. */
static void answer_reads(Replica *replica) {
    for (JournalRead *read; (read = next_ready_read(replica)) != NULL;) {
        list_remove(&read->link);
        read->ready(read);
    }
}

uint64_t replicas_run(Journal *journal) {
    uint64_t applied = 0;
    replicas_free(&journal->replicas_gone);
    for (Link *link;
         applied < JOURNAL_ENTRIES_PER_TURN && (link = list_pop_front(&journal->due)) != NULL;) {
        Replica *replica = CONTAINER_OF(link, Replica, due);
        replica_wake_for_work(replica);
        run_engine(replica);
        if (!replica->is_gone)
            applied += replica_apply(replica, JOURNAL_ENTRIES_PER_TURN - applied);
        if (!replica->is_gone) {
            replica_check_catch_up(replica);
            answer_reads(replica);
        }
        replica_snapshot_wake(replica);
    }
    journal_check_pauses(journal); /* a paused replica drains here, not when the log answers */
    return applied;
}

void replicas_end_turn(Journal *journal) {
    journal_snapshots_end_turn(journal);
    replicas_send(journal);
    bulk_end_turn(journal);
    replicas_plan_tick(journal);
}
