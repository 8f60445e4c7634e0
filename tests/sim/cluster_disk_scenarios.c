/* Runs in which disks are slow, hang or fail for long. The cluster must serve meanwhile. */
#include "cluster_stage.h"
#include "stream/call/group_view.h"
#include "stream/consumer/consumer.h"
#include "stream/consumer/consumer_set.h"

/* ---- slow and hanging disks ---- */

static void disk_of_the_leader_hangs(void) {
    begin(3);
    world.servers[a].is_disk_stalled = true;
    publish_within(pick(3), book, ELECTIONS_MS + FAILOVER_MS);
    must(client_read(a, book), "a read");
    cluster_finish();
}

static void disk_of_the_meta_leader_hangs(void) {
    begin(5);
    for (a = 0; !leads_catalog(a);)
        a++;
    world.servers[a].is_disk_stalled = true;
    (void)client_wait(client_scale((a + 1) % 5, book, 4));
    (void)client_wait(client_create((a + 1) % 5, client_new_book(BOOK_LOG, 3)));
    must(client_create((a + 1) % 5, client_new_book(BOOK_LOG, 5)), "a create");
    cluster_finish();
}

/* Another leader would be no faster, and the publish would get no answer. */
static void all_disks_hang(void) {
    begin(3);
    for (unsigned n = 0; n < world.count; n++)
        world.servers[n].is_disk_stalled = n != c || pick(2);
    const Request *waiting = client_publish(a, book);
    world_run(SETTLE_MS);
    fault_heal_all();
    must(waiting, "a publish that has waited");
    cluster_finish();
}

static void disk_of_a_follower_hangs(void) {
    enum { PUBLISHES = 450, UNWRITTEN_MAX = 300 };
    begin_with(BOOK_BUCKET, "\"storage\":\"file\"");
    publish(a, book, 1);
    watch_until_settled(SETTLE_MS);
    world.servers[c].is_disk_stalled = true;
    for (unsigned i = 0; i < PUBLISHES; i++) {
        publish(a, book, 1);
        world_run(REPLICA_TICK_MS);
    }
    const Replica *replica = server_stream(c, book->name)->group.replica;
    if (replica->written - replica->returned > UNWRITTEN_MAX)
        seed_fail("a follower keeps all that its disk does not take in memory");
    cluster_finish();
}

static void new_streams_avoid_a_hanging_disk(void) {
    begin(3);
    world.servers[c].is_disk_stalled = true;
    for (uint64_t until_ms = world.now_ms + SETTLE_MS / 2; world.now_ms < until_ms;) {
        (void)client_scale(a, book, 3);
        publish(a, book, 1);
        world_run(FAILOVER_MS);
    }
    for (unsigned i = 0; i < 2 * world.count; i++) {
        Book *single = client_new_book(BOOK_LOG, 1);
        must(client_create(a, single), "a create");
        publish(b, single, 1);
    }
    cluster_finish();
}

/* A replica that joins has snapshot_index 1 until its snapshot begins. */
static bool is_receiving_snapshot(unsigned n) {
    const Stream *stream = server_stream(n, book->name);
    return stream && stream->group.snapshot_index > 1;
}

/* A goes on with the snapshot transfer when it has lost the lead, but cannot read. */
static void disk_hangs_in_a_snapshot(void) {
    begin(4);
    unsigned spare = 6 - a - b - c;
    publish(a, book, 400);
    restart(a, END_STOP); /* its messages are on disk only */
    give_lead_to(a);
    (void)client_remove_peer(b, book, c);
    for (unsigned ms = 0; ms < SETTLE_MS && !is_receiving_snapshot(spare); ms++)
        world_step(1);
    world.servers[a].is_disk_stalled = true;
    publish_within(b, book, SETTLE_MS);
    world_run(ELECTIONS_MS);
    if (is_receiving_snapshot(spare))
        seed_fail("a fill waits for a former leader whose disk hangs");
    cluster_finish();
}

/* A vote takes longer than an election time-out. */
static void voter_has_a_slow_disk(void) {
    enum { ELECTED_MS = 60 * 1000 };
    begin(3);
    world.servers[b].disk_ms = 2500;
    world.servers[c].disk_ms = pick(2) ? 2500 : 0;
    server_end(a, END_KILL);
    for (uint64_t until_ms = world.now_ms + ELECTED_MS; watch_leader_of(book) == NOBODY;) {
        if (world.now_ms > until_ms)
            seed_fail("slow disks elect nobody");
        world_run(RETRY_MS);
    }
    cluster_finish();
}

