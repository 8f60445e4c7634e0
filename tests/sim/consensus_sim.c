#include "consensus_sim.h"

#include <stdio.h>
#include <string.h>

#include "consensus_restart.h"
#include "consensus_world.h"

enum {
    TROUBLED_STEPS = 1000,
    CALM_STEPS_MAX = 4000, /* until all is well again */
    CALM_PUBLISHES = 5,
    VOTERS = 3,
};

/* What the seed does at random. */
static struct {
    unsigned voters;
    uint64_t failed, failed_term; /* the replica that has lost entries last; the next term then */
    bool changes_members, forgets, is_calm;
    bool is_wanted[SERVERS_MAX];
    uint64_t cut_ends;
    uint64_t calm_publishes;
} plan;

/* ---- clients ---- */

static bool takes(const ConsensusHost *host) {
    ConsensusView view;
    consensus_view(host->engine, &view);
    return view.takes || careless == PUBLISH_WHILE_GIVING_AWAY;
}

static void use_group(void) {
    for (unsigned i = 0; i < world.server_count; i++) {
        ConsensusHost *host = &world.hosts[i];
        if (!host->is_up || chance(plan.is_calm ? 40 : 3))
            continue;
        if (host->serves && takes(host)) {
            host_publish(host, 1 + chance(12));
            plan.calm_publishes += plan.is_calm;
        }
        if (!chance(4))
            host_read(host, ++world.requests);
    }
}

/* ---- who has a replica ---- */

/* No change is under way, and all members are somewhere, whoever is asked. */
static bool is_settled(void) {
    for (unsigned i = 0; i < world.server_count; i++) {
        const ConsensusHost *host = &world.hosts[i];
        const ReplicaTail *tail = &host->tail;
        if (!host->replica)
            continue;
        if (tail->changes.len && tail->changes.at[tail->changes.len - 1].index > host->state.index)
            return false;
        for (size_t j = 0; j < host->state.member_count; j++) {
            if (!world_host_of(host->state.members[j].replica))
                return false;
        }
    }
    return true;
}

/* The engine may know already that it is no voter any more. */
static void transfer(ConsensusHost *leader, uint64_t to) {
    Status status = consensus_transfer(leader->engine, to);
    host_expect(leader, "transfer", status == ERR_NOT_FOUND ? OK : status);
}

static void change(ConsensusHost *leader, EntryKind kind, uint64_t replica) {
    if (replica == leader->replica) {
        for (size_t i = 0; i < leader->state.member_count; i++) {
            const ConsensusMember *other = &leader->state.members[i];
            const ConsensusHost *host = world_host_of(other->replica);
            if (!other->is_learner && other->replica != replica && host && host->is_up) {
                transfer(leader, other->replica);
                return;
            }
        }
        return;
    }
    Status status = consensus_change(leader->engine, kind, replica);
    if (status == ERR_BUSY || status == ERR_CLOSED || status == ERR_EXISTS)
        return;
    host_expect(leader, "change", status);
    host_pump(leader);
    world.changes++;
    world_tell("%llu: change %u of %llu", (unsigned long long)leader->replica, kind,
               (unsigned long long)replica);
}

static bool has_caught_up(const ConsensusHost *leader, uint64_t replica) {
    ConsensusProgress list[MEMBERS_MAX];
    size_t count = consensus_progress(leader->engine, list, MEMBERS_MAX);
    for (size_t i = 0; i < count; i++) {
        if (list[i].replica == replica)
            return list[i].durable + 10 >= leader->state.index;
    }
    return false;
}

/* One step towards what is wanted, as the catalog's leader would have it. */
static void move_replicas(void) {
    ConsensusHost *leader = world_leader();
    if (!leader || !takes(leader))
        return;
    const GroupState *state = &leader->state;
    for (size_t i = 0; i < state->member_count; i++) {
        const ConsensusMember *member = &state->members[i];
        const ConsensusHost *host = world_host_of(member->replica);
        if (host && plan.is_wanted[host->server] && member->is_learner &&
            has_caught_up(leader, member->replica)) {
            change(leader, ENTRY_ADD_VOTER, member->replica);
            return;
        }
    }
    for (unsigned i = 0; i < world.server_count; i++) {
        ConsensusHost *host = &world.hosts[i];
        if (!plan.is_wanted[i])
            continue;
        if (!host->replica)
            (void)world_add_replica(i);
        if (!group_state_member(state, host->replica)) {
            change(leader, ENTRY_ADD_LEARNER, host->replica);
            return;
        }
        if (group_state_member(state, host->replica)->is_learner)
            return; /* first all that are wanted, then the others go */
    }
    for (size_t i = 0; i < state->member_count; i++) {
        const ConsensusHost *host = world_host_of(state->members[i].replica);
        if (!host || !plan.is_wanted[host->server]) {
            change(leader, ENTRY_REMOVE, state->members[i].replica);
            return;
        }
    }
    for (unsigned i = 0; i < world.server_count; i++) {
        ConsensusHost *host = &world.hosts[i];
        if (host->replica && !plan.is_wanted[i] && !group_state_member(state, host->replica))
            world_remove_replica(host); /* that is committed */
    }
}

static void want_others(void) {
    memset(plan.is_wanted, 0, sizeof plan.is_wanted);
    for (unsigned n = 0; n < plan.voters;) {
        unsigned i = chance(world.server_count);
        n += !plan.is_wanted[i];
        plan.is_wanted[i] = true;
    }
}

/* ---- faults ---- */

static void crash_one(void) {
    ConsensusHost *host = &world.hosts[chance(world.server_count)];
    if (!host->is_up)
        return;
    size_t open = host->disk.items.len - host->disk.durable;
    host_crash(host, chance((unsigned)open + 1));
    world_tell("%llu: crashes", (unsigned long long)host->replica);
}

