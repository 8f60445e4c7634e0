/* Runs in which wall clocks are wrong. The stream keeps its messages for an hour, which no run
 * lasts, so the ledger misses any that expire. */
#include "cluster_regions.h"
#include "cluster_stage.h"

enum { HOUR_S = 3600, DAY_S = 24 * HOUR_S, YEAR_S = 365 * DAY_S, HEAR_MS = 1000 };

static void begin_with_an_age(void) {
    begin_with(BOOK_LOG, "\"max_age\":3600000000000,\"allow_msg_ttl\":true");
    publish(a, book, 3);
    watch_until_settled(SETTLE_MS);
}

/* Ahead, behind, or not set. */
static int64_t any_error(void) {
    static const int64_t errors[] = {DAY_S, -DAY_S, -50ll * YEAR_S};
    return errors[pick(3)];
}

static void set_all_clocks(int64_t seconds) {
    for (unsigned n = 0; n < world.count; n++) {
        fault_set_clock(n, seconds);
        world_run(pick(HEAR_MS));
    }
    world_run(HEAR_MS);
}

/* The cluster's time neither stands still nor runs ahead. */
static void expect_expiry_in_time(unsigned via) {
    enum { TTL_MS = 5000, SKEW_MS = 2500 };
    char payload[PAYLOAD_BYTES_MAX];
    publish_within(via, book, SETTLE_MS);
    world_run(HEAR_MS);
    Value *value = &ledger.values[ledger.value_count++];
    *value = (Value){.book = book, .removed = MAYBE};
    must(client_ask_with(via, book, "s0.0", "Nats-TTL: 5s", ledger_payload(value, payload)),
         "a publish");
    Stream *stream = server_stream(watch_leader_of(book), book->name);
    uint64_t seq = stream->state.last_seq;
    world_run(TTL_MS - SKEW_MS);
    if (stream_next_of_all(stream, seq) != seq)
        seed_fail("a message expires early");
    world_run(2 * (uint64_t)SKEW_MS);
    if (stream_next_of_all(stream, seq) == seq)
        seed_fail("a message outlives its time to live");
}

static void clock_of_the_leader_jumps(void) {
    int64_t error_s = any_error();
    begin_with_an_age();
    fault_set_clock(a, error_s);
    publish(a, book, 3);
    expect_expiry_in_time(a);
    fault_set_clock(a, -error_s);
    publish(a, book, 3);
    cluster_finish();
}

static void clock_jumps_while_a_server_is_down(void) {
    begin_with_an_age();
    server_end(c, END_KILL);
    world_run((uint64_t)pick(2) * 100 * 1000);
    fault_set_clock(a, any_error());
    expect_expiry_in_time(a);
    fault_heal(c);
    give_lead_to(c);
    publish(c, book, 1);
    cluster_finish();
}

/* What A writes meanwhile is committed when the partition ends. */
static void clock_of_a_leader_jumps_in_a_partition(void) {
    begin_with_an_age();
    fault_isolate(a);
    fault_set_clock(a, any_error());
    world_run(300);
    (void)client_publish(a, book);
    world_run(RETRY_MS);
    cluster_finish();
}

/* A and C are down. B knows the cluster's time, and lacks the last message: A will lead. */
static void begin_with_b_alone(void) {
    begin_with_an_age();
    fault_isolate(b);
    link_sim_break(a, b);
    publish(a, book, 1);
    server_end(a, END_KILL);
    server_end(c, END_KILL);
    for (unsigned n = 0; n < world.count; n++) {
        link_sim_cut(n, b, false);
        link_sim_cut(b, n, false);
    }
}

static void leader_starts_with_a_wrong_clock(void) {
    begin_with_b_alone();
    fault_set_clock(a, any_error());
    server_start(a);
    expect_expiry_in_time(a);
    cluster_finish();
}

/* Votes take other links and threads than peer heartbeats. */
static void votes_come_before_the_time(void) {
    begin_with_b_alone();
    fault_set_clock(a, DAY_S);
    world.clocks_unheard_until_ms = world.now_ms + 2500;
    server_start(a);
    publish_within(a, book, SETTLE_MS);
    cluster_finish();
}

/* As if B were of an older release. */
static void no_clock_is_ever_heard(void) {
    begin_with_b_alone();
    world.clocks_unheard_until_ms = UINT64_MAX;
    server_start(a);
    publish_within(a, book, SETTLE_MS);
    cluster_finish();
}

/* Neither knows which of them is right. */
static void two_servers_start_and_their_clocks_differ(void) {
    begin_with_b_alone();
    server_end(b, END_KILL);
    fault_set_clock(pick(2) ? a : b, any_error());
    server_start(a);
    server_start(b);
    publish_within(a, book, SETTLE_MS);
    server_start(c);
    expect_expiry_in_time(c);
    cluster_finish();
}

/* The new stream's message must outlast the correction of the time. */
static void stream_is_created_while_two_clocks_differ(void) {
    begin_with_b_alone();
    server_end(b, END_KILL);
    fault_set_clock(pick(2) ? a : b, -DAY_S);
    server_start(a);
    server_start(b);
    publish_within(a, book, SETTLE_MS);
    world_run(ELECTIONS_MS);
    Book *created = client_new_book(BOOK_LOG, 2);
    created->storage = book->storage;
    must(client_create(a, created), "a create");
    publish_within(a, created, SETTLE_MS);
    server_start(c);
    expect_expiry_in_time(c);
    publish_within(a, created, SETTLE_MS);
    if (server_stream(watch_leader_of(created), created->name)->state.first_seq != 1)
        seed_fail("a message of the new stream expires early");
    cluster_finish();
}

