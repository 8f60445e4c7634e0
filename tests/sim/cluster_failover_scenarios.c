/* Failovers from the east, whose first server is n0, to the west, which has n3. */
#include "cluster/link.h"
#include "cluster_failover.h"
#include "cluster_regions.h"
#include "cluster_stage.h"
#include "cluster_transfers.h"
#include "cluster_watchers.h"

enum { IN_EAST = 0, IN_WEST = 3, IN_SOUTH = 4, SILENCE_MS = 7000, CONTROL_LANE = LINK_LANES };

static Book *create(BookKind kind, const char *read_replicas) {
    Book *made = client_new_book(kind, 1 + pick(2));

    made->read_replicas = read_replicas;
    if (pick(2))
        regions_place(made, EAST);
    must(client_create(IN_EAST, made), "a create");
    watch_until_settled(SETTLE_MS);
    publish(IN_EAST, made, 5);
    watch_until_settled(SETTLE_MS);
    return made;
}

static void lay_out(const char *layout) {
    regions_lay_out(layout);
    world_begin(SERVERS_MAX);
    watch_until_settled(SETTLE_MS);
}

/* The first needs a rescue of the meta group. */
static void lay_out_any(void) {
    lay_out(pick(2) ? "eeeww" : "eewws");
}

static void expect(bool holds, const char *what) {
    if (!holds)
        seed_fail("%s", what);
}

static void expect_text(const char *answer, const char *text) {
    if (!strstr(answer, text))
        seed_fail("the answer lacks %s: %s", text, answer);
}

static const char *force(void) {
    return failover_run(EAST, WEST, "force", NULL);
}

static void finish_with_the_east(void) {
    failover_return(EAST, NULL);
    watch_until_settled(SETTLE_MS);
    cluster_finish();
}

static uint64_t replica_on(unsigned n) {
    const Stream *stream = server_stream(n, book->name);
    return stream ? journal_replica(&stream->group) : 0;
}

static void write_to_book(unsigned via) {
    (void)client_publish(via, book);
}

static void planned_failover_leads_there_and_back(void) {
    lay_out_any();
    const Book *bare = create(BOOK_QUEUE, NULL);
    book = create(BOOK_LOG, "west");
    (void)watchers_add(IN_SOUTH, book);
    for (unsigned from = EAST; from <= WEST; from++) {
        const unsigned to = from == EAST ? WEST : EAST;
        (void)failover_run(from, to, pick(2) ? "move" : "force", write_to_book);
        watch_until_settled(SETTLE_MS);
        expect(regions_cluster_of(book) == to && regions_cluster_of(bare) == to, "a stream stays");
        expect(regions_read_server(book, from) != NOBODY, "the old cluster has no read replica");
    }
    cluster_finish();
    expect(!world.has_reported_archive, "a planned failover archives a replica");
}

static void only_force_promotes_a_replica(void) {
    lay_out_any();
    book = create(BOOK_LOG, "west");
    regions_cut_off(EAST);
    world_run(SILENCE_MS);
    for (unsigned i = 0; i < 10; i++) {
        const Request *request = failover_ask(IN_WEST, EAST, WEST, i % 2 ? "show" : "move");
        must(request, "a look");
        expect_text(client_system_answer(request), "\"stranded\"");
        expect_text(client_system_answer(request), "\"last_seq\":5,");
        publish(IN_EAST, book, 1);
        world_run(1000);
    }
    cluster_finish();
    expect(regions_cluster_of(book) == EAST, "the stream has moved");
}

static void cut_off_minority_cannot_force(void) {
    lay_out("eswws");
    regions_cut_off(WEST);
    world_run(SILENCE_MS);
    for (unsigned i = 0; i < 8; i++, world_run(1000)) {
        const Request *request = failover_ask(IN_WEST, EAST, WEST, "force");
        must(request, "a failover");
        expect_text(client_system_answer(request), "this side may be the one that is cut off");
    }
    cluster_finish();
}

static void returning_region_archives_what_was_lost(void) {
    const bool is_ahead = pick(2);

    lay_out_any();
    const Book *bare = create(BOOK_LOG, NULL);
    book = create(BOOK_LOG, "west");
    regions_cut_off(EAST);
    publish(watch_leader_of(book), book, is_ahead ? 3 : 0);
    failover_lose(EAST);
    expect_text(force(), "\"name\":\"S0\",\"state\":\"offline\"");
    publish(IN_WEST, book, 4);
    expect(book->last_seq == 9, "the stream does not continue behind its replica's last message");
    finish_with_the_east();
    expect(world.has_reported_archive == is_ahead, "an archive is missing, or needless");
    expect(regions_cluster_of(bare) == EAST && regions_cluster_of(book) == WEST, "a wrong cluster");
}

