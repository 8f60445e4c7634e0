/* Runs in which a read goes to another server, while the leader or the replicas change. */
#include "cluster_stage.h"
#include "stream/call/call.h"

static void expect_answers(const Request *request, unsigned count) {
    if (client_answer_count(request) != count)
        seed_fail("a request gets %u answers, not %u", client_answer_count(request), count);
}

/* Returns a server without a replica of the stream. */
static unsigned begin_with_an_outsider(void) {
    unsigned outsider = 0;
    begin(5);
    while (server_stream(outsider, book->name))
        outsider++;
    return outsider;
}

static void get_comes_between_two_leaders(void) {
    unsigned outsider = begin_with_an_outsider();
    const Request *gets[40];
    if (pick(2))
        server_end(a, END_KILL);
    else
        (void)client_step_down(a, book);
    for (size_t i = 0; i < sizeof gets / sizeof *gets; i++) {
        gets[i] = client_get(outsider, book, book->at[1]->key);
        world_step(1);
    }
    for (size_t i = 0; i < sizeof gets / sizeof *gets; i++)
        must(gets[i], "a get");
    cluster_finish();
}

static void end_or_isolate(unsigned n) {
    if (pick(2))
        server_end(n, END_KILL);
    else
        fault_isolate(n);
}

static void leader_dies_with_reads_on_their_way(void) {
    unsigned outsider = begin_with_an_outsider();
    world.servers[a].is_paused = true;
    const Request *reads[] = {client_info(b, book), client_info(outsider, book),
                              client_get(outsider, book, book->at[1]->key),
                              client_ask(c, book, "$JS.API.STREAM.MSG.GET.S0", "{\"seq\":1}")};
    const Request *purge = client_ask(b, book, "$JS.API.STREAM.PURGE.S0", "{\"seq\":1}");
    world_run(RETRY_MS);
    end_or_isolate(a);
    for (size_t i = 0; i < sizeof reads / sizeof *reads; i++)
        must(reads[i], "a read");
    if (client_wait(purge))
        seed_fail("a write is repeated");
    cluster_finish();
}

/* They wait at A for an entry that A never commits. */
static void reads_wait_at_a_leader_that_is_deposed(void) {
    begin(3);
    fault_isolate(a);
    (void)client_publish(a, book);
    const Request *reads[] = {client_info(a, book),
                              client_ask(a, book, "$JS.API.STREAM.MSG.GET.S0", "{\"seq\":1}")};
    publish_within(b, book, FAILOVER_MS);
    fault_heal(a);
    for (size_t i = 0; i < sizeof reads / sizeof *reads; i++)
        must(reads[i], "a read");
    cluster_finish();
}

static void slow_lanes(unsigned from, unsigned to, bool is_slow) {
    for (unsigned lane = 0; lane < CLUSTER_LANES; lane++)
        link_sim_slow_lane(from, to, lane, is_slow);
}

/* A's catalog hears of the next leader before A's replica does. Then a late reply commits the entry
 * for which the reads wait. */
static void reads_wait_while_the_catalog_learns_of_the_next_leader(void) {
    begin(3);
    for (unsigned round = 0; round < 4; round++) {
        make_book(BOOK_LOG); /* on another worker */
        slow_lanes(b, a, true);
        slow_lanes(c, a, true);
        (void)client_publish(a, book);
        const Request *info = client_info(a, book);
        world_run(RETRY_MS);
        world.servers[a].is_paused = true;
        publish_within(b, book, ELECTIONS_MS);
        world.servers[a].is_paused = false;
        world_run(5);
        slow_lanes(watch_leader_of(book) == b ? c : b, a, false);
        world_run(5);
        slow_lanes(b, a, false);
        slow_lanes(c, a, false);
        must(info, "an info");
        watch_until_settled(SETTLE_MS);
    }
    cluster_finish();
}

/* Its replicas live on different workers, and the others have led some of them. */
static void last_server_gives_infos(void) {
    begin(3);
    for (unsigned i = 0; i < 5; i++)
        make_book(BOOK_LOG);
    server_end(a, END_KILL);
    server_end(b, END_KILL);
    world_run(ELECTIONS_MS);
    for (unsigned i = 0; i < ledger.book_count; i++)
        must(client_info(c, &ledger.books[i]), "an info");
    cluster_finish();
}

