/* Read replicas: streams of the east (n0 to n2) with a learner in the west (n3, n4). */
#include "catalog/health/health.h"
#include "cluster_regions.h"
#include "cluster_stage.h"
#include "cluster_watchers.h"
#include "stream/consumer/hosting.h"

enum { FIRST_OF_WEST = 3, ROUND_TRIP_MS = 80, SILENCE_MS = 7000, ABSENCE_MS = 310 * 1000 };

static unsigned reader, other; /* the west's servers with and without the read replica */

static void settle(void) {
    watch_until_settled(SETTLE_MS);
    a = watch_leader_of(book);
    reader = regions_read_server(book, WEST);
    other = reader == FIRST_OF_WEST ? FIRST_OF_WEST + 1 : FIRST_OF_WEST;
}

static void begin_in_east(BookKind kind, unsigned voters) {
    regions_lay_out("eeeww");
    for (unsigned n = 0; n < FIRST_OF_WEST; n++)
        for (unsigned far = FIRST_OF_WEST; far < SERVERS_MAX; far++)
            link_sim_set_path(n, far, (LinkPath){.delay_ms = ROUND_TRIP_MS / 2});
    world_begin(SERVERS_MAX);
    watch_until_settled(SETTLE_MS);
    book = client_new_book(kind, voters);
    book->read_replicas = "east,west";
    must(client_create(0, book), "a create");
    publish(0, book, 6);
    settle();
}

static unsigned one_or_three(void) {
    return pick(2) ? 1 : 3;
}

static uint64_t replica_on(unsigned n) {
    const Stream *stream = server_stream(n, book->name);
    return stream ? journal_replica(&stream->group) : 0;
}

static void remove_server(unsigned via, unsigned n) {
    char body[32];
    (void)snprintf(body, sizeof body, "{\"peer\":\"n%u\"}", n);
    must(client_ask(via, NULL, "$JS.API.SERVER.REMOVE", body), "a removal");
}

static void expect_healthy(unsigned n) {
    Health health = {0};
    machine_enter(n);
    for (unsigned i = 0; i < world.servers[n].all[0]->count; i++)
        health_visit(&health, world.servers[n].all[i]->jetstream);
    if (!health_is_good(&health))
        seed_fail("n%u is not healthy", n);
    health_done(&health);
}

/* ---- placement ---- */

static void read_replica_comes_and_goes(void) {
    begin_in_east((BookKind)pick(BOOK_QUEUE + 1), one_or_three());
    const unsigned first = reader;
    const uint64_t id = replica_on(first);
    expect_healthy(reader);
    must(client_scale(other, book, 4 - book->replicas), "scaling");
    settle();
    cut_all_power();
    settle();
    if (replica_on(first) != id)
        seed_fail("the read replica has not outlasted scaling and a restart");
    book->read_replicas = "none";
    must(client_scale(other, book, 3), "an update");
    settle();
    if (replica_on(first))
        seed_fail("the read replica stays");
    cluster_finish();
}

static void read_replica_never_leads(void) {
    begin_in_east(BOOK_LOG, 2);
    server_end(a, END_KILL);
    world_run(SETTLE_MS);
    if (watch_leader_of(book) != NOBODY)
        seed_fail("a voter and a read replica have elected a leader");
    cluster_finish();
}

static void publish_without_the_west(void) {
    const uint64_t before_ms = world.now_ms;
    publish(a, book, 1);
    if (world.now_ms - before_ms >= ROUND_TRIP_MS)
        seed_fail("a publish takes %" PRIu64 " ms", world.now_ms - before_ms);
}

static void read_replica_delays_no_write(void) {
    begin_in_east(BOOK_LOG, one_or_three());
    if (pick(2))
        world.servers[reader].is_disk_stalled = true;
    else
        regions_cut_off(WEST);
    for (unsigned i = 0; i < 100; i++) {
        publish_without_the_west();
        world_run(100);
    }
    expect_healthy(a);
    cluster_finish();
}