/* The ledger finds it if the east gives a sequence a second time. */
static void returning_region_acknowledges_nothing(void) {
    lay_out_any();
    book = create(BOOK_LOG, "west");
    failover_lose(EAST);
    (void)force();
    publish(IN_WEST, book, 3);
    fault_heal_all();
    world_run(300); /* for the links */
    world.servers[IN_EAST].has_no_clients = false;
    for (unsigned i = 0; i < 100; i++, world_run(RETRY_MS))
        (void)client_publish(i % 2 ? IN_EAST : IN_WEST, book);
    finish_with_the_east();
}

/* The east gets the west's first publishes before it hears of the failover. */
static void returning_region_does_not_answer_the_others(void) {
    lay_out_any();
    book = create(BOOK_LOG, "west");
    failover_lose(EAST);
    (void)force();
    publish(IN_WEST, book, 3);
    fault_heal_all();
    for (unsigned i = 0; i < 150; i++, world_run(2))
        (void)client_publish(IN_WEST, book);
    finish_with_the_east();
}

/* The east takes the first step, and has an outdated copy of the second stream. */
static void returning_region_takes_no_part_of_a_transaction(void) {
    lay_out("ewwww");
    Book *const books[] = {client_new_book(BOOK_BUCKET, 1), client_new_book(BOOK_BUCKET, 1)};
    books[1]->read_replicas = "west";
    for (unsigned i = 0; i < 2; i++)
        must(client_create(IN_EAST, books[i]), "a create");
    watch_until_settled(SETTLE_MS);
    failover_lose(EAST);
    (void)force();
    fault_heal_all();
    for (unsigned n = 1; n < world.count; n++) /* the news of the failover is late */
        link_sim_slow_lane(n, IN_EAST, CONTROL_LANE, true);
    for (unsigned i = 0; i < 20; i++, world_run(50))
        (void)transfer_send(1 + pick(4), books, 2);
    for (unsigned n = 1; n < world.count; n++)
        link_sim_slow_lane(n, IN_EAST, CONTROL_LANE, false);
    finish_with_the_east();
}

/* The other of the two regions is behind. */
static void newest_replica_wins_in_any_region(void) {
    const unsigned behind = pick(2) ? WEST : SOUTH;

    lay_out("eewws");
    book = create(BOOK_LOG, "west,south");
    Book *copy = client_new_follower(book, 1);
    must(client_create(IN_SOUTH, copy), "a create");
    const unsigned reader = regions_read_server(book, behind);
    const uint64_t id = replica_on(reader);
    const Watcher *south = watchers_add(IN_SOUTH, book), *west = watchers_add(IN_WEST, book);
    watch_until_settled(SETTLE_MS);
    regions_cut(EAST, behind);
    publish(watch_leader_of(book), book, 4);
    world_run(1000);
    failover_lose(EAST);
    (void)force();
    publish_within(IN_WEST, book, FAILOVER_MS);
    expect(book->last_seq >= 10 && south->book && west->book, "messages of a replica are lost");
    expect(replica_on(reader) == id, "the replica that was behind is copied again");
    finish_with_the_east();
    expect(!world.has_reported_archive, "an archive is needless");
}

static void offline_replica_that_is_ahead_is_archived(void) {
    lay_out("eewws");
    book = create(BOOK_LOG, "west,south");
    regions_cut(EAST, WEST);
    publish(watch_leader_of(book), book, 4);
    world_run(1000);
    vec_push(&book->outdated_replicas, replica_on(IN_SOUTH));
    failover_lose(EAST);
    server_end(IN_SOUTH, END_KILL);
    (void)force();
    publish(IN_WEST, book, 6);
    server_start(IN_SOUTH);
    world_run(SETTLE_MS);
    expect(world.has_reported_archive, "the south has not archived its replica");
    finish_with_the_east();
}

