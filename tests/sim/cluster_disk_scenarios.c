/* Runs in which disks are slow, hang or fail for long. The cluster must serve meanwhile. */
#include "cluster_stage.h"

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
    (void)client_wait(client_scale((a + 1) % 5, book, 3));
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

/* ---- disks that lose data ---- */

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
    publish(b, single, 30);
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

const ClusterScenario cluster_disk_scenarios[] = {
    SCENARIO(disk_of_the_leader_hangs),
    SCENARIO(disk_of_the_meta_leader_hangs),
    SCENARIO(all_disks_hang),
    SCENARIO(disk_of_a_follower_hangs),
    SCENARIO(voter_has_a_slow_disk),
    SCENARIO(new_replica_replies_late),
    SCENARIO(store_forgets_that_it_has_forgotten),
    SCENARIO(minority_suffers),
    {0},
};