static void stream_is_deleted_without_its_read_replica(void) {
    begin_in_east(BOOK_LOG, one_or_three());
    regions_cut_off(WEST);
    world_run(SILENCE_MS);
    must(client_delete(0, book), "a delete");
    book = client_new_book(BOOK_LOG, 3);
    book->read_replicas = "west";
    must(client_create(0, book), "a create under the same name");
    cluster_finish();
}

static void read_replica_is_replaced_in_its_cluster(void) {
    begin_in_east(BOOK_BUCKET, one_or_three());
    const unsigned first = reader;
    must(client_remove_peer(0, book, reader), "a peer's removal");
    settle();
    if (reader == first)
        seed_fail("the removed peer keeps the read replica");
    server_end(reader, END_KILL);
    fault_wipe(reader);
    world_run(SILENCE_MS);
    if (pick(2))
        remove_server(0, reader);
    publish(a, book, 3);
    cluster_finish();
}

static void absent_read_replica_is_replaced(void) {
    begin_in_east(BOOK_BUCKET, 3);
    server_end(reader, END_KILL);
    world_run(ABSENCE_MS - SETTLE_MS);
    if (replica_on(other))
        seed_fail("the read replica is replaced during a reboot");
    world_run((uint64_t)2 * SETTLE_MS);
    if (!replica_on(other))
        seed_fail("the read replica is not replaced");
    cluster_finish();
}

static void stream_moves_to_its_read_replica(void) {
    begin_in_east(BOOK_LOG, 1 + pick(2));
    const unsigned first = reader;
    const uint64_t id = replica_on(first);
    regions_place(book, WEST);
    must(client_scale(0, book, book->replicas), "a move");
    for (unsigned i = 0; i < 20; i++)
        publish_within(pick(world.count), book, SETTLE_MS);
    settle();
    if (replica_on(first) != id || reader != NOBODY || regions_read_server(book, EAST) == NOBODY)
        seed_fail("the clusters have not changed roles");
    cluster_finish();
}

/* Also if that is away at first. */
static void only_voter_is_rescued_from_its_read_replica(void) {
    begin_in_east(BOOK_LOG, 1);
    server_end(a, END_KILL);
    fault_wipe(a);
    if (pick(2))
        server_end(reader, END_STOP);
    world_run(SILENCE_MS);
    remove_server(other, a);
    world_run(SILENCE_MS);
    cluster_finish();
    if (regions_cluster_of(book) != EAST)
        seed_fail("%s has not returned to its cluster", book->name);
}

static void cluster_is_restored_with_read_replicas(void) {
    begin_in_east(BOOK_LOG, one_or_three());
    for (unsigned n = 0; n < world.count; n++) {
        server_end(n, END_KILL);
        fault_back_up(n);
        fault_restore(n);
    }
    cluster_finish();
}

/* ---- reads ---- */

static unsigned any_of_west(void) {
    return pick(2) ? reader : other;
}

static void write_all_keys(void) {
    for (unsigned key = 0; key < KEYS; key++)
        must(client_publish_equal(a, book, key, NULL), "a publish");
    settle();
}

/* The ledger does not judge its answer. */
static Request *get_first_key(unsigned via) {
    return client_ask(via, book, "$JS.API.DIRECT.GET.S0.s0.0", "");
}

static void expect_hosted(const Watcher *watcher) {
    char name[16];
    (void)snprintf(name, sizeof name, "W%u", watcher->number);
    if (!hosting_find(server_stream(reader, book->name), slice_of_text(name)))
        seed_fail("the read replica does not host %s", name);
}

static void delay_requests(bool is_slow) {
    link_sim_slow_lane(reader, a, account_lane(LIT("$G")), is_slow);
    link_sim_slow_lane(other, a, account_lane(LIT("$G")), is_slow);
}

static void delay_appends(bool is_slow) {
    link_sim_slow_lane(a, reader, LANE_RAFT, is_slow);
    link_sim_slow_lane(a, reader, LANE_BULK, is_slow);
}