/* B's replies come 200 ms late, as from a slow disk or from afar. So under load it always lacks the
 * newest entries. */
static void new_replica_replies_late(void) {
    enum { ROUNDS = 50, PUBLISHES = 20 };
    ConsensusMember members[3];
    world.has_large_caches = true; /* a leader that loses entries from its cache probes anew */
    begin(3);
    for (a = 0; !leads_catalog(a);)
        a++;
    do
        book = cluster_make_book(BOOK_BUCKET, 1);
    while (watch_leader_of(book) != a);
    b = (a + 1) % 3;
    for (unsigned i = 0; i < ROUNDS * PUBLISHES; i++) {
        link_sim_cut(b, a, i % PUBLISHES != 0);
        link_sim_cut(a, b, i % PUBLISHES != 1);
        if (i == PUBLISHES)
            (void)client_scale(a, book, 3);
        (void)client_publish(a, book);
        world_run(10);
    }
    if (journal_members(&server_stream(a, book->name)->group, members, 3) != 3 ||
        members[1].is_learner || members[2].is_learner)
        seed_fail("a replica that keeps up gets no vote");
    cluster_finish();
}

/* ---- disks that fail, or lose data ---- */

static void new_streams_avoid_a_failed_disk(void) {
    begin(3);
    machine_enter(c);
    disk_sim_fail_for(1, UINT32_MAX);
    publish(a, book, 1);
    world_run(ELECTIONS_MS);
    for (unsigned i = 0; i < 2 * world.count; i++) {
        Book *single = client_new_book(BOOK_LOG, 1);
        must(client_create(a, single), "a create");
        publish(b, single, 1);
    }
    cluster_finish();
}

/* The entries that C lacks lie on bad sectors. A snapshot does without them. */
static void leader_cannot_read_its_log(void) {
    world.checkpoint_bytes = UINT64_C(1) << 30;
    world.is_never_cleaned = true;
    begin(3);
    server_end(c, END_KILL);
    publish(a, book, 40);
    must(client_ask(a, book, "$JS.API.STREAM.PURGE.S0", ""), "a purge");
    book->purge_asked = book->last_seq + 1;
    for (unsigned i = 0; i < 2; i++) {
        checkpoint(i ? a : b);
        restart(i ? a : b, END_STOP);
    }
    publish_within(a, book, SETTLE_MS);
    a = watch_leader_of(book);
    machine_enter(a);
    disk_sim_fail_reads(1, UINT64_MAX);
    server_start(c);
    world_run(ELECTIONS_MS);
    if (server_stream(c, book->name)->state.last_seq < book->last_seq)
        seed_fail("a follower waits for entries that its leader cannot read");
    machine_enter(a);
    disk_sim_fail_reads(0, 0);
    cluster_finish();
}

/* After its restart B has no message in memory. */
static void follower_cannot_read_a_message(void) {
    static const char *const bodies[] = {"{\"seq\":2}", "{\"seq\":3,\"no_hdr\":true}",
                                         "{\"seq\":4,\"next_by_subj\":\"s0.*\"}",
                                         "{\"start_time\":\"1970-01-01T00:00:00Z\"}"};
    begin(3);
    publish(a, book, 40);
    checkpoint(b);
    restart(b, END_STOP);
    watch_until_settled(SETTLE_MS);
    machine_enter(b);
    disk_sim_fail_reads(1, UINT64_MAX);
    for (unsigned key = 0; key < KEYS; key++)
        must(client_get(b, book, key), "a get of a key");
    for (size_t i = 0; i < sizeof bodies / sizeof bodies[0]; i++)
        must(client_ask(b, book, "$JS.API.DIRECT.GET.S0", bodies[i]), bodies[i]);
    server_end(a, END_KILL);
    if (pick(2))
        server_end(c, END_KILL);
    const Request *without_leader = client_get(b, book, 0);
    world_run(ELECTIONS_MS);
    if (client_answer_count(without_leader) > 1)
        seed_fail("a get is answered twice");
    machine_enter(b);
    disk_sim_fail_reads(0, 0);
    cluster_finish();
}

