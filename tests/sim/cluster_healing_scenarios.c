/* What the cluster moves by itself, and what it must leave alone. */
#include "cluster_copies.h"
#include "cluster_healing.h"
#include "cluster_regions.h"
#include "cluster_stage.h"

enum { HEAL_MS = 10 * 1000, LEADERS_MS = 5000, STREAMS = 9 };

static const Assignment *assignment_on(unsigned n) {
    return healing_assignment_on(n, book);
}

static void require_no_change(unsigned n) {
    if (assignment_on(n)->epoch != 0)
        seed_fail("the replicas of %s have changed", book->name);
}

static void require_three_copies(void) {
    if (copies_count(book) != 3 || assignment_on(a)->change != CHANGE_NONE)
        seed_fail("%s has %u copies, or is changing", book->name, copies_count(book));
}

static void begin_healing(unsigned servers) {
    begin(servers);
    healing_configure(HEAL_MS, 0);
}

static void two_servers_die_in_turn(void) {
    begin_healing(5);
    for (unsigned i = 0; i < 2; i++) {
        server_end(i ? c : b, END_POWER_CUT);
        world_run(HEAL_MS + SETTLE_MS);
        require_three_copies();
        publish(a, book, 3);
    }
    cluster_finish();
}

static void short_absences_move_nothing(void) {
    begin_healing(4);
    for (unsigned i = 0; i < 4; i++) {
        server_end(b, END_KILL);
        world_run(HEAL_MS - FAILOVER_MS);
        server_start(b);
        world_run(FAILOVER_MS);
    }
    require_no_change(a);
    cluster_finish();
}

static void stream_without_majority_is_not_healed(void) {
    begin_healing(5);
    server_end(b, END_KILL);
    server_end(c, END_KILL);
    world_run(HEAL_MS + SETTLE_MS);
    require_no_change(a);
    server_start(b);
    world_run(SETTLE_MS);
    require_three_copies();
    cluster_finish();
}

static void outage_of_the_majority_does_not_count(void) {
    begin_healing(5);
    for (unsigned n = 0; n < world.count; n++)
        if (n != a && n != b)
            server_end(n, END_POWER_CUT);
    world_run(HEAL_MS + SETTLE_MS);
    for (unsigned n = 0; n < world.count; n++)
        if (n != c)
            fault_heal(n);
    world_run(ELECTIONS_MS);
    require_no_change(a);
    cluster_finish();
}

/* Runs until a server has a replica that had none, and returns that server. */
static unsigned await_new_replica(void) {
    unsigned had = 0;

    for (unsigned n = 0; n < world.count; n++)
        had |= server_stream(n, book->name) ? 1u << n : 0;
    for (const uint64_t until_ms = world.now_ms + SETTLE_MS; world.now_ms < until_ms;
         world_step(RETRY_MS))
        for (unsigned n = 0; n < world.count; n++)
            if (!(had >> n & 1) && server_stream(n, book->name))
                return n;
    seed_fail("no server gets a replica");
}

/* The fifth server takes over; or, of four, the first one is back and keeps its replica. */
static void target_of_a_healing_dies(void) {
    begin_healing(4 + pick(2));
    server_end(c, END_KILL);
    const unsigned target = await_new_replica();
    world_run(pick(200));
    server_end(target, END_POWER_CUT);
    if (world.count == 4)
        server_start(c);
    world_run(HEAL_MS + SETTLE_MS);
    require_three_copies();
    cluster_finish();
}

static Request *evacuate(unsigned n) {
    char body[32];
    (void)snprintf(body, sizeof body, "{\"peer\":\"n%u\"}", n);
    return client_ask(a, NULL, "$JS.API.SERVER.EVACUATE", body);
}

static void lost_link_to_the_meta_leader_is_no_absence(void) {
    unsigned leader = 0;

    begin_healing(5);
    while (!leads_catalog(leader))
        leader++;
    const unsigned other = leader == b ? c : b;
    fault_cut_off_from_leader(other, leader);
    world_run(HEAL_MS + SETTLE_MS);
    if (!leads_catalog(leader))
        seed_fail("the meta leader has handed over");
    require_no_change(leader);
    cluster_finish();
}

static void servers_that_were_down_together_keep_their_replicas(void) {
    unsigned spare = 0;

    begin_healing(5);
    while (server_stream(spare, book->name))
        spare++;
    must(evacuate(0 + 1 + 2 + 3 + 4 - a - b - c - spare), "an evacuation"); /* the fifth one */
    server_end(c, END_POWER_CUT);
    server_end(spare, END_POWER_CUT);
    world_run(HEAL_MS + SETTLE_MS);
    server_start(spare);
    world_run(HEAL_MS - FAILOVER_MS);
    require_no_change(a);
    world_run(SETTLE_MS);
    require_three_copies();
    cluster_finish();
}