static void read_replica_answers_under_steady_writes(void) {
    begin_in_east(BOOK_BUCKET, one_or_three());
    write_all_keys();
    const Watcher *near = watchers_add(reader, book), *beside = watchers_add(other, book);
    settle();
    delay_requests(true);
    world.servers[reader].disk_ms = 5;
    for (unsigned i = 0; i < 100; i++) {
        (void)client_publish(a, book);
        world_run(2);
        must(get_first_key(any_of_west()), "a get without the leader");
    }
    delay_requests(false);
    settle();
    expect_hosted(near);
    expect_hosted(beside);
    cluster_finish();
}

/* The acknowledgement reaches the client's server before anything reaches the read replica. */
static void read_replica_shows_writes_through_its_neighbour(void) {
    begin_in_east(BOOK_BUCKET, one_or_three());
    write_all_keys();
    link_sim_set_path(a, reader, (LinkPath){.delay_ms = 4 * ROUND_TRIP_MS});
    for (unsigned key = 0; key < KEYS; key++) {
        must(client_publish_equal(other, book, key, NULL), "a publish");
        must(client_get(other, book, key), "a get");
    }
    cluster_finish();
}

/* The neighbour's link breaks with the commit on it. */
static void read_replica_shows_writes_after_a_broken_link(void) {
    begin_in_east(BOOK_BUCKET, one_or_three());
    write_all_keys();
    link_sim_set_path(a, reader, (LinkPath){.delay_ms = 4 * ROUND_TRIP_MS});
    link_sim_cut(other, reader, true);
    must(client_publish_equal(other, book, 0, NULL), "a publish");
    link_sim_break(other, reader);
    link_sim_cut(other, reader, false);
    for (unsigned i = 0; i < 50; i++, world_run(1 + i / 10))
        (void)client_get(other, book, 0);
    cluster_finish();
}

/* Also one that has heard of commits whose entries never came. */
static void cut_off_read_replica_serves_its_cluster(void) {
    begin_in_east(BOOK_BUCKET, one_or_three());
    write_all_keys();
    const uint64_t last_seq = book->last_seq;
    const Watcher *old = watchers_add(any_of_west(), book);
    settle();
    delay_appends(true);
    publish(a, book, pick(2));
    world_run(ROUND_TRIP_MS);
    regions_cut_off(WEST);
    delay_appends(false);
    world_run(pick(2) ? 3000 : SETTLE_MS);
    const unsigned via = any_of_west();
    must(client_ask(via, book, "$JS.API.STREAM.INFO.S0", ""), "an info");
    must(get_first_key(via), "a get");
    const Watcher *fresh = watchers_add(via, book);
    if (client_wait(client_read(via, book)))
        seed_fail("a linearizable read is answered");
    world_run(SILENCE_MS);
    expect_hosted(old);
    if (fresh->stream_seq != last_seq || !fresh->is_stale)
        seed_fail("a new watcher is at %" PRIu64 " of %" PRIu64, fresh->stream_seq, last_seq);
    fault_heal_all();
    settle();
    if (client_wait(client_ask(via, book, "$JS.API.STREAM.PURGE.S0", "{\"filter\":\"s0.none\"}")))
        seed_fail("a key is purged after a stale listing");
    cluster_finish();
}

static void cut_off_read_replica_keeps_its_heartbeats(void) {
    begin_in_east(BOOK_BUCKET, one_or_three());
    write_all_keys();
    const Watcher *watcher = watchers_add(reader, book);
    settle();
    const unsigned consumers = watcher->consumers;
    regions_cut_off(WEST);
    world_run(2 * SETTLE_MS);
    if (watcher->consumers != consumers || !watcher->is_stale)
        seed_fail("a read replica ends its heartbeats");
    cluster_finish();
}

/* It lacks an acknowledged write, and notices the cut a few ticks before it gives its leader up. */
static void read_replica_is_stale_only_without_a_leader(void) {
    begin_in_east(BOOK_BUCKET, one_or_three());
    delay_appends(true);
    for (unsigned key = 0; key < KEYS; key++)
        must(client_publish_equal(reader, book, key, NULL), "a publish");
    regions_cut_off(WEST);
    delay_appends(false);
    for (unsigned ms = 0; ms < FAILOVER_MS; ms += 20) {
        client_look(reader, book);
        world_run(20);
    }
    cluster_finish();
}

