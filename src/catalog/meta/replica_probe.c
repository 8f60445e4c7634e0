/* A probe goes from the catalog to a stream's home, where the replica takes the next step of a
 * change, and comes back with a report for the meta leader. */
#include "base/mem.h"
#include "catalog/meta/membership_step.h"
#include "catalog/meta/reassign.h"
#include "catalog/meta/step_down.h"
#include "io/clock.h"
#include "journal/raft/replica_renew.h"
#include "stream/lifecycle/stream_assignment.h"
#include "stream/write/replica/stream_repair.h"

/* Under load a replica always lacks the newest entries. It has caught up if it gets each within
 * this time. */
#define CAUGHT_UP_NS ((uint64_t)1 * NS_PER_S)

enum { MEMBERS_MAX = 2 * ASSIGNED_MAX };

typedef struct Probe {
    Mail mail;
    Assignment assignment;
    uint64_t term;
    bool has_report; /* on its way back */
    ReplicaReport report;
} Probe;

/* ---- on the stream's home ---- */

static void mark_caught_up(Stream *stream) {
    stream->assigned->caught_up = stream->group.index_applied;
    stream->assigned->caught_up_ns = stream->js->home->now_ns;
}

static void on_confirmed(JournalRead *read) {
    StreamAssignment *assigned = CONTAINER_OF(read, StreamAssignment, read);
    assigned->answered_term = assigned->asked_term;
}

/* A quorum has confirmed the lead since this assignment came. Without that, a deposed leader could
 * report members that its successor has changed for an earlier assignment. */
static bool is_confirmed(Stream *stream, uint64_t term) {
    StreamAssignment *assigned = stream->assigned;

    if (assigned->asked_term != term) {
        assigned->asked_term = term;
        assigned->barrier = 0;
        mark_caught_up(stream);
        assigned->read.ready = on_confirmed;
        list_remove(&assigned->read.link);
        journal_confirm(stream->js->journal, &stream->group, &assigned->read);
    }
    return assigned->answered_term == term;
}

/* The read replica at that position is being replaced. It stays until the new one in its cluster
 * has caught up, so that the region always has a copy. */
static bool awaits_successor(const Stream *stream, size_t at, const MembershipGoal *goal,
                             const ConsensusProgress *members, size_t count) {
    const Assignment *assignment = &stream->assigned->assignment;
    const JetStream *js = stream->js;
    const Slice cluster = jetstream_cluster_of(js, replica_server(assignment->replicas[at]));

    if (assignment->marks[at] != (MARK_READ | MARK_LEAVING) ||
        !membership_find(members, count, assignment->replicas[at]) ||
        !jetstream_has_level(js, INTEGRITY_LEVEL))
        return false;
    for (size_t i = 0; i < assignment->count; i++) {
        const uint64_t replica = assignment->replicas[i];
        const ConsensusProgress *member = membership_find(members, count, replica);
        if (assignment->marks[i] == MARK_READ &&
            slice_equal(jetstream_cluster_of(js, replica_server(replica)), cluster))
            return !member || !membership_is_current(goal, member);
    }
    return false;
}

static MembershipStep next_step(const Stream *stream, const ConsensusProgress *members,
                                size_t count) {
    const StreamAssignment *assigned = stream->assigned;
    const Assignment *assignment = &assigned->assignment;
    ConsensusMember wanted[ASSIGNED_MAX], spared[ASSIGNED_MAX];
    uint32_t voters[ASSIGNED_MAX];
    MembershipGoal goal = {{wanted, 0}, {spared, 0}, assigned->own, assigned->caught_up};
    bool is_any_waiting = false;

    for (size_t i = 0; i < assignment->count; i++) {
        const ConsensusMember member = {assignment->replicas[i], assignment_is_read(assignment, i)};
        const bool is_waiting = awaits_successor(stream, i, &goal, members, count);
        is_any_waiting |= is_waiting;
        if (!(assignment->marks[i] & MARK_LEAVING) || is_waiting)
            wanted[goal.wanted.count++] = member;
        else if (!(assignment->marks[i] & MARK_LOST))
            spared[goal.spared.count++] = member;
    }
    if (assignment_wanted(assignment, voters) == 0) /* the meta leader has yet to choose */
        return (MembershipStep){.action = MEMBERSHIP_CATCH_UP};
    MembershipStep step = membership_step(&goal, members, count);
    /* A change of voters does not wait for another region. */
    if (step.action == MEMBERSHIP_DONE && is_any_waiting && !assignment_changes_voters(assignment))
        step.action = MEMBERSHIP_CATCH_UP;
    return step;
}

