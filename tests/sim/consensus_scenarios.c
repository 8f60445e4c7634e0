/* Each run began as an objection to the rules of the log. Without the rule that answers it, it
 * loses or falsifies something, or stands still. */
#include "consensus_sim.h"

#include <string.h>

#include "consensus_restart.h"
#include "consensus_world.h"

enum { A, B, C, D, PATIENCE = 2000, TICK = 4 };

/* ---- words that the runs are told in ---- */

static bool is_served(void) {
    return world_leader() != NULL;
}

static bool is_acknowledged(void) {
    const ConsensusHost *leader = world_leader();
    return leader && !leader->proposals.len && leader->state.index == world.acknowledged;
}

static bool is_equal(void) {
    const ConsensusHost *leader = world_leader();
    for (unsigned i = 0; leader && i < world.server_count; i++) {
        const ConsensusHost *host = &world.hosts[i];
        if (host->is_up && group_state_member(&leader->state, host->replica) &&
            host->state.index < replica_tail_last(&leader->tail))
            return false;
    }
    return leader != NULL;
}

/* Returns how many steps it took. */
static uint64_t await(const char *what, bool (*is_so)(void)) {
    uint64_t since = world.now;
    while (world_is_good() && !is_so()) {
        if (world.now - since > PATIENCE)
            world_fail("waits in vain: %s", what);
        world_step();
    }
    return world.now - since;
}

static void pass(unsigned steps) {
    while (steps-- && world_is_good())
        world_step();
}

static ConsensusHost *lead(unsigned server) {
    await("a leader", is_served);
    ConsensusHost *host = &world.hosts[server];
    for (uint64_t since = world.now; world_is_good() && !host->serves;) {
        if (world.now - since > PATIENCE)
            world_fail("server %u does not lead", server);
        ConsensusHost *leader = world_leader();
        if (leader && leader != host)
            host_expect(leader, "transfer", consensus_transfer(leader->engine, host->replica));
        pass(TICK);
    }
    return host;
}

static void publish(unsigned count) {
    await("a leader", is_served);
    if (world_is_good())
        host_publish(world_leader(), count);
    await("acknowledgements", is_acknowledged);
}

static void change(EntryKind kind, uint64_t replica) {
    ConsensusHost *leader = world_leader();
    Status status;
    uint64_t since = world.now;
    while (world_is_good() && (status = consensus_change(leader->engine, kind, replica)) != OK) {
        if (world.now - since > PATIENCE)
            world_fail("members cannot be changed");
        if (status != ERR_BUSY)
            host_expect(leader, "change", status);
        pass(1);
    }
    host_pump(leader);
}

static void crash(unsigned server) {
    host_crash(&world.hosts[server], 0);
}

static void start(unsigned server) {
    if (!host_start(&world.hosts[server]))
        world_fail("server %u finds its replica damaged", server);
}

/* No packets between the two sides. */
static void part(unsigned first, unsigned second) {
    for (unsigned i = 0; i < world.server_count; i++) {
        for (unsigned j = 0; j < world.server_count; j++) {
            bool is_in = i == first || i == second, is_other_in = j == first || j == second;
            world_cut(i, j, is_in != is_other_in);
        }
    }
}

static void join(void) {
    memset(world.is_cut, 0, sizeof world.is_cut);
}

/* ---- the runs ---- */

/* {A, B, C} gets D, then B goes. A has both changes, and starts again with what it knew to be
 * committed: if that is neither of them, A and B are a majority, and C and D are one too. */
static void two_majorities(void) {
    world_begin(world.seed, 4, 3);
    (void)lead(A);
    ConsensusHost *added = world_add_replica(D);
    change(ENTRY_ADD_LEARNER, added->replica);
    await("the new replica", is_equal);
    host_checkpoint(&world.hosts[A]);
    world_cut(A, B, true);
    change(ENTRY_ADD_VOTER, added->replica);
    change(ENTRY_REMOVE, world.hosts[B].replica);
    pass(3 * TICK);
    crash(A);
    start(A);
    part(A, B);
    pass(60 * TICK);
    join();
    publish(1);
    await("equal replicas", is_equal);
}