/* A needs no vote to lead, with or without a read replica. */
static void begin_with_one_voter(unsigned replicas_at_first, const char *read_replicas) {
    regions_lay_out(replicas_at_first > 1 || pick(2) ? "eeeww" : "ewwss");
    world_begin(SERVERS_MAX);
    watch_until_settled(SETTLE_MS);
    book = client_new_book(BOOK_LOG, replicas_at_first);
    book->storage = "\"max_age\":3600000000000,\"allow_msg_ttl\":true";
    book->read_replicas = read_replicas;
    must(client_create(0, book), "a create");
    watch_until_settled(SETTLE_MS);
    must(client_scale(0, book, 1), "an update");
    watch_until_settled(SETTLE_MS);
    a = watch_leader_of(book);
    publish(a, book, 3);
}

static void only_voter_starts_with_a_wrong_clock(void) {
    const unsigned replicas_at_first = pick(2) ? 1 : 3;
    begin_with_one_voter(replicas_at_first, pick(2) ? "west" : NULL);
    fault_set_clock(a, any_error());
    world.clocks_unheard_until_ms = world.now_ms + 2500;
    restart(a, (ServerEnd)pick(3));
    expect_expiry_in_time(a);
    cluster_finish();
}

/* The stream waits for the other clusters, and must not expire anything meanwhile. */
static void only_voter_starts_alone_with_a_wrong_clock(void) {
    begin_with_one_voter(1, "west");
    fault_set_clock(a, any_error());
    fault_isolate(a);
    restart(a, (ServerEnd)pick(3));
    world_run(SETTLE_MS);
    world.clocks_unheard_until_ms = world.now_ms + pick(2500);
    fault_heal(a);
    expect_expiry_in_time(a);
    cluster_finish();
}

/* No reading ever comes, and the stream serves all the same. */
static void only_voter_stays_alone(void) {
    begin_with_one_voter(3, pick(2) ? "west" : NULL);
    fault_isolate(a);
    restart(a, END_KILL);
    world_run(book->read_replicas ? 60 * 1000 : ELECTIONS_MS);
    publish_within(a, book, ELECTIONS_MS);
    cluster_finish();
}

/* B reads the answers that have waited for it: they are minutes old. */
static void paused_server_keeps_the_time(void) {
    enum { PAUSE_MS = 200 * 1000 };
    begin_with_an_age();
    for (unsigned round = 0; round < 3; round++) {
        int64_t error_s = round ? DAY_S : 0;
        fault_set_clock(b, error_s);
        world_run(HEAR_MS);
        for (unsigned n = 0; n < world.count; n++)
            link_sim_cut(n, b, n != b);
        world_run(HEAR_MS / 2);
        world.servers[b].is_paused = true;
        world_run(PAUSE_MS);
        for (unsigned n = 0; n < world.count; n++) {
            link_sim_cut(n, b, false);
            link_sim_cut(b, n, n != b);
        }
        world.servers[b].is_paused = false;
        for (uint64_t until_ms = world.now_ms + HEAR_MS; world.now_ms < until_ms; world_step(1)) {
            int64_t right_ns = jetstream_now_ns(server_stream(a, book->name)->js);
            if (right_ns - jetstream_now_ns(server_stream(b, book->name)->js) > 30ll * NS_PER_S)
                seed_fail("a pause sets the cluster's time back");
        }
        fault_set_clock(b, -error_s);
        fault_heal_all();
    }
    cluster_finish();
}

static void all_clocks_were_ahead(void) {
    begin_with(BOOK_LOG, "\"allow_msg_ttl\":true");
    set_all_clocks(DAY_S);
    publish(a, book, 3);
    set_all_clocks(-DAY_S);
    expect_expiry_in_time(a);
    cluster_finish();
}

/* Each replica knows of the step from another source: its memory, its log, its checkpoint. */
static void all_clocks_were_behind(void) {
    begin_with_an_age();
    set_all_clocks(-DAY_S);
    publish(a, book, 1);
    book->at[book->last_seq]->removed = MAYBE; /* it is a day old when the clocks are set */
    watch_until_settled(SETTLE_MS);
    checkpoint(b);
    restart(b, END_KILL);
    restart(c, END_KILL);
    set_all_clocks(DAY_S);
    publish_within(a, book, SETTLE_MS);
    cluster_finish();
}

const ClusterScenario cluster_clock_scenarios[] = {
    SCENARIO(clock_of_the_leader_jumps),
    SCENARIO(clock_jumps_while_a_server_is_down),
    SCENARIO(clock_of_a_leader_jumps_in_a_partition),
    SCENARIO(leader_starts_with_a_wrong_clock),
    SCENARIO(votes_come_before_the_time),
    SCENARIO(no_clock_is_ever_heard),
    SCENARIO(two_servers_start_and_their_clocks_differ),
    SCENARIO(stream_is_created_while_two_clocks_differ),
    SCENARIO(only_voter_starts_with_a_wrong_clock),
    SCENARIO(only_voter_starts_alone_with_a_wrong_clock),
    SCENARIO(only_voter_stays_alone),
    SCENARIO(paused_server_keeps_the_time),
    SCENARIO(all_clocks_were_ahead),
    SCENARIO(all_clocks_were_behind),
    {0},
};