/* It has seen 8 in the east, and resumes in the west, where the stream continues with 6. */
static void watcher_that_is_ahead_misses_no_new_message(void) {
    const bool resumes_early = pick(2);

    lay_out_any();
    book = create(BOOK_LOG, "west");
    const unsigned reader = regions_read_server(book, WEST);
    failover_lose(EAST);
    if (!resumes_early)
        (void)force();
    Watcher *watcher = watchers_add(reader, book);
    watcher->stream_seq = 8;
    world_run(SILENCE_MS);
    watcher->stream_seq = 5;
    const unsigned consumers = watcher->consumers;
    (void)force();
    publish(IN_WEST, book, 6);
    watchers_audit();
    expect(watcher->consumers == consumers, "the watcher needs another consumer");
    finish_with_the_east();
}

/* It has seen the new 6 in the west, and resumes in the south, which knows only of the failover. */
static void watcher_on_a_replica_that_is_behind_gets_nothing_twice(void) {
    lay_out("eewws");
    book = create(BOOK_LOG, "west,south");
    failover_lose(EAST);
    world.deaf_replica = replica_on(IN_SOUTH);
    (void)force();
    publish_within(IN_WEST, book, FAILOVER_MS);
    world_run(1000);
    regions_cut(WEST, SOUTH);
    world_run(SILENCE_MS);
    world.deaf_replica = 0;
    watchers_add(IN_SOUTH, book)->stream_seq = 6;
    world_run(SILENCE_MS);
    fault_heal_all();
    publish_within(IN_WEST, book, FAILOVER_MS);
    watchers_audit();
    finish_with_the_east();
}

static void split_transactions_are_named(void) {
    const unsigned behind = pick(3); /* or none */

    lay_out("eewws");
    Book *const buckets[] = {create(BOOK_BUCKET, behind == 0 ? "west" : "south"),
                             create(BOOK_BUCKET, behind == 1 ? "west" : "south")};
    expect(!transfer_wait(transfer_send(IN_EAST, buckets, 2)), "a transfer fails");
    watch_until_settled(SETTLE_MS);
    regions_cut(EAST, WEST);
    expect(!transfer_wait(transfer_send(IN_EAST, buckets, 2)), "a transfer fails");
    world_run(1000);
    failover_lose(EAST);
    const char *const wanted[] = {"\"name\":\"S1\",\"other\":\"S0\"",
                                  "\"name\":\"S0\",\"other\":\"S1\"", "\"split_transactions\":[]"};
    for (unsigned i = 0; i < 3; i++) { /* later transactions do not hide it */
        expect_text(force(), wanted[behind]);
        expect(!transfer_wait(transfer_send(IN_WEST, buckets, 2)), "a later transfer fails");
        checkpoint(IN_WEST);
        restart(IN_WEST, END_KILL);
        world_run(SILENCE_MS);
    }
    finish_with_the_east();
}

/* New servers take its names, before or after the failover. Later an old disk is found. */
static void stream_without_replica_never_begins_empty(void) {
    lay_out_any();
    Book *bare = create(BOOK_LOG, NULL);
    book = create(BOOK_LOG, "west");
    a = watch_leader_of(bare);
    failover_lose(EAST);
    if (pick(2))
        (void)force();
    for (unsigned n = 0; regions_of(n) == EAST; n++) {
        server_end(n, END_STOP);
        if (n == a)
            fault_back_up(n);
        fault_wipe(n);
    }
    fault_heal_all();
    world_run(SETTLE_MS);
    expect_text(force(), "\"name\":\"S0\",\"state\":\"offline\"");
    world_run(SETTLE_MS);
    publish(IN_WEST, book, 1);
    expect(watch_leader_of(bare) == NOBODY, "the stream has begun empty");
    server_end(a, END_STOP);
    fault_roll_back(a);
    finish_with_the_east();
}

static void removed_region_brings_its_streams_back(void) {
    lay_out("eewws");
    book = create(BOOK_LOG, NULL);
    failover_lose(EAST);
    must(client_ask(IN_WEST, NULL, "$JS.API.SERVER.REMOVE", "{\"peer\":\"n0\"}"), "a removal");
    must(client_ask(IN_WEST, NULL, "$JS.API.SERVER.REMOVE", "{\"peer\":\"n1\"}"), "a removal");
    world_run(SILENCE_MS);
    finish_with_the_east();
}

/* The server that has read its archive counts as evacuated, and is needed now. */
static void restored_stream_fails_over_to_all_servers(void) {
    lay_out("eeeww");
    (void)failover_run(EAST, WEST, "move", NULL); /* the meta leader */
    book = client_new_book(BOOK_LOG, 2);
    book->read_replicas = "west";
    must(client_begin_restore(IN_EAST, book), "a restore");
    must(client_end_restore(IN_EAST, book), "the end of a restore");
    watch_until_settled(SETTLE_MS);
    failover_lose(EAST);
    (void)force();
    finish_with_the_east();
}