/* A leads a quiescent group and is back before anybody missed it: the others do not tick, so for
 * them its time never ends. */
static void quiet_without_a_leader(void) {
    world_begin(world.seed, 3, 3);
    (void)lead(A);
    publish(3);
    await("equal replicas", is_equal);
    for (int i = 0; i < PATIENCE && !world.hosts[B].is_asleep; i++) {
        pass(TICK);
        world_lull();
    }
    crash(A);
    start(A);
    await("a leader", is_served);
}

/* B helps to acknowledge what C lacks, then forgets it. With C it would be a majority. */
static void a_store_that_forgot(void) {
    world_begin(world.seed, 3, 3);
    (void)lead(A);
    part(A, B);
    publish(5);
    if (careless == RETURN_AS_THE_SAME)
        world_wipe(&world.hosts[B]);
    else
        world_remove_replica(&world.hosts[B]);
    part(B, C);
    pass(100 * TICK);
    join();
    publish(1);
}

/* All lost something, or a majority is gone for good: who has the highest (term, index) bootstraps
 * the group anew, and the others come as new replicas. */
static void bootstrapped_anew(void) {
    world_begin(world.seed, 3, 3);
    (void)lead(A);
    publish(5);
    await("equal replicas", is_equal);
    world_remove_replica(&world.hosts[A]);
    world_remove_replica(&world.hosts[B]);
    world_found_anew(&world.hosts[C]);
    await("a leader", is_served);
    uint64_t first = world_add_replica(A)->replica, second = world_add_replica(B)->replica;
    change(ENTRY_ADD_LEARNER, first);
    change(ENTRY_ADD_VOTER, first);
    change(ENTRY_ADD_LEARNER, second);
    change(ENTRY_ADD_VOTER, second);
    publish(5);
    await("equal replicas", is_equal);
}

/* A lone voter leads without asking anybody. What it sends to a learner before its own vote is
 * durable might be written again, in the same term, as something else. */
static void a_lone_voter_forgets_its_term(void) {
    world_begin(world.seed, 2, 1);
    publish(1);
    uint64_t learner = world_add_replica(B)->replica;
    change(ENTRY_ADD_LEARNER, learner);
    await("equal replicas", is_equal);
    for (int i = 0; i < 20; i++) {
        crash(A);
        start(A);
        ConsensusHost *alone = &world.hosts[A];
        for (int j = 0; j < PATIENCE && alone->role != CONSENSUS_LEADER; j++)
            world_step();
        host_publish(alone, 1 + chance(3));
        pass(chance(TICK));
    }
    publish(1);
    await("equal replicas", is_equal);
}

/* The lead is given to who cannot take it: only ticks end that. */
static void a_transfer_that_fails(void) {
    world_begin(world.seed, 3, 3);
    ConsensusHost *leader = lead(A);
    world_cut(A, B, true);
    world_cut(B, A, true);
    host_expect(leader, "transfer", consensus_transfer(leader->engine, world.hosts[B].replica));
    ConsensusView view;
    for (uint64_t since = world.now; world_is_good(); world_step()) {
        consensus_view(leader->engine, &view);
        if (view.takes)
            break;
        if (world.now - since > 30 * TICK)
            world_fail("nothing can be written any more");
    }
    publish(1);
}

static bool have_all_committed(void) {
    for (unsigned i = 0; i < world.server_count; i++) {
        if (world.hosts[i].state.index < world.acknowledged)
            return false;
    }
    return true;
}

/* Who reads from a follower right after an acknowledgement finds it: the commit is not left to the
 * next tick. */
static void put_then_get(void) {
    world_begin(world.seed, 3, 3);
    (void)lead(A);
    publish(1);
    await("equal replicas", is_equal);
    world.is_still = true;
    for (int i = 0; i < 20; i++) {
        host_publish(&world.hosts[A], 1);
        await("acknowledgements", is_acknowledged);
        await("followers that know of it", have_all_committed);
    }
}