/* The replicas that go may have the only whole copy of a rotten message. So the leader first
 * repairs the damage that it knows of, and saves that. If reads_all, it first reads all its
 * messages to find more. It serves meanwhile. */
static bool is_verified(Stream *stream, uint64_t round, bool reads_all) {
    StreamAssignment *assigned = stream->assigned;

    assigned->is_verifying =
        reads_all ? !stream_repair_verify(stream, round) : stream->may_be_repaired;
    if (!assigned->is_verifying && stream_repair_take_news(stream)) {
        assigned->needs_checkpoint = true;
        assigned->checkpoint = 0;
    }
    return !assigned->is_verifying && !assigned->needs_checkpoint;
}

/* The other survivors are deleted when the seed of a rescue reports. */
static bool is_seed_verified(Stream *stream) {
    const Assignment *assignment = &stream->assigned->assignment;
    uint64_t survivors[ASSIGNED_MAX];
    size_t count = 0;

    for (size_t i = 0; i < assignment->count; i++) {
        const RemoteServer *remote =
            jetstream_server(stream->js, replica_server(assignment->replicas[i]));
        if (assignment->marks[i] & MARK_LOST && remote &&
            remote_server_is_online(remote, stream->js->home->now_ns))
            survivors[count++] = assignment->replicas[i];
    }
    stream_repair_set_survivors(stream, survivors, count);
    if (count && !is_verified(stream, assignment->rescue_epoch, true))
        return false;
    stream_repair_set_survivors(stream, NULL, 0);
    return true;
}

/* The step removes a voter that nobody has given up. */
static bool gives_up_a_copy(const StreamAssignment *assigned, MembershipStep step,
                            const ConsensusProgress *members, size_t count) {
    const Assignment *assignment = &assigned->assignment;
    const ConsensusProgress *member = membership_find(members, count, step.replica);

    return step.action == MEMBERSHIP_CHANGE && step.kind == ENTRY_REMOVE && member &&
           !member->is_learner && !(assignment_marks(assignment, step.replica) & MARK_LOST);
}

/* The stream is left with fewer replicas, or with one. Any other change sends a new replica a
 * snapshot, and that transfer reads all messages. */
static bool loses_redundancy(const Stream *stream) {
    const Assignment *assignment = &stream->assigned->assignment;
    uint32_t servers[ASSIGNED_MAX];
    size_t wanted = assignment_wanted(assignment, servers);

    return assignment->change == CHANGE_SCALE || wanted == 1 ||
           wanted < (size_t)stream->config->num_replicas;
}

/* The former voters commit a change of members. Until a majority of the new ones has that entry,
 * the leader may be the only one of them with the latest messages. */
static bool has_majority_caught_up(const Stream *stream, const ConsensusProgress *members,
                                   size_t count) {
    size_t voters = 0, caught_up = 0;

    for (size_t i = 0; i < count; i++) {
        if (members[i].is_learner)
            continue;
        voters++;
        caught_up += members[i].replica == stream->assigned->own ||
                     members[i].durable >= stream->group.index_applied;
    }
    return caught_up * 2 > voters;
}

/* A follower counts a removed voter until it knows that the removal is committed. To elect another
 * leader without that vote, a majority must know it. Two voters elect none without this one. */
static bool is_removal_known(Stream *stream, const ConsensusProgress *members, size_t count) {
    StreamAssignment *assigned = stream->assigned;
    size_t voters = 0;

    for (size_t i = 0; i < count; i++)
        voters += !members[i].is_learner;
    if (voters <= 2)
        return true;
    if (!assigned->barrier && !stream->group.offline)
        assigned->barrier = journal_append_barrier(&stream->group);
    return assigned->barrier && stream->group.index_applied >= assigned->barrier;
}

