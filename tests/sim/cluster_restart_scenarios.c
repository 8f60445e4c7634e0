/* Runs in which a server loses an acknowledged write, and no peer remembers that it had it. */
#include "cluster_stage.h"

enum { FAR_MS = 250 };

static Replica *replica_on(unsigned n) {
    return server_stream(n, book->name)->group.replica;
}

static void end_all(void) {
    for (unsigned n = 0; n < world.count; n++)
        server_end(n, END_KILL);
}

/* Only A and B have the last message, and either has led. All are down, and B has a backup from
 * before the message. */
static void write_behind_c(void) {
    world.is_never_cleaned = true; /* the message stays in the last block */
    begin(3);
    server_end(c, END_KILL);
    world_run(ELECTIONS_MS);
    const unsigned leader = a;
    if (pick(2)) {
        a = b;
        b = leader;
    }
    fault_back_up(b);
    publish(leader, book, 1);
    end_all();
}

static void last_block_is_corrupt_and_its_copy_is_late(void) {
    write_behind_c();
    damage_last_block(b);
    server_start(b);
    if (pick(2)) /* its wait has not begun yet */
        world_run(DROPPED_BLOCK_WAIT_MS);
    if (pick(2)) /* this start finds nothing to drop */
        restart(b, (ServerEnd)pick(3));
    server_start(c);
    world_run(DROPPED_BLOCK_WAIT_MS / 6 + pick(DROPPED_BLOCK_WAIT_MS / 2));
    cluster_finish();
}

static void dropped_block_costs_no_time_when_all_return(void) {
    write_behind_c();
    damage_last_block(b);
    fault_heal_all();
    publish_within(c, book, PEER_WAIT_MS);
    watch_until_settled(SETTLE_MS);
    world_run(FAILOVER_MS);
    server_end(a, END_KILL); /* nor later */
    restart(b, END_KILL);
    publish_within(c, book, SETTLE_MS);
    cluster_finish();
}

/* One of the three that have acknowledged a write is among the others that are up. */
static void dropped_block_costs_no_time_with_four_of_five(void) {
    world_begin(5);
    watch_until_settled(SETTLE_MS);
    make_book_on(BOOK_LOG, 5);
    server_end(c, END_KILL);
    server_end(next_replica(c), END_KILL);
    publish(a, book, 1);
    end_all();
    damage_last_block(b);
    for (unsigned n = 0; n < world.count; n++)
        if (n != a)
            server_start(n);
    publish_within(c, book, SETTLE_MS);
    cluster_finish();
}

/* B and C hear A's heartbeats, but get no entry before it resigns. */
static void second_election_precedes_the_catch_up(void) {
    write_behind_c();
    fault_roll_back(b);
    fault_move_away(a, FAR_MS);
    world.drops_stream_appends = true;
    fault_heal_all();
    for (uint64_t until_ms = world.now_ms + SETTLE_MS; !replica_on(c)->leader; world_step(1))
        if (world.now_ms > until_ms)
            seed_fail("nobody is elected");
    world_run(FAR_MS);
    Replica *leader = replica_on(a);
    (void)replica_called(leader, consensus_resign(leader->engine));
    world_run(FAR_MS);
    world.drops_stream_appends = false;
    cluster_finish();
}

/* B runs alone for longer than it would wait, and C never restarts. */
static void rolled_back_server_is_alone_at_first(void) {
    begin(3);
    fault_move_away(a, FAR_MS);
    fault_isolate(c);
    world_run(ELECTIONS_MS);
    fault_back_up(b);
    publish(a, book, 1);
    server_end(a, END_KILL);
    server_end(b, END_KILL);
    fault_roll_back(b);
    server_start(b);
    world_run(SETTLE_MS);
    server_start(a);
    world_run(FAILOVER_MS); /* for its handshakes */
    for (unsigned n = 0; n < world.count; n++) {
        link_sim_cut(n, c, false);
        link_sim_cut(c, n, false);
    }
    cluster_finish();
}

const ClusterScenario cluster_restart_scenarios[] = {
    SCENARIO(last_block_is_corrupt_and_its_copy_is_late),
    SCENARIO(dropped_block_costs_no_time_when_all_return),
    SCENARIO(dropped_block_costs_no_time_with_four_of_five),
    SCENARIO(second_election_precedes_the_catch_up),
    SCENARIO(rolled_back_server_is_alone_at_first),
    {0},
};
