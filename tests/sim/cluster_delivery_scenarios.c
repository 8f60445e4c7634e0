/* Runs in which deliveries meet a leader that is frozen, cut off or stepping down.
 * cluster_deliveries.c judges what leaves. */
#include "cluster_stage.h"

enum { JOBS = 6, JOBS_MAX = 64, TEXT_BYTES = 256 };

/* What the workers on all servers have got. */
static unsigned runs[JOBS_MAX + 1], leader_changes, advisories;
static char ack_subjects[JOBS_MAX + 1][TEXT_BYTES];

static void on_job(Port *port, Sub *sub, const Message *message) {
    if (disk_sim_is_stopped())
        return;
    if (!slice_starts_with(message->reply, LIT("$JS.ACK."))) {
        leader_changes += slice_starts_with(message->headers, LIT("NATS/1.0 409 Leadership"));
        return;
    }
    const uint64_t seq = client_token(message->reply, 5);
    ASSERT(seq <= JOBS_MAX);
    runs[seq]++;
    (void)snprintf(ack_subjects[seq], TEXT_BYTES, "%.*s", SLICE_ARG(message->reply));
}

static Slice inbox_of(unsigned n) {
    static const Slice inboxes[] = {LIT("jobs.0"), LIT("jobs.1"), LIT("jobs.2")};
    return inboxes[n];
}

static void start_worker(unsigned n) {
    static const PortOps ops = {.kind = PORT_CLIENT, .deliver = on_job};
    Port *port = mem_alloc(sizeof *port);

    *port = (Port){.ops = &ops, .home = server_enter(n)->home};
    (void)sub_add(bus_account(port->home->bus, 0), port, inbox_of(n), (Slice){0}, (Slice){0},
                  false);
}

/* more: members of the consumer's config. */
static void add_consumer(const char *more) {
    char body[TEXT_BYTES];

    (void)snprintf(body, sizeof body,
                   "{\"stream_name\":\"S0\",\"config\":{\"durable_name\":\"C\",%s}}", more);
    must(client_ask(a, book, "$JS.API.CONSUMER.CREATE.S0.C", body), "a consumer");
    for (unsigned n = 0; n < world.count; n++)
        start_worker(n);
    watch_until_settled(SETTLE_MS);
}

#define EXPLICIT "\"ack_policy\":\"explicit\",\"ack_wait\":1000000000"

static void begin_with_jobs(const char *more) {
    world_begin(3);
    watch_until_settled(SETTLE_MS);
    make_book(pick(2) ? BOOK_QUEUE : BOOK_LOG);
    add_consumer(more);
}

static void pull(unsigned via, unsigned batch) {
    char body[TEXT_BYTES];

    (void)snprintf(body, sizeof body, "{\"batch\":%u,\"expires\":3000000000}", batch);
    (void)server_publish(via, false,
                         &(Message){.subject = LIT("$JS.API.CONSUMER.MSG.NEXT.S0.C"),
                                    .reply = inbox_of(via),
                                    .payload = slice_of_text(body)});
}

static unsigned count_runs(void) {
    unsigned sum = 0;
    for (unsigned seq = 1; seq <= JOBS_MAX; seq++)
        sum += runs[seq];
    return sum;
}

static void expect_runs(unsigned count) {
    if (count_runs() != count)
        seed_fail("%u jobs have run, not %u", count_runs(), count);
}

/* Pulls until each of so many jobs has come at least once. */
static void fetch_all(unsigned via, unsigned jobs) {
    const uint64_t until_ms = world.now_ms + SETTLE_MS;

    for (unsigned seq = 1; seq <= jobs; seq++)
        while (!runs[seq]) {
            if (world.now_ms > until_ms)
                seed_fail("job %u is lost", seq);
            pull(via, jobs);
            world_run(FAILOVER_MS);
        }
}

static void wait_for_successor(void) {
    const uint64_t until_ms = world.now_ms + SETTLE_MS;

    while (!server_stream(b, book->name)->is_started && !server_stream(c, book->name)->is_started) {
        if (world.now_ms > until_ms)
            seed_fail("nobody succeeds n%u", a);
        world_run(RETRY_MS);
    }
    world_run(RETRY_MS);
}

/* A is frozen, so it knows nothing of this. */
static void finish_all_jobs_elsewhere(void) {
    wait_for_successor();
    fetch_all(b, JOBS);
    for (unsigned seq = 1; seq <= JOBS; seq++) {
        book->at[seq]->acked = MAYBE;
        must(client_ask(b, book, ack_subjects[seq], "+ACK"), "an ack");
        book->at[seq]->acked = YES;
    }
}