/* C tells B that it has lost the end of its log. B then writes more than it lost, and restarts. */
static void store_forgets_that_it_has_forgotten(void) {
    world.checkpoint_bytes = UINT64_C(1) << 30;
    begin(3);
    Book *single;
    do
        single = cluster_make_book(BOOK_LOG, 1);
    while (watch_leader_of(single) != b);
    watch_until_settled(SETTLE_MS);
    fault_back_up(b);
    link_sim_cut(a, c, true);
    publish(a, book, 3);
    world_run(FAILOVER_MS);
    server_end(a, END_KILL);
    server_end(b, END_KILL);
    fault_roll_back(b);
    server_start(b);
    world_run(ELECTIONS_MS);
    grow_damaged_log(b, single, 30);
    restart(b, END_KILL);
    world_run(SETTLE_MS);
    cluster_finish();
}

/* ---- any lasting fault of a minority ---- */

static void suffer(unsigned n) {
    unsigned kind = pick(9);
    seed_tell("n%u suffers fault %u\n", n, kind);
    machine_enter(n);
    if (kind == 0)
        server_end(n, (ServerEnd)pick(3));
    else if (kind == 1)
        world.servers[n].is_paused = true;
    else if (kind == 2)
        world.servers[n].is_disk_stalled = true;
    else if (kind == 3)
        world.servers[n].disk_ms = 100u << pick(8);
    else if (kind == 4)
        disk_sim_fail_for(1 + pick(4), UINT32_MAX);
    else if (kind == 5)
        disk_sim_set_capacity(disk_sim_used() + 1);
    for (unsigned other = 0; kind > 5 && other < world.count; other++) {
        if (kind != 6)
            link_sim_cut(n, other, true);
        if (kind != 7)
            link_sim_cut(other, n, true);
    }
}

static void work(unsigned rounds) {
    while (rounds--) {
        client_do_anything(pick(world.count), book);
        if (pick(20) == 0)
            (void)client_step_down(pick(world.count), pick(2) ? book : NULL);
        world_run(pick(pick(8) ? 20 : 500));
    }
}

static void must_soon(Request *(*request)(unsigned via, Book *book), unsigned via, Book *to,
                      const char *what) {
    for (uint64_t until_ms = world.now_ms + SETTLE_MS; !client_wait(request(via, to));) {
        if (world.now_ms > until_ms)
            seed_fail("%s through n%u fails while a majority is well", what, via);
        world_run(10 * RETRY_MS);
    }
}

static void minority_suffers(void) {
    unsigned count = pick(2) ? 3 : 5, first = pick(count);
    world_begin(count);
    watch_until_settled(SETTLE_MS);
    book = cluster_make_book(BOOK_LOG, count);
    work(pick(20));
    if (pick(2))
        first = watch_leader_of(book) % count;
    for (unsigned i = 0; i < count / 2; i++) {
        suffer((first + i) % count);
        work(pick(40));
    }
    Book *second = client_new_book(BOOK_LOG, count);
    for (unsigned i = count / 2; i < count; i++) {
        unsigned via = (first + i) % count;
        must_soon(client_publish, via, book, "a publish");
        must_soon(client_add_consumer, via, book, "a new consumer");
        must_soon(client_create, via, second, "a create");
        must_soon(client_publish, via, second, "a publish to a new stream");
    }
    cluster_finish();
}

/* ---- readers and copies of a stream, while one server suffers ---- */

/* Returns a server that is well. The messages may be on disk only. */
static unsigned begin_to_suffer(void) {
    begin(3);
    publish(a, book, pick(60));
    for (unsigned n = 0, is_cold = pick(2); is_cold && n < world.count; n++)
        restart(n, END_STOP);
    watch_until_settled(SETTLE_MS);
    a = watch_leader_of(book);
    b = pick(2) ? a : pick(3);
    return (b + 1 + pick(2)) % 3;
}

static void until_copied(const Book *copy) {
    for (uint64_t until_ms = world.now_ms + 2 * SETTLE_MS;; world_run(RETRY_MS)) {
        unsigned leader = watch_leader_of(copy);
        if (leader != NOBODY && server_stream(leader, copy->name)->state.last_seq >= book->last_seq)
            return;
        if (world.now_ms > until_ms)
            seed_fail("%s does not follow %s while a majority is well", copy->name, book->name);
    }
}

static void mirror_follows_while_one_suffers(void) {
    unsigned via = begin_to_suffer();
    Book *copy = client_new_follower(book, 3);
    if (pick(2))
        must(client_create(via, copy), "a create");
    world_run(pick(2) * pick(FAILOVER_MS));
    suffer(b);
    must_soon(client_create, via, copy, "a create");
    for (unsigned i = 0; i < 2; i++) {
        until_copied(copy);
        must_soon(client_publish, via, book, "a publish");
    }
    cluster_finish();
}