/* Its links stay up, so nothing but the silence tells C that A cannot answer. */
static void isolated_follower_answers_requests(void) {
    begin(3);
    fault_isolate(c);
    world_run(ELECTIONS_MS);
    const Request *pull = client_pull(c, book, 1), *purge = client_purge(c, book);
    must(client_info(c, book), "an info");
    world_run(FAILOVER_MS);
    expect_answers(pull, 1);
    if (client_error_of(purge) != api_error(JSClusterNotAvailErr).code)
        seed_fail("the purge is not refused");
    cluster_finish();
}

static void request_waits_for_the_end_of_a_silence(void) {
    begin(3);
    fault_isolate(c);
    world_run(ELECTIONS_MS);
    const Request *get = client_ask(c, book, "$JS.API.STREAM.MSG.GET.S0", "{\"seq\":1}");
    world_run(RETRY_MS);
    link_sim_cut(a, c, false);
    link_sim_cut(c, a, false);
    must(get, "a get");
    cluster_finish();
}

static void meta_leader_dies_with_a_read_on_its_way(void) {
    begin(3);
    for (a = 0; !leads_catalog(a);)
        a++;
    world.servers[a].is_paused = true;
    const Request *names = client_ask((a + 1) % 3, book, "$JS.API.STREAM.NAMES", "");
    world_run(RETRY_MS);
    end_or_isolate(a);
    must(names, "a list of names");
    cluster_finish();
}

/* The client's server keeps only the smaller one. */
static void leader_dies_with_a_large_read_on_its_way(void) {
    static char body[5000];
    begin(3);
    world.servers[a].is_paused = true;
    (void)snprintf(body, sizeof body, "%-4096s", "{\"seq\":1}");
    const Request *kept = client_ask(b, book, "$JS.API.STREAM.MSG.GET.S0", body);
    (void)snprintf(body, sizeof body, "%-4097s", "{\"seq\":1}");
    const Request *large = client_ask(b, book, "$JS.API.STREAM.MSG.GET.S0", body);
    world_run(RETRY_MS);
    server_end(a, END_KILL);
    must(kept, "a read");
    world_run(FAILOVER_MS);
    expect_answers(large, 0);
    cluster_finish();
}

/* A comes back after the next leader is known, and answers. Two batches in one inbox would mix. */
static void leader_stalls_with_a_batch_on_its_way(void) {
    unsigned outsider = begin_with_an_outsider();
    world.servers[a].is_paused = true;
    const Request *batch =
        client_ask(outsider, book, "$JS.API.DIRECT.GET.S0", "{\"seq\":1,\"batch\":3}");
    publish_within(b, book, FAILOVER_MS);
    world_run(10 * RETRY_MS);
    world.servers[a].is_paused = false;
    world_run(FAILOVER_MS);
    expect_answers(batch, 3 + 1); /* and the end of the batch */
    cluster_finish();
}

/* A passes the reads back to B, where their answers cross no link. Then A dies. */
static void reads_come_back_to_their_server(void) {
    const Request *reads[60];
    char body[64];
    begin(3);
    (void)snprintf(body, sizeof body, "{\"placement\":{\"preferred\":\"n%u\"}}", b);
    (void)client_ask(a, book, "$JS.API.STREAM.LEADER.STEPDOWN.S0", body);
    for (size_t i = 0; i < sizeof reads / sizeof *reads; i++) {
        reads[i] = client_info(b, book);
        world_step(1);
    }
    world_run(FAILOVER_MS);
    server_end(a, END_KILL);
    world_run(FAILOVER_MS);
    for (size_t i = 0; i < sizeof reads / sizeof *reads; i++)
        expect_answers(reads[i], 1);
    cluster_finish();
}

static void get_waits_on_a_replica_that_leaves(void) {
    begin(3);
    const Request *get = client_ask_with(b, book, "$JS.API.DIRECT.GET.S0",
                                         "HW-Min-Seq: 7\r\nHW-Max-Wait: 60s", "{\"seq\":7}");
    must(client_scale(a, book, 1), "an update");
    world_run(SETTLE_MS);
    if (server_stream(b, book->name))
        seed_fail("the replica stays");
    publish(a, book, 1);
    must(get, "a get");
    expect_answers(get, 1);
    cluster_finish();
}

/* C answers late, so its leader sends it no further append with the commit of its removal. The
 * catalog need not say that it leaves: the change may be cancelled by then. */