static void server_whose_disk_hangs_is_healed(void) {
    begin_healing(4);
    world.servers[c].is_disk_stalled = true;
    publish(a, book, 1);
    world_run(HEAL_MS + SETTLE_MS);
    if (assignment_on(a)->epoch == 0 || assignment_on(a)->change != CHANGE_NONE)
        seed_fail("the replica on the hanging disk is not replaced");
    server_end(b, END_KILL);
    publish_within(a, book, ELECTIONS_MS);
    cluster_finish();
}

static void healing_is_cancelled(void) {
    begin_healing(4);
    server_end(c, END_KILL);
    world_run(HEAL_MS - FAILOVER_MS);
    world.drops_stream_appends = true; /* so the move cannot end */
    const unsigned target = await_new_replica();
    const Request *cancel = client_ask(a, book, "$JS.API.STREAM.CANCEL_MOVE.S0", "");
    world_run(10 * RETRY_MS);
    world.drops_stream_appends = false;
    must(cancel, "a cancel");
    world_run(ELECTIONS_MS);
    if (server_stream(target, book->name) || assignment_on(a)->change != CHANGE_NONE)
        seed_fail("the cancelled move goes on");
    publish(a, book, 3);
    world_run(SETTLE_MS);
    require_three_copies();
    cluster_finish();
}

static void evacuation_waits_for_a_spare_server(void) {
    begin(3);
    must(evacuate(c), "an evacuation");
    if (pick(2))
        checkpoint(a);
    cut_all_power();
    world_run(SETTLE_MS);
    require_no_change(a);
    world_grow();
    world_run(SETTLE_MS);
    require_three_copies();
    if (server_stream(c, book->name))
        seed_fail("the evacuated server keeps its replica");
    cluster_finish();
}

/* The east would begin with two replicas, but one of their servers is down. */
static void new_stream_does_not_overflow_into_a_small_cluster(void) {
    regions_lay_out("eeeww");
    world_begin(SERVERS_MAX);
    watch_until_settled(SETTLE_MS);
    must(evacuate(1), "an evacuation");
    server_end(2, END_KILL);
    world_run(SETTLE_MS);
    book = client_new_book(BOOK_LOG, 3);
    if (client_wait(client_create(0, book)))
        seed_fail("a cluster of two servers takes a stream with three replicas");
    server_start(2);
    world_run(SETTLE_MS);
    book = client_new_book(BOOK_LOG, 3);
    must(client_create(0, book), "a create");
    cluster_finish();
}

static void read_replica_stays_until_its_successor_has_caught_up(void) {
    regions_lay_out("eeeww");
    world_begin(SERVERS_MAX);
    watch_until_settled(SETTLE_MS);
    book = client_new_book(BOOK_LOG, 3);
    book->read_replicas = "west";
    must(client_create(0, book), "a create");
    watch_until_settled(SETTLE_MS);
    const unsigned old = regions_read_server(book, WEST);
    (void)evacuate(old);
    const unsigned successor = await_new_replica();
    server_end(successor, END_POWER_CUT);
    world_run(ELECTIONS_MS);
    must(client_scale(0, book, 2), "a scaling");
    world_run(SETTLE_MS);
    publish(0, book, 3);
    world_run(FAILOVER_MS);
    const Stream *copy = server_stream(old, book->name);
    if (!copy || copy->state.last_seq != book->last_seq)
        seed_fail("the west has no current copy");
    if (assignment_changes_voters(assignment_on(0)))
        seed_fail("a scaling waits for a read replica");
    server_start(successor);
    world_run(SETTLE_MS);
    if (server_stream(old, book->name))
        seed_fail("the old read replica stays");
    cluster_finish();
}

static void require_leads(unsigned n, unsigned wanted) {
    unsigned count = 0;

    for (unsigned i = 0; i < ledger.book_count; i++)
        count += watch_leader_of(&ledger.books[i]) == n;
    if (count != wanted)
        seed_fail("n%u leads %u streams, not %u", n, count, wanted);
}

/* They are empty and in files, so they weigh the same. */
static void begin_with_many_streams(void) {
    world_begin(3);
    watch_until_settled(SETTLE_MS);
    while (ledger.book_count < STREAMS) {
        book = client_new_book(BOOK_LOG, 3);
        book->storage = "\"storage\":\"file\"";
        must(client_create(pick(world.count), book), "a create");
    }
    watch_until_settled(SETTLE_MS);
    a = watch_leader_of(book);
    b = next_replica(a);
    c = next_replica(b);
    healing_configure(0, LEADERS_MS);
}

static void leaders_return_but_not_to_a_slow_disk(void) {
    begin_with_many_streams();
    world.servers[c].disk_ms = 600;
    publish(a, book, 1);
    world_run(2 * SETTLE_MS);
    require_leads(c, 0);
    fault_heal(c);
    world_run(2 * SETTLE_MS);
    for (unsigned n = 0; n < world.count; n++)
        require_leads(n, STREAMS / 3);
    cluster_finish();
}