/* Whole appends: who was away is back after a few round trips, not after one for some entries. */
static void a_late_follower(void) {
    world_begin(world.seed, 3, 3);
    (void)lead(A);
    crash(C);
    for (int i = 0; i < 50; i++)
        publish(10);
    start(C);
    if (await("equal replicas", is_equal) > 150 * TICK)
        world_fail("a late follower is slow");
}

/* It is known that the leader's server is gone: nobody waits until its time has passed. */
static void a_known_death(void) {
    world_begin(world.seed, 3, 3);
    (void)lead(A);
    publish(3);
    await("equal replicas", is_equal);
    uint64_t gone = world.hosts[A].replica;
    crash(A);
    pass(TICK); /* what it sent has arrived, too */
    for (unsigned i = B; i <= C; i++)
        host_expect(&world.hosts[i], "gone", consensus_gone(world.hosts[i].engine, gone));
    if (await("a leader", is_served) > 12 * TICK)
        world_fail("the next leader comes late");
}

static bool is_served_by_another(void) {
    const ConsensusHost *leader = world_leader();
    return leader && leader != &world.hosts[A];
}

static bool has_overwritten(void) {
    return world.cuts > 0 || world.snapshots > 0;
}

/* A wrote what nobody else has, which is overwritten. A checkpoint is made at that moment, and
 * power fails: the note is lost, and the log has what it was about to make void. */
static void a_lost_note(void) {
    world_begin(world.seed, 3, 3);
    (void)lead(A);
    publish(3);
    part(A, A);
    for (int i = 0; i < 20; i++) {
        host_publish(&world.hosts[A], 1);
        pass(1);
    }
    await("another leader", is_served_by_another);
    publish(3);
    join();
    await("the note", has_overwritten);
    host_checkpoint(&world.hosts[A]);
    crash(A);
    start(A);
    publish(1);
    await("equal replicas", is_equal);
}

static bool is_leader_known(void) {
    return world.hosts[B].leader && world.hosts[C].leader;
}

/* Only A and B have an entry, and B loses it. A wins, and resigns before it has sent the entry. */
static void a_second_election(void) {
    world_begin(world.seed, 3, 3);
    world.has_restart_rule = true;
    lead(A);
    await("equal replicas", is_equal);
    crash(C);
    publish(1);
    (void)restart_drop_block(&world.hosts[B], 1);
    world.drops_appends = true;
    for (unsigned server = A; server <= C; server++)
        start(server);
    await("heartbeats", is_leader_known);
    host_expect(&world.hosts[A], "resign", consensus_resign(world.hosts[A].engine));
    world.drops_appends = false;
    publish(1);
    await("equal replicas", is_equal);
}

/* The write that B has dropped was never acknowledged, and A does not come back. */
static void two_of_three_after_a_dropped_block(void) {
    enum { TICK_MS = 100 };
    world_begin(world.seed, 3, 3);
    world.has_restart_rule = true;
    publish(1);
    await("equal replicas", is_equal);
    (void)restart_drop_block(&world.hosts[B], 0);
    start(B);
    start(C);
    pass(DROPPED_BLOCK_WAIT_MS / TICK_MS * TICK);
    publish(1);
}

const ConsensusScenario consensus_scenarios[] = {
    {"members change, and a leader that restarts knows neither change", two_majorities},
    {"a quiet group loses its leader for a moment", quiet_without_a_leader},
    {"a store that forgot an entry votes", a_store_that_forgot},
    {"a majority is gone for good", bootstrapped_anew},
    {"a lone voter forgets its term", a_lone_voter_forgets_its_term},
    {"the lead is given to who cannot take it", a_transfer_that_fails},
    {"a get follows a put at once", put_then_get},
    {"a follower is far behind", a_late_follower},
    {"the leader is known to be dead", a_known_death},
    {"the note that made entries void is lost", a_lost_note},
    {"a second election comes before a replica has caught up", a_second_election},
    {"two of three return, one without its last block", two_of_three_after_a_dropped_block},
};
const size_t consensus_scenario_count = sizeof consensus_scenarios / sizeof consensus_scenarios[0];