static void removed_replica_knows_that_it_is_behind(void) {
    ConsensusMember members[3];
    begin(3);
    const JournalGroup *led = &server_stream(a, book->name)->group;
    const JournalGroup *late = &server_stream(c, book->name)->group;
    const uint64_t of_c = journal_replica(late), until_ms = world.now_ms + SETTLE_MS;
    must(client_scale(a, book, 1), "an update");
    world_run(RETRY_MS / 2);
    machine_enter(a);
    (void)(consensus_unreachable(led->replica->engine, of_c) == OK);
    world.servers[b].disk_ms = RETRY_MS / 5;
    world.servers[c].disk_ms = 5 * RETRY_MS;
    for (; journal_members(led, members, 3) == 3; world_step(1))
        if (world.now_ms > until_ms)
            seed_fail("the stream keeps its replicas");
    world_run(RETRY_MS / 5);
    if (members[0].replica != of_c && members[1].replica != of_c && !journal_is_behind(late, 0, 0))
        seed_fail("the removed replica takes itself for current");
    cluster_finish();
}

/* C sleeps through its removal and the next election, and its catalog cannot apply the change. Its
 * replica still follows A, or has given A up, when C passes on an ack from B. */
static void removed_replica_follows_the_former_leader(void) {
    begin(5);
    world.servers[c].is_paused = true;
    world_run(ELECTIONS_MS);
    must(client_scale(a, book, 2), "an update");
    world_run(ELECTIONS_MS);
    must(client_step_down(a, book), "a step-down");
    world_run(ELECTIONS_MS);
    link_sim_cut(a, c, true);
    world.servers[c].is_disk_stalled = true;
    world.servers[c].is_paused = false;
    world_run(pick(2) ? ELECTIONS_MS : 0);
    publish_within(c, book, ELECTIONS_MS);
    must(client_get(c, book, book->at[book->last_seq]->key), "a get");
    cluster_finish();
}

/* The stream was on A, and is made anew on B. B cannot apply that, so each sends to the other. */
static void two_servers_take_each_other_for_the_leader(void) {
    Book *books[6];
    world_begin(3);
    watch_until_settled(SETTLE_MS);
    for (size_t i = 0; i < sizeof books / sizeof *books; i++)
        books[i] = cluster_make_book(BOOK_LOG, 1);
    a = watch_leader_of(books[0]);
    b = leads_catalog((a + 1) % 3) ? (a + 2) % 3 : (a + 1) % 3;
    for (size_t i = 0; i < sizeof books / sizeof *books; i++)
        if (server_stream(b, books[i]->name)) /* the server with the fewest gets the next one */
            must(client_delete(a, books[i]), "a delete");
    world_run(FAILOVER_MS);
    world.servers[b].is_disk_stalled = true;
    must(client_delete(a, books[0]), "a delete");
    (void)client_create(a, book = client_new_book(BOOK_LOG, 1));
    world_run(10 * RETRY_MS);
    if (server_stream(a, "S0") || server_stream(3 - a - b, "S0"))
        seed_fail("the stream is not assigned to B");
    const Request *get = client_ask(a, book, "$JS.API.DIRECT.GET.S0", "{\"seq\":1}");
    const Request *get_of_key = client_ask(a, book, "$JS.API.DIRECT.GET.S0.s0.0", "");
    const Request *pull = client_pull(a, book, 1);
    world_run(FAILOVER_MS);
    expect_answers(get, 1);
    expect_answers(get_of_key, 1);
    expect_answers(pull, 1);
    cluster_finish();
}

/* The disk of B is slow, so B is the last to apply the create. */
static void get_follows_a_create_at_once(void) {
    world_begin(3);
    watch_until_settled(SETTLE_MS);
    for (b = 0; leads_catalog(b);)
        b++;
    for (unsigned i = 0; i < world.count; i++) { /* each server gets a stream */
        world.servers[b].is_disk_stalled = true;
        const Request *create = client_create(b, book = client_new_book(BOOK_LOG, 1));
        world_run(4 * RETRY_MS);
        world.servers[b].is_disk_stalled = client_answer_count(create) > 0;
        must(create, "a create");
        publish(b, book, 1);
        must(client_get(b, book, book->at[1]->key), "a get");
    }
    cluster_finish();
}

/* They wait on the catalog's worker, which takes no request at all beyond API_CALLS_MAX. */
static void many_gets_wait_for_a_server_that_is_down(void) {
    world_begin(3);
    watch_until_settled(SETTLE_MS);
    a = watch_leader_of(book = cluster_make_book(BOOK_LOG, 1));
    b = (a + 1) % 3;
    server_end(a, END_KILL);
    world_run(FAILOVER_MS);
    for (unsigned i = 0; i < API_CALLS_MAX; i++) {
        server_publish(
            b, false,
            &(Message){.subject = LIT("$JS.API.DIRECT.GET.S0.s0.0"), .reply = LIT("nobody")});
        if (i % 1000 == 0)
            world_step(1);
    }
    world_run(RETRY_MS);
    if (world.servers[b].all[0]->jetstream->api->calls >= API_CALLS_MAX)
        seed_fail("gets leave no room for other requests");
    cluster_finish();
}