/* Reads go on, which a stalled disk would stop too. */
static void slow_all_writes(void) {
    for (unsigned n = 0; n < world.count; n++)
        world.servers[n].disk_ms = FAILOVER_MS;
}

/* ---- a confirmed ack ---- */

/* The pull comes before any news of the election. */
static void deposed_leader_repeats_no_acked_job(void) {
    begin_with_jobs(EXPLICIT);
    world.servers[a].is_paused = true;
    if (pick(2))
        fault_isolate(a);
    finish_all_jobs_elsewhere();
    const unsigned count = count_runs();
    world.servers[a].is_paused = false;
    pull(a, JOBS);
    world_run(ELECTIONS_MS);
    expect_runs(count);
    cluster_finish();
}

static void cut_off_leader_ends_the_pull_that_it_has_served(void) {
    begin_with_jobs(pick(2) ? EXPLICIT : EXPLICIT ",\"max_deliver\":1");
    fault_isolate(a);
    pull(a, pick(2) ? JOBS : JOBS + 1);
    world_run(ELECTIONS_MS);
    expect_runs(0);
    if (leader_changes != 1)
        seed_fail("the pull hears of %u changes of leader", leader_changes);
    fetch_all(b, JOBS);
    cluster_finish();
}

/* B and C confirm the lead for a first delivery. A reads that only after it has decided on more,
 * seconds later. What they have sent since comes behind it, perhaps in the same turn. */
static void leader_freezes_in_a_confirmation(void) {
    begin_with_jobs(EXPLICIT);
    link_sim_cut(b, a, true);
    link_sim_cut(c, a, true);
    pull(a, 1);
    world_run(pick(4) ? RETRY_MS : pick(RETRY_MS));
    world.servers[a].is_paused = true;
    fault_isolate(a);
    finish_all_jobs_elsewhere();
    world.servers[a].is_paused = false;
    pull(a, JOBS);
    world_run(1 + pick(10));
    link_sim_cut(b, a, false);
    link_sim_cut(c, a, false);
    world_run(ELECTIONS_MS);
    cluster_finish();
}

static void delivery_needs_no_sync(void) {
    begin_with_jobs(EXPLICIT);
    slow_all_writes();
    pull(pick(3), JOBS);
    world_run(4 * RETRY_MS);
    expect_runs(JOBS);
    cluster_finish();
}

/* B has gone ahead of C, so A asks only B at first. */
static void delivery_outlives_the_follower_that_is_asked(void) {
    begin_with_jobs(EXPLICIT);
    world.servers[c].is_disk_stalled = true;
    publish(a, book, 1);
    world.servers[b].is_paused = true;
    pull(a, JOBS);
    world_run(6 * RETRY_MS);
    expect_runs(JOBS);
    cluster_finish();
}

/* A's entries arrive, but no answers. Its successor must not take the messages for delivered. */
static void consumer_without_acks_skips_nothing_that_waited(void) {
    begin(3);
    add_consumer("\"ack_policy\":\"none\"");
    link_sim_cut(b, a, true);
    link_sim_cut(c, a, true);
    pull(a, JOBS);
    wait_for_successor();
    fetch_all(b, JOBS);
    expect_runs(JOBS);
    cluster_finish();
}

/* ---- max_deliver ---- */

/* The disks may keep the deliveries that waited, and then these jobs never run. */
static void cut_power_and_pull_again(void) {
    cut_all_power();
    watch_until_settled(SETTLE_MS);
    a = watch_leader_of(book);
    start_worker(a);
    pull(a, JOBS);
    world_run(ELECTIONS_MS);
    if (consumer_set_find(server_stream(a, book->name)->consumers, LIT("C"))->delivered.sseq !=
        JOBS)
        seed_fail("the consumer does not go on");
    cluster_finish();
}

/* The followers may confirm the lead, but no disk has synced the deliveries. */
static void max_deliver_outlives_the_leader(void) {
    begin_with_jobs(EXPLICIT ",\"max_deliver\":1");
    if (pick(2))
        fault_isolate(a);
    slow_all_writes();
    pull(a, JOBS);
    world_run(4 * RETRY_MS);
    cut_power_and_pull_again();
}

static void max_deliver_outlives_the_only_replica(void) {
    world_begin(3);
    watch_until_settled(SETTLE_MS);
    book = cluster_make_book(BOOK_QUEUE, 1);
    a = watch_leader_of(book);
    publish(a, book, JOBS);
    add_consumer(EXPLICIT ",\"max_deliver\":1");
    slow_all_writes();
    pull(a, JOBS);
    world_run(RETRY_MS);
    cut_power_and_pull_again();
}