/* The stream continues from the one that has returned, once the other is removed for good. */
static void half_of_a_region_returns(void) {
    lay_out("eewws");
    book = create(BOOK_LOG, NULL);
    must(client_scale(IN_EAST, book, 2), "a scaling");
    watch_until_settled(SETTLE_MS);
    failover_lose(EAST);
    (void)force();
    server_end(1, END_KILL);
    fault_wipe(1);
    fault_heal(IN_EAST);
    world_run(SILENCE_MS);
    must(client_ask(IN_WEST, NULL, "$JS.API.SERVER.REMOVE", "{\"peer\":\"n1\"}"), "a removal");
    publish_within(IN_WEST, book, SETTLE_MS);
    fault_heal_all();
    world_run(SILENCE_MS);
    finish_with_the_east();
}

/* The read replica loses its disk right after the east was given up for it. */
static void promotion_without_a_replica_waits_for_the_region(void) {
    lay_out("eewws");
    book = create(BOOK_LOG, "south");
    failover_lose(EAST);
    vec_clear(&book->outdated_replicas);
    must(failover_ask(IN_WEST, EAST, WEST, "force"), "the removal of the east");
    world_run(SILENCE_MS);
    while (leads_catalog(IN_SOUTH)) {
        (void)client_step_down(IN_WEST, NULL);
        world_run(FAILOVER_MS);
    }
    world.servers[IN_SOUTH].is_disk_stalled = true;
    must(failover_ask(IN_WEST, EAST, WEST, "force"), "a promotion");
    server_end(IN_SOUTH, END_KILL);
    fault_wipe(IN_SOUTH);
    server_start(IN_SOUTH);
    world_run(SETTLE_MS);
    expect(!client_wait(client_publish(IN_WEST, book)), "the stream has begun empty");
    finish_with_the_east();
    expect(regions_cluster_of(book) == WEST, "the stream has not failed over");
}

static void returning_servers_share_the_read_replicas(void) {
    const Book *books[4];
    unsigned on_first = 0;

    lay_out("eewws");
    for (unsigned i = 0; i < 4; i++)
        books[i] = create(BOOK_LOG, "west");
    failover_lose(EAST);
    (void)force();
    fault_heal_all();
    server_end(1, END_KILL);
    world_run(SILENCE_MS);
    if (pick(2)) { /* the other one is late, and is not awaited for ever */
        world_run(2 * SETTLE_MS);
        expect(regions_read_server(books[0], EAST) == IN_EAST, "the east has no read replica");
    } else {
        failover_return(EAST, NULL);
        watch_until_settled(SETTLE_MS);
        for (unsigned i = 0; i < 4; i++)
            on_first += regions_read_server(books[i], EAST) == IN_EAST;
        expect(on_first < 4, "the first server to return has all read replicas");
    }
    finish_with_the_east();
}

/* The east is back, but only one of its servers has a vote in the meta group yet. */
static void region_is_lost_while_the_other_rejoins(void) {
    lay_out("eeeww");
    failover_lose(EAST);
    (void)force();
    world_run(SILENCE_MS);
    fault_heal_all();
    world.servers[1].is_disk_stalled = world.servers[2].is_disk_stalled = true;
    world_run(SILENCE_MS);
    failover_lose(WEST);
    (void)failover_run(WEST, EAST, "force", NULL);
    failover_return(WEST, NULL);
    book = create(BOOK_LOG, "west");
    cluster_finish();
}

/* Its server was down when the meta group was rescued, and has to join that again. */
static void replica_of_a_rejoining_server_is_promoted(void) {
    lay_out("eewws");
    book = create(BOOK_LOG, "south");
    failover_lose(EAST);
    server_end(IN_SOUTH, END_KILL);
    expect_text(force(), "its replica on n4 is offline");
    server_start(IN_SOUTH);
    for (unsigned i = 0; i < 50 && strstr(force(), "n4 is offline"); i++)
        world_run(RETRY_MS);
    expect(watch_leader_of(book) != NOBODY, "the failover ends without the stream");
    finish_with_the_east();
}

static bool has_whole_replica(unsigned n) {
    const Stream *stream = server_stream(n, book->name);
    return stream && stream->state.last_seq == book->last_seq && !stream->group.snapshot_index &&
           !stream->group.replica->snapshots.receiver;
}