/* Until a report clears MARK_SEED, a restart or an older store can make the seed the only member
 * again. So it adds no member before that. Below LIMITS_LEVEL a restored stream keeps the mark
 * while it refuses writes, as a start recognises it by that (restored_stream.h). */
static bool must_clear_seed(const Stream *stream) {
    const Assignment *assignment = &stream->assigned->assignment;
    const bool keeps_mark = stream->lacks_replicas && !assignment->is_restored;

    return assignment->rescue ||
           (assignment_marks(assignment, stream->assigned->own) & MARK_SEED && !keeps_mark);
}

/* What fails here is tried again with the next probe. */
static void lead_change(Stream *stream, Probe *probe) {
    StreamAssignment *assigned = stream->assigned;
    const Assignment *assignment = &assigned->assignment;
    JournalGroup *group = &stream->group;
    ConsensusProgress members[MEMBERS_MAX];
    size_t count = journal_progress(group, members, MEMBERS_MAX);

    assigned->is_verifying = false;
    if (count > MEMBERS_MAX || (assignment->rescue && !is_seed_verified(stream)))
        return;
    MembershipStep step = next_step(stream, members, count);
    if (stream->js->home->now_ns - assigned->caught_up_ns >= CAUGHT_UP_NS)
        mark_caught_up(stream);
    assigned->lacks_quorum = step.action == MEMBERSHIP_QUORUM;
    if (!has_majority_caught_up(stream, members, count))
        return;
    for (size_t i = 0; i < assignment->count; i++)
        if (assignment->marks[i] & MARK_LEAVING &&
            !membership_find(members, count, assignment->replicas[i]))
            probe->report.removed |= (uint16_t)(1u << i);
    if (probe->report.removed && !is_removal_known(stream, members, count))
        return;
    probe->report.leads = true;
    probe->report.is_done = step.action == MEMBERSHIP_DONE;
    probe->report.ends_restore = assignment->is_restored && !stream->lacks_replicas;
    const bool waits = must_clear_seed(stream) || probe->report.ends_restore;
    probe->has_report = probe->report.removed || probe->report.is_done || waits;
    if (waits)
        return;
    if (gives_up_a_copy(assigned, step, members, count) &&
        !is_verified(stream, (uint64_t)assignment->since_ns, loses_redundancy(stream)))
        return;
    if (step.action == MEMBERSHIP_CHANGE) {
        if (journal_change_member(stream->js->journal, group, step.kind, step.replica) == OK)
            assigned->barrier = 0;
    } else if (step.action == MEMBERSHIP_HAND_OVER) {
        (void)(step_down(stream->js, group, replica_server(step.replica)) == OK);
    }
}

static VoterSet voters_of(const Assignment *assignment, const ConsensusMember *members,
                          size_t count) {
    VoterSet voters = {0};

    for (size_t k = 0; k < count && k < MEMBERS_MAX; k++) {
        voters.count += !members[k].is_learner;
        for (size_t i = 0; !members[k].is_learner && i < assignment->count; i++)
            if (assignment->replicas[i] == members[k].replica)
                voters.bits |= (uint16_t)(1u << i);
    }
    return voters;
}

static void describe_log(const Stream *stream, Probe *probe) {
    const JournalGroup *group = &stream->group;
    ReplicaReport *report = &probe->report;
    ConsensusMember members[MEMBERS_MAX];
    size_t count = journal_members(group, members, MEMBERS_MAX);
    LastEntry last = journal_last_entry(group);

    report->voters = voters_of(&probe->assignment, members, count);
    count = journal_last_members(group, members, MEMBERS_MAX);
    report->last_voters = voters_of(&probe->assignment, members, count);
    report->term = journal_term(group);
    report->last_term = last.term;
    report->last_index = last.index;
    report->damage = (uint8_t)journal_damage(group);
    report->last_seq = stream->state.last_seq;
    report->last_time_ns = stream->state.last_time_ns;
    probe->has_report = true;
}