/* The lanes between A and C are back before the control link, which carries A's report. */
static void put_then_get_after_a_reconnect(void) {
    enum { STEPS = 60 };
    begin(3);
    link_sim_break(a, c);
    const Request *put = NULL;
    for (unsigned i = 0; i < STEPS && !(put && client_answer_count(put)); i++) {
        link_sim_break_lane(a, c, LINK_LANES);
        world_step(1);
        if (i == STEPS / 4)
            put = client_publish(c, book);
    }
    if (client_wait(put) && journal_leader(&server_stream(c, book->name)->group))
        must(client_get(c, book, book->at[book->last_seq]->key), "a get");
    cluster_finish();
}

/* Nobody writes, so C is not behind. */
static void get_meets_a_hanging_disk(void) {
    begin(3);
    checkpoint(c);
    restart(c, END_STOP); /* its messages are on disk only */
    watch_until_settled(SETTLE_MS);
    world.servers[c].is_disk_stalled = true;
    (void)client_wait(client_get(c, book, book->at[1]->key));
    must(client_get(c, book, book->at[1]->key), "the second get");
    cluster_finish();
}

/* C's replica knows no leader: its log has failed, or it waits for a witness after a start. */
static void put_then_get_without_a_local_leader(void) {
    begin(5);
    if (pick(2)) {
        machine_enter(c);
        disk_sim_fail_for(1, UINT32_MAX);
    } else {
        unsigned outsider = 0;
        while (server_stream(outsider, book->name))
            outsider++;
        server_end(outsider, END_KILL);
        restart(c, END_KILL);
    }
    for (unsigned i = 0; i < 10; i++) {
        world_run(3 * RETRY_MS);
        if (client_wait(client_publish(c, book)))
            must(client_get(c, book, book->at[book->last_seq]->key), "a get");
    }
    cluster_finish();
}

/* C has missed the notice of the last commit, and the restarted leader has yet to learn of it. */
static void get_comes_before_the_first_commit_of_a_term(void) {
    begin(3);
    fault_isolate(c);
    publish(a, book, 1);
    server_end(a, END_KILL);
    server_end(b, END_KILL);
    const JournalGroup *group = &server_stream(c, book->name)->group;
    const uint64_t term = journal_term(group), until_ms = world.now_ms + SETTLE_MS;
    fault_heal_all();
    for (unsigned n = 0; n < world.count; n++)
        world.servers[n].disk_ms = RETRY_MS;
    for (; !journal_leader(group) || journal_term(group) == term; world_step(1))
        if (world.now_ms > until_ms)
            seed_fail("the stream gets no leader");
    must(client_get(c, book, book->at[book->last_seq]->key), "a get");
    cluster_finish();
}

const ClusterScenario cluster_read_scenarios[] = {
    SCENARIO(get_comes_between_two_leaders),
    SCENARIO(leader_dies_with_reads_on_their_way),
    SCENARIO(reads_wait_at_a_leader_that_is_deposed),
    SCENARIO(reads_wait_while_the_catalog_learns_of_the_next_leader),
    SCENARIO(last_server_gives_infos),
    SCENARIO(isolated_follower_answers_requests),
    SCENARIO(request_waits_for_the_end_of_a_silence),
    SCENARIO(meta_leader_dies_with_a_read_on_its_way),
    SCENARIO(leader_dies_with_a_large_read_on_its_way),
    SCENARIO(leader_stalls_with_a_batch_on_its_way),
    SCENARIO(reads_come_back_to_their_server),
    SCENARIO(get_waits_on_a_replica_that_leaves),
    SCENARIO(removed_replica_knows_that_it_is_behind),
    SCENARIO(removed_replica_follows_the_former_leader),
    SCENARIO(two_servers_take_each_other_for_the_leader),
    SCENARIO(get_follows_a_create_at_once),
    SCENARIO(many_gets_wait_for_a_server_that_is_down),
    SCENARIO(put_then_get_after_a_reconnect),
    SCENARIO(get_meets_a_hanging_disk),
    SCENARIO(put_then_get_without_a_local_leader),
    SCENARIO(get_comes_before_the_first_commit_of_a_term),
    {0},
};