/* What was acknowledged as durable is gone: that is known, and the replica is another one. */
static void forget_one(void) {
    ConsensusHost *leader = world_leader(), *host = &world.hosts[chance(world.server_count)];
    if (!leader || !host->replica || host == leader || leader->state.member_count < VOTERS ||
        !is_settled())
        return;
    world_tell("%llu: forgets", (unsigned long long)host->replica);
    if (careless == RETURN_AS_THE_SAME)
        world_wipe(host);
    else
        world_remove_replica(host);
}

/* The last victim counts as failed until it has applied an entry from after its loss. */
static void drop_block(void) {
    const ConsensusHost *failed = plan.failed ? world_host_of(plan.failed) : NULL;
    ConsensusHost *host = &world.hosts[chance(world.server_count)];
    if (!host->replica || !world_leader() || (failed && failed->state.term < plan.failed_term))
        return;
    plan.failed = host->replica;
    plan.failed_term = world.leaders.len;
    (void)restart_drop_block(host, 1 + chance(30));
}

static void cut_links(void) {
    memset(world.is_cut, 0, sizeof world.is_cut);
    plan.cut_ends = world.now + 40 + chance(160);
    if (chance(2))
        return;
    unsigned alone = chance(world.server_count), direction = chance(3);
    for (unsigned i = 0; i < world.server_count; i++) {
        world.is_cut[alone][i] = i != alone && direction != 0;
        world.is_cut[i][alone] = i != alone && direction != 1;
    }
}

static void trouble(void) {
    if (!chance(60))
        crash_one();
    if (plan.forgets && !chance(200))
        forget_one();
    if (world.has_restart_rule && !chance(60))
        drop_block();
    if (world.now >= plan.cut_ends)
        cut_links();
    for (unsigned i = 0; i < world.server_count; i++) {
        ConsensusHost *host = &world.hosts[i];
        if (host->replica && !host->is_up && !chance(25) && !host_start(host))
            world_fail("replica %llu is damaged", (unsigned long long)host->replica);
        if (!chance(250))
            host->paused_until = world.now + 20 + chance(100);
    }
    ConsensusHost *leader = world_leader();
    if (leader && !chance(80)) {
        ConsensusHost *to = &world.hosts[chance(world.server_count)];
        const ConsensusMember *member = group_state_member(&leader->state, to->replica);
        if (to != leader && member && !member->is_learner)
            transfer(leader, to->replica);
    }
    if (world.is_lazy && !chance(20))
        world_lull();
    if (plan.changes_members && !chance(150))
        want_others();
    if (plan.changes_members && !chance(10))
        move_replicas();
}

/* ---- the end ---- */

static void calm_down(void) {
    plan.is_calm = true;
    world.is_patient = false;
    world.loss = world.doubling = 0;
    memset(world.is_cut, 0, sizeof world.is_cut);
    for (unsigned i = 0; i < world.server_count; i++) {
        ConsensusHost *host = &world.hosts[i];
        host->paused_until = 0;
        if (host->replica && !host->is_up && !host_start(host))
            world_fail("replica %llu is damaged", (unsigned long long)host->replica);
    }
}

static bool is_well(void) {
    const ConsensusHost *leader = world_leader();
    if (!leader || plan.calm_publishes < CALM_PUBLISHES || leader->proposals.len)
        return false;
    for (unsigned i = 0; i < world.server_count; i++) {
        const ConsensusHost *host = &world.hosts[i];
        bool is_member = host->replica && group_state_member(&leader->state, host->replica);
        if (is_member != plan.is_wanted[i] ||
            (is_member && host->state.index < leader->state.index))
            return false;
    }
    return leader->state.member_count == plan.voters;
}

static void run(uint64_t seed, bool drops_blocks) {
    memset(&plan, 0, sizeof plan);
    plan.voters = drops_blocks && seed % 8 > 5 ? SERVERS_MAX : VOTERS;
    world_begin(seed, VOTERS + (seed % 4 > 1 ? 2 : 0), plan.voters);
    plan.changes_members = world.server_count > plan.voters;
    plan.forgets = seed % 4 == 3 && !drops_blocks;
    world.has_restart_rule = world.is_patient = drops_blocks;
    world.is_lazy = seed % 3 == 0;
    for (unsigned i = 0; i < plan.voters; i++)
        plan.is_wanted[i] = true;
    world.loss = 5;
    if (seed % 2) {
        world.doubling = 5;
        world.delay = 8;
    }
    while (world.now < TROUBLED_STEPS && world_is_good()) {
        trouble();
        use_group();
        world_step();
    }
    calm_down();
    uint64_t end = world.now + CALM_STEPS_MAX;
    while (world_is_good() && !is_well()) {
        if (world.now == end)
            world_fail("it does not become well again");
        if (!chance(10))
            move_replicas();
        use_group();
        world_step();
    }
}

static bool judge(char *out_problem, size_t problem_size) {
    bool is_good = world_is_good();
    if (!is_good)
        (void)snprintf(out_problem, problem_size, "%s", world.problem);
    world_end();
    return is_good;
}

bool consensus_seed(uint64_t seed, bool is_telling, char *out_problem, size_t problem_size) {
    world.is_telling = is_telling;
    run(seed, false);
    return judge(out_problem, problem_size);
}

bool consensus_restart_seed(uint64_t seed, bool is_telling, char *out_problem,
                            size_t problem_size) {
    world.is_telling = is_telling;
    run(seed, true);
    return judge(out_problem, problem_size);
}

bool consensus_scenario(const ConsensusScenario *scenario, uint64_t seed, char *out_problem,
                        size_t problem_size) {
    world.seed = seed;
    scenario->run();
    return judge(out_problem, problem_size);
}