static void leader_answers_for_a_failed_read_replica(void) {
    begin_in_east(BOOK_BUCKET, one_or_three());
    const Watcher *old = watchers_add(other, book);
    write_all_keys();
    if (pick(3) == 0)
        server_end(reader, END_KILL);
    else if (pick(2))
        world.servers[reader].is_disk_stalled = true;
    else
        world.servers[reader].is_paused = true;
    must(client_publish_equal(other, book, 0, NULL), "a publish");
    must(client_get(other, book, 0), "a get");
    const Watcher *fresh = watchers_add(other, book);
    world_run(SETTLE_MS);
    if (old->stream_seq != book->last_seq || fresh->stream_seq != book->last_seq)
        seed_fail("a watcher waits for the read replica");
    cluster_finish();
}

/* The ledger fails a get that lacks a write of more than a second ago, or the client's own. */
static void write_and_get(unsigned rounds) {
    while (rounds--) {
        const unsigned via = world.servers[reader].is_up ? any_of_west() : other;
        for (unsigned i = 0; i < 10; i++)
            publish_without_the_west();
        world_run(1000 + 3 * ROUND_TRIP_MS);
        for (unsigned key = 0; key < KEYS; key++)
            must(client_get(via, book, key), "a get");
        must(client_publish_equal(via, book, 0, NULL), "a publish");
        must(client_get(via, book, 0), "a get");
    }
}

static void write_and_get_until_healed(void) {
    write_and_get(1 + pick(12));
    fault_heal_all();
    write_and_get(3);
    cluster_finish();
}

static void read_replica_has_a_full_disk(void) {
    begin_in_east(BOOK_BUCKET, one_or_three());
    write_all_keys();
    for (unsigned i = 0; server_stream(reader, book->name)->state.last_seq + 1 >= book->last_seq;
         i++) {
        if (i == 100)
            seed_fail("a full read replica keeps up");
        machine_enter(reader);
        disk_sim_set_capacity(disk_sim_used());
        write_and_get(1);
    }
    expect_healthy(a);
    write_and_get_until_healed();
}

static void read_replica_is_away_for_a_while(void) {
    begin_in_east(BOOK_BUCKET, one_or_three());
    write_all_keys();
    server_end(reader, pick(2) ? END_STOP : END_POWER_CUT);
    write_and_get_until_healed();
}

static void read_replica_outlasts_a_lost_quorum(void) {
    begin_in_east(BOOK_BUCKET, 3);
    write_all_keys();
    server_end((a + 1) % FIRST_OF_WEST, END_KILL);
    server_end((a + 2) % FIRST_OF_WEST, END_KILL);
    world_run(SILENCE_MS);
    must(client_get(any_of_west(), book, 0), "a get");
    const Watcher *watcher = watchers_add(any_of_west(), book);
    world_run(SILENCE_MS);
    expect_hosted(watcher);
    cluster_finish();
}

const ClusterScenario cluster_read_replica_scenarios[] = {
    SCENARIO(read_replica_comes_and_goes),
    SCENARIO(read_replica_never_leads),
    SCENARIO(read_replica_delays_no_write),
    SCENARIO(stream_is_deleted_without_its_read_replica),
    SCENARIO(read_replica_is_replaced_in_its_cluster),
    SCENARIO(absent_read_replica_is_replaced),
    SCENARIO(stream_moves_to_its_read_replica),
    SCENARIO(only_voter_is_rescued_from_its_read_replica),
    SCENARIO(cluster_is_restored_with_read_replicas),
    SCENARIO(read_replica_answers_under_steady_writes),
    SCENARIO(read_replica_shows_writes_through_its_neighbour),
    SCENARIO(read_replica_shows_writes_after_a_broken_link),
    SCENARIO(cut_off_read_replica_serves_its_cluster),
    SCENARIO(leader_answers_for_a_failed_read_replica),
    SCENARIO(read_replica_has_a_full_disk),
    SCENARIO(read_replica_is_away_for_a_while),
    SCENARIO(read_replica_outlasts_a_lost_quorum),
    SCENARIO(cut_off_read_replica_keeps_its_heartbeats),
    SCENARIO(read_replica_is_stale_only_without_a_leader),
    {0},
};