static void on_advisory(Port *port, Sub *sub, const Message *message) {
    advisories++;
}

static void count_max_deliveries(unsigned n) {
    static const PortOps ops = {.kind = PORT_CLIENT, .deliver = on_advisory};
    Port *port = mem_alloc(sizeof *port);

    *port = (Port){.ops = &ops, .home = server_enter(n)->home};
    (void)sub_add(bus_account(port->home->bus, 0), port,
                  LIT("$JS.EVENT.ADVISORY.CONSUMER.MAX_DELIVERIES.>"), (Slice){0}, (Slice){0},
                  false);
}

/* The ack waits are over when A wakes. */
static void deposed_leader_gives_up_no_acked_job(void) {
    begin_with_jobs("\"ack_policy\":\"explicit\",\"ack_wait\":30000000000,\"max_deliver\":1");
    count_max_deliveries(a);
    fetch_all(b, JOBS);
    world.servers[a].is_paused = true;
    fault_isolate(a);
    finish_all_jobs_elsewhere();
    world_run(30 * 1000);
    world.servers[a].is_paused = false;
    world_run(ELECTIONS_MS);
    if (advisories)
        seed_fail("%u jobs are given up after their acks were confirmed", advisories);
    cluster_finish();
}

/* A's entries arrive, but no answers. One leader or the other must tell of each job. */
static void no_job_is_given_up_without_an_advisory(void) {
    begin_with_jobs(EXPLICIT ",\"max_deliver\":1");
    count_max_deliveries(b);
    pull(a, JOBS);
    world_run(700 + pick(400));
    expect_runs(JOBS);
    link_sim_cut(b, a, true);
    link_sim_cut(c, a, true);
    wait_for_successor();
    world_run(ELECTIONS_MS);
    if (advisories < JOBS)
        seed_fail("only %u jobs have an advisory", advisories);
    cluster_finish();
}

/* Workers pull all the time, so deliveries are in every stage of each step-down. */
static void step_downs_lose_no_job_that_runs_once(void) {
    begin_with_jobs(EXPLICIT ",\"max_deliver\":1");
    publish(a, book, JOBS_MAX - JOBS);
    for (unsigned n = 0; n < world.count; n++)
        world.servers[n].disk_ms = pick(20);
    for (unsigned i = 0; i < JOBS_MAX; i++) {
        if (i % 16 == 0)
            (void)client_step_down(pick(3), book);
        pull(pick(3), 1);
        world_run(1 + pick(20));
    }
    fetch_all(b, JOBS_MAX);
    expect_runs(JOBS_MAX);
    cluster_finish();
}

/* Nobody acks, so each job is due again and again. */
static void redeliveries_meet_freezes_and_cuts(void) {
    begin_with_jobs("\"ack_policy\":\"explicit\",\"ack_wait\":300000000,\"max_deliver\":5");
    for (unsigned round = 0; round < 8; round++) {
        const unsigned leader = watch_leader_of(book), n = leader == NOBODY ? pick(3) : leader;
        pull(pick(3), JOBS);
        world_run(pick(10));
        if (pick(2))
            fault_isolate(n);
        world.servers[n].is_paused = pick(2);
        for (unsigned i = 0; i < 4; i++, world_run(pick(FAILOVER_MS)))
            pull(pick(3), 1 + pick(2));
        world.servers[n].is_paused = false;
        pull(n, JOBS);
        world_run(pick(RETRY_MS));
        fault_heal_all();
        world_run(FAILOVER_MS);
    }
    if (count_runs() == 0)
        seed_fail("no job has run");
    cluster_finish();
}

const ClusterScenario cluster_delivery_scenarios[] = {
    SCENARIO(deposed_leader_repeats_no_acked_job),
    SCENARIO(cut_off_leader_ends_the_pull_that_it_has_served),
    SCENARIO(leader_freezes_in_a_confirmation),
    SCENARIO(delivery_needs_no_sync),
    SCENARIO(delivery_outlives_the_follower_that_is_asked),
    SCENARIO(consumer_without_acks_skips_nothing_that_waited),
    SCENARIO(max_deliver_outlives_the_leader),
    SCENARIO(max_deliver_outlives_the_only_replica),
    SCENARIO(deposed_leader_gives_up_no_acked_job),
    SCENARIO(no_job_is_given_up_without_an_advisory),
    SCENARIO(step_downs_lose_no_job_that_runs_once),
    SCENARIO(redeliveries_meet_freezes_and_cuts),
    {0},
};