static bool is_delivered(void) {
    unsigned leader = watch_leader_of(book);
    const Consumer *consumer =
        leader == NOBODY ? NULL
                         : consumer_set_find(server_stream(leader, book->name)->serving, LIT("C"));
    return consumer && consumer->delivered.sseq >= book->last_seq;
}

/* Nobody writes meanwhile. A watcher is not stored, so it does not write either. */
static void consumer_delivers_while_one_suffers(void) {
    unsigned via = begin_to_suffer();
    bool is_watcher = pick(2);
    if (!is_watcher && pick(2))
        must(client_add_consumer(via, book), "a new consumer");
    suffer(b);
    for (uint64_t until_ms = world.now_ms + 2 * SETTLE_MS; !is_delivered();) {
        if (world.now_ms > until_ms)
            seed_fail("a %s waits while a majority is well", is_watcher ? "watcher" : "consumer");
        if (is_watcher)
            (void)client_ask(via, book, "$JS.API.CONSUMER.CREATE.S0.C",
                             "{\"stream_name\":\"S0\",\"config\":{\"ack_policy\":\"none\","
                             "\"mem_storage\":true,\"num_replicas\":1}}");
        else
            (void)client_add_consumer(via, book);
        (void)client_pull(via, book, 100);
        world_run(10 * RETRY_MS);
    }
    cluster_finish();
}

/* The meta leader reads the archive, and its disk may be the slow one. */
static bool restores(unsigned via, Book *to) {
    enum { WAITS = 4 };
    if (!client_wait(client_begin_restore(via, to)))
        return false;
    const Request *end = client_end_restore(via, to);
    for (unsigned i = 1; i < WAITS; i++)
        (void)client_wait(end);
    return client_wait(end);
}

static void restore_while_one_suffers(void) {
    unsigned via = begin_to_suffer();
    suffer(b);
    work(pick(2) * pick(100));
    for (unsigned tries = 0; !restores(via, client_new_book(BOOK_LOG, 3));) {
        if (++tries == 8)
            seed_fail("a restore fails while a majority is well");
        world_run(FAILOVER_MS);
    }
    cluster_finish();
}

static bool is_replaced(unsigned n) {
    ConsensusMember members[SERVERS_MAX];
    unsigned leader = watch_leader_of(book), voters = 0;
    if (leader == NOBODY || leader == n)
        return false;
    const Stream *stream = server_stream(leader, book->name);
    size_t count = journal_members(&stream->group, members, SERVERS_MAX);
    for (size_t i = 0; i < count && i < SERVERS_MAX; i++) {
        Slice name = replica_server_name(stream->js, members[i].replica);
        voters +=
            !members[i].is_learner && !slice_equal(name, slice_of_text(world.servers[n].name));
    }
    return count == 3 && voters == 3;
}

/* An operator replaces the replica of a server while its fault lasts. */
static void sufferer_is_replaced(void) {
    enum { REPLACED_MS = 60 * 1000 };
    begin(4 + pick(2));
    unsigned victim = pick(2) ? a : b;
    if (pick(2))
        (void)client_remove_peer(c, book, victim);
    work(pick(4));
    suffer(victim);
    work(pick(40));
    for (uint64_t until_ms = world.now_ms + REPLACED_MS; !is_replaced(victim);) {
        if (world.now_ms > until_ms)
            seed_fail("the replica on n%u is not replaced", victim);
        (void)client_wait(client_remove_peer(c, book, victim));
        work(20);
    }
    must_soon(client_publish, c, book, "a publish");
    cluster_finish();
}

const ClusterScenario cluster_disk_scenarios[] = {
    SCENARIO(disk_of_the_leader_hangs),
    SCENARIO(disk_of_the_meta_leader_hangs),
    SCENARIO(all_disks_hang),
    SCENARIO(disk_of_a_follower_hangs),
    SCENARIO(new_streams_avoid_a_hanging_disk),
    SCENARIO(disk_hangs_in_a_snapshot),
    SCENARIO(voter_has_a_slow_disk),
    SCENARIO(new_replica_replies_late),
    SCENARIO(new_streams_avoid_a_failed_disk),
    SCENARIO(leader_cannot_read_its_log),
    SCENARIO(follower_cannot_read_a_message),
    SCENARIO(store_forgets_that_it_has_forgotten),
    SCENARIO(minority_suffers),
    SCENARIO(mirror_follows_while_one_suffers),
    SCENARIO(consumer_delivers_while_one_suffers),
    SCENARIO(restore_while_one_suffers),
    SCENARIO(sufferer_is_replaced),
    {0},
};