/* The east is lost while the stream moves to the south. A rejoining server lists no
 * voters, so the failover has to wait for it. */
static void voter_of_a_rejoining_server_is_awaited(void) {
    lay_out("eewws");
    book = create(BOOK_LOG, NULL);
    must(client_scale(IN_EAST, book, 1), "a scaling");
    watch_until_settled(SETTLE_MS);
    regions_place(book, SOUTH);
    (void)client_scale(IN_EAST, book, 1);
    for (const uint64_t until_ms = world.now_ms + SETTLE_MS; !has_whole_replica(IN_SOUTH);
         world_step(1))
        expect(world.now_ms < until_ms, "the stream does not move");
    failover_lose(EAST);
    server_end(IN_SOUTH, END_KILL);
    expect_text(force(), "its replica on n4 is offline");
    server_start(IN_SOUTH);
    for (unsigned i = 0; i < 50 && strstr(force(), "n4 is offline"); i++)
        world_run(RETRY_MS);
    publish_within(IN_WEST, book, SETTLE_MS);
    finish_with_the_east();
}

static size_t jumps_of_book(void) {
    watch_until_settled(SETTLE_MS);
    return server_stream(watch_leader_of(book), book->name)->jumps.all.len;
}

static void failover_reuses_no_revision(void) {
    lay_out_any();
    book = client_new_book(BOOK_BUCKET, 1 + pick(2));
    book->read_replicas = "west";
    book->jumps = true;
    must(client_create(IN_EAST, book), "a create");
    publish(IN_EAST, book, 5);
    expect(jumps_of_book() == 0, "a new stream jumps");
    regions_cut_off(EAST);
    publish(watch_leader_of(book), book, 20);
    failover_lose(EAST);
    (void)failover_run(EAST, WEST, "force", write_to_book);
    finish_with_the_east();
}

static void rescue_reuses_no_revision(void) {
    world_begin(3);
    watch_until_settled(SETTLE_MS);
    book = cluster_make_jumping_book(3);
    for (size_t round = 0; round < 3 && book_is_live(book); round++) { /* a client may delete it */
        const size_t jumps = jumps_of_book();
        expect(round ? jumps >= round : jumps == 0, "jumps and rescues differ");
        if (pick(2))
            checkpoint(pick(3));
        cut_all_power();
        expect(jumps_of_book() == jumps, "a restart makes the stream jump");
        const unsigned leader = watch_leader_of(book), behind = next_replica(leader);
        server_end(behind, END_KILL);
        publish(leader, book, 20);
        cluster_rescue(behind, true);
        for (unsigned i = 0; i < 40; i++, world_run(pick(200)))
            write_to_book(pick(3));
    }
    cluster_finish();
}

const ClusterScenario cluster_failover_scenarios[] = {
    SCENARIO(planned_failover_leads_there_and_back),
    SCENARIO(only_force_promotes_a_replica),
    SCENARIO(cut_off_minority_cannot_force),
    SCENARIO(returning_region_archives_what_was_lost),
    SCENARIO(returning_region_acknowledges_nothing),
    SCENARIO(returning_region_does_not_answer_the_others),
    SCENARIO(returning_region_takes_no_part_of_a_transaction),
    SCENARIO(newest_replica_wins_in_any_region),
    SCENARIO(offline_replica_that_is_ahead_is_archived),
    SCENARIO(watcher_that_is_ahead_misses_no_new_message),
    SCENARIO(watcher_on_a_replica_that_is_behind_gets_nothing_twice),
    SCENARIO(split_transactions_are_named),
    SCENARIO(stream_without_replica_never_begins_empty),
    SCENARIO(removed_region_brings_its_streams_back),
    SCENARIO(half_of_a_region_returns),
    SCENARIO(returning_servers_share_the_read_replicas),
    SCENARIO(promotion_without_a_replica_waits_for_the_region),
    SCENARIO(restored_stream_fails_over_to_all_servers),
    SCENARIO(region_is_lost_while_the_other_rejoins),
    SCENARIO(replica_of_a_rejoining_server_is_promoted),
    SCENARIO(voter_of_a_rejoining_server_is_awaited),
    SCENARIO(failover_reuses_no_revision),
    SCENARIO(rescue_reuses_no_revision),
    {"failovers_meet_faults", cluster_run_failovers},
    {0},
};
