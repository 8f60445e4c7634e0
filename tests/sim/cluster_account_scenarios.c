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

/* Such a stream has no publishes to share with its successor. If its account returns during the
 * step-down, it must take none: they would wait behind the pause, and get no answer. */
static void leader_that_does_not_serve_steps_down(void) {
    begin(3);
    const Stream *stream = server_stream(a, book->name);
    const bool does_transfer_fail = pick(2);

    world.servers[a].is_disk_stalled = true;
    (void)client_publish(a, book);
    world_run(RETRY_MS);
    server_enable_account(a, false);
    for (uint64_t until_ms = world.now_ms + FAILOVER_MS; !journal_is_paused(&stream->group);) {
        if (world.now_ms > until_ms)
            seed_fail("a leader that does not serve does not step down");
        world_step(1);
    }
    server_enable_account(a, true);
    world_run(RETRY_MS);
    (void)client_publish(a, book);
    (void)client_publish(b, book);
    world_run(RETRY_MS);
    if (!stream_is_served(stream) || stream->group.held)
        seed_fail("its account is back, and %s", stream->group.held ? "publishes wait" : "unused");
    world_run(does_transfer_fail ? FAILOVER_MS : 0);
    world.servers[a].is_disk_stalled = false;
    world_run(FAILOVER_MS / 2);
    if (!does_transfer_fail && watch_leader_of(book) == a)
        seed_fail("the leader has stayed");
    for (unsigned n = 0; n < world.count; n++)
        publish_within(n, book, FAILOVER_MS);
    finish();
}

const ClusterScenario cluster_account_scenarios[] = {
    SCENARIO(leader_loses_the_account),
    SCENARIO(only_a_server_without_the_account_has_all),
    SCENARIO(all_lose_the_account),
    SCENARIO(leader_that_does_not_serve_steps_down),
    {0},
};
