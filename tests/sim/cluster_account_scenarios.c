/* Runs in which a reload has taken JetStream from the account on some servers. */
#include "cluster_stage.h"

static void finish(void) {
    fault_heal_all();
    for (unsigned n = 0; n < world.count; n++)
        server_enable_account(n, true);
    cluster_finish();
}

static void leader_loses_the_account(void) {
    begin(3);
    server_enable_account(a, false);
    publish_within(b, book, ELECTIONS_MS);
    world_run(ELECTIONS_MS);
    if (leads_catalog(a))
        seed_fail("a server that lacks the account leads the catalog");

    uint64_t term = journal_term(&server_stream(a, book->name)->group);
    b = watch_leader_of(book);
    c = 3 - a - b;
    must(client_step_down(b, book), "a step-down");
    world_run(FAILOVER_MS);
    if (watch_leader_of(book) != c || journal_term(&server_stream(c, "S0")->group) != term + 1)
        seed_fail("a step-down chooses a server that lacks the account");

    server_end(c, END_KILL);
    for (uint64_t until_ms = world.now_ms + FAILOVER_MS; world.now_ms < until_ms; world_step(1))
        if (server_stream(a, book->name)->is_started)
            seed_fail("a server that lacks the account wins the election");
    publish_within(b, book, FAILOVER_MS);
    finish();
}

/* C cannot win an election before B has given it the last message. */
static void only_a_server_without_the_account_has_all(void) {
    begin(3);
    server_enable_account(b, false);
    server_end(c, END_KILL);
    publish(a, book, 1);
    server_end(a, END_KILL);
    server_start(c);
    publish_within(c, book, SETTLE_MS);
    finish();
}

static void all_lose_the_account(void) {
    begin(3);
    for (unsigned n = 0; n < world.count; n++)
        server_enable_account(n, false);
    world_run(SETTLE_MS);
    uint64_t term = journal_term(&server_stream(a, book->name)->group);
    watch_until_settled(SETTLE_MS);
    world_run(SETTLE_MS);
    if (journal_term(&server_stream(a, book->name)->group) != term)
        seed_fail("the lead goes round");
    b = next_replica(watch_leader_of(book));
    server_enable_account(b, true);
    publish_within(b, book, ELECTIONS_MS);
    finish();
}

const ClusterScenario cluster_account_scenarios[] = {
    SCENARIO(leader_loses_the_account),
    SCENARIO(only_a_server_without_the_account_has_all),
    SCENARIO(all_lose_the_account),
    {0},
};