static void examine(Stream *stream, Probe *probe) {
    JournalGroup *group = &stream->group;
    StreamAssignment *assigned = stream->assigned;

    stream_assignment_tick(stream);
    if (!group->replica)
        return;
    /* Once marked as lost it counts as absent: no rescue chooses it, or begins empty beside it. */
    if (stream_has_replaced_replica(stream)) {
        probe->report.replica = assigned->own;
        probe->report.damage = REPLICA_DIVERGED;
        probe->has_report = !(assignment_marks(&probe->assignment, assigned->own) & MARK_LOST);
        return;
    }
    probe->report.replica = journal_replica(group);
    if (!journal_leader(group) || journal_is_damaged(group) ||
        probe->assignment.rescue == RESCUE_FROZEN) {
        describe_log(stream, probe);
        return;
    }
    if (!assigned || assigned->needs_checkpoint ||
        !journal_can_change_members(stream->js->journal, group))
        return;
    /* A probe without a term asks the quorum while the catalog is being confirmed. */
    if (is_confirmed(stream, journal_term(group)) && journal_term(group) == probe->term) {
        assigned->confirmed_term = probe->term;
        lead_change(stream, probe);
    }
}

static void probe_returned(Worker *here, Mail *mail);

static void probe_arrived(Worker *here, Mail *mail) {
    Probe *probe = CONTAINER_OF(mail, Probe, mail);
    Stream *stream = map64_get(&here->jetstream->streams, probe->report.group);

    if (stream)
        examine(stream, probe);
    mail->arrive = probe_returned;
    worker_post(here, here->all[0], mail);
}

/* ---- on the catalog's worker ---- */

static void probe_returned(Worker *here, Mail *mail) {
    Probe *probe = CONTAINER_OF(mail, Probe, mail);
    Catalog *catalog = here->jetstream->catalog;
    const RemoteServer *leader = members_remote(catalog->members, members_leader(catalog->members));
    const RemoteOps *remote = catalog->js->remote_ops;
    Slice report = slice_from(&probe->report, sizeof probe->report);

    if (probe->has_report && leader)
        remote->tell(remote->cookie, remote_server_name(leader), CATALOG_REPLICA, report);
    else if (probe->has_report)
        repair_on_report(catalog, report);
    mem_free(probe);
}

void replica_probe(Catalog *catalog, Asset *asset, uint64_t term) {
    Worker *here = catalog->js->home;
    Probe *probe = mem_alloc(sizeof *probe);

    *probe = (Probe){
        .mail = {.arrive = probe_arrived},
        .assignment = asset->assignment,
        .term = term,
        .report = {.group = asset->group, .epoch = asset->assignment.epoch},
    };
    worker_post(here, jetstream_home_of(here, asset->group), &probe->mail);
}

/* ---- damaged replicas: without a leader they cannot heal ---- */

typedef struct Sweep {
    Mail mail;
    VEC(uint32_t) groups;
} Sweep;

static void sweep_returned(Worker *here, Mail *mail) {
    Sweep *sweep = CONTAINER_OF(mail, Sweep, mail);
    Catalog *catalog = here->jetstream->catalog;

    for (size_t i = 0; i < sweep->groups.len; i++) {
        Asset *asset = map64_get(&catalog->by_group, sweep->groups.at[i]);
        if (asset)
            replica_probe(catalog, asset, 0);
    }
    vec_done(&sweep->groups);
    mem_free(sweep);
}

static void note_damaged(void *cookie, uint32_t group) {
    Sweep *sweep = cookie;
    vec_push(&sweep->groups, group);
}

static void sweep_arrived(Worker *here, Mail *mail) {
    journal_each_damaged(here->jetstream->journal, note_damaged, CONTAINER_OF(mail, Sweep, mail));
    mail->arrive = sweep_returned;
    worker_post(here, here->all[0], mail);
}

void replica_probe_damaged(Catalog *catalog) {
    Worker *here = catalog->js->home;

    for (unsigned i = 0; i < here->count; i++) {
        Sweep *sweep = mem_zalloc(sizeof *sweep);
        sweep->mail.arrive = sweep_arrived;
        worker_post(here, here->all[i], &sweep->mail);
    }
}