static void leaders_that_an_operator_has_chosen_stay(void) {
    enum { CHOSEN = 7 };

    begin_with_many_streams();
    for (book = ledger.books; book < ledger.books + CHOSEN; book++) {
        give_lead_to(b);
        give_lead_to(a);
    }
    restart(c, END_STOP);
    world_run(SETTLE_MS);
    require_leads(a, CHOSEN);
    cluster_finish();
}

static void leaders_do_not_return_to_a_far_server(void) {
    begin_with_many_streams();
    server_end(c, END_STOP);
    fault_move_away(c, 60);
    world_run(SETTLE_MS);
    server_start(c);
    world_run(2 * SETTLE_MS);
    require_leads(c, 0);
    cluster_finish();
}

static void leaders_return_to_a_new_disk_when_it_has_its_snapshots(void) {
    begin_with_many_streams();
    publish(a, book, 3);
    server_end(c, END_STOP);
    fault_wipe(c);
    world.group_without_snapshot = server_stream(a, book->name)->group.id;
    world_run(ELECTIONS_MS);
    server_start(c);
    world_run(4 * SETTLE_MS);
    require_leads(c, 0);
    world.group_without_snapshot = 0;
    world_run(2 * SETTLE_MS);
    require_leads(c, STREAMS / 3);
    cluster_finish();
}

static void balance_meets_restarts(void) {
    begin_with_many_streams();
    world_grow();
    world_grow();
    watch_until_settled(SETTLE_MS);
    for (unsigned runs = 0; healing_balance(pick(world.count)); runs++) {
        if (runs == STREAMS)
            seed_fail("the balance does not end");
        world_run(pick(300));
        restart(pick(world.count), (ServerEnd)pick(3));
        world_run(SETTLE_MS);
    }
    for (unsigned n = 0; n < world.count; n++) {
        unsigned count = 0;
        for (unsigned i = 0; i < STREAMS; i++)
            count += server_stream(n, ledger.books[i].name) != NULL;
        if (count < 5 || count > 6)
            seed_fail("n%u has %u replicas", n, count);
    }
    cluster_finish();
}

/* A read that waits for a write follows the leader, and must not run out of hops on its way. */
static void no_request_fails_while_the_leader_moves(void) {
    enum { REQUESTS = 900, UNAVAILABLE = 10008 };
    const Request *requests[REQUESTS];
    size_t count = 0;

    world_begin(4);
    watch_until_settled(SETTLE_MS);
    make_book_on(BOOK_BUCKET, pick(3) ? 3 : 1);
    (void)evacuate(a);
    while (count < REQUESTS && server_stream(a, book->name)) {
        requests[count++] = client_publish(pick(world.count), book);
        requests[count++] = client_info(pick(world.count), book);
        requests[count++] = client_read(pick(world.count), book);
        world_run(1 + pick(4));
    }
    for (size_t i = 0; i < count; i++) {
        const bool is_read = i % 3 == 2; /* its key may have no message */
        if (!client_wait(requests[i]) && !(is_read && client_answer_count(requests[i]) &&
                                           client_error_of(requests[i]) != UNAVAILABLE))
            seed_fail("request %zu of %zu fails with %" PRIu64, i, count,
                      client_error_of(requests[i]));
    }
    cluster_finish();
}

const ClusterScenario cluster_healing_scenarios[] = {
    SCENARIO(two_servers_die_in_turn),
    SCENARIO(short_absences_move_nothing),
    SCENARIO(stream_without_majority_is_not_healed),
    SCENARIO(outage_of_the_majority_does_not_count),
    SCENARIO(target_of_a_healing_dies),
    SCENARIO(lost_link_to_the_meta_leader_is_no_absence),
    SCENARIO(servers_that_were_down_together_keep_their_replicas),
    SCENARIO(server_whose_disk_hangs_is_healed),
    SCENARIO(healing_is_cancelled),
    SCENARIO(evacuation_waits_for_a_spare_server),
    SCENARIO(new_stream_does_not_overflow_into_a_small_cluster),
    SCENARIO(read_replica_stays_until_its_successor_has_caught_up),
    SCENARIO(leaders_return_but_not_to_a_slow_disk),
    SCENARIO(leaders_that_an_operator_has_chosen_stay),
    SCENARIO(leaders_do_not_return_to_a_far_server),
    SCENARIO(leaders_return_to_a_new_disk_when_it_has_its_snapshots),
    SCENARIO(no_request_fails_while_the_leader_moves),
    SCENARIO(balance_meets_restarts),
    {"healing_meets_anything", cluster_run_with_healing},
    {0},
};
