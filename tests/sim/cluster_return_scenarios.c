/* Regions that start without their link, or hand their streams over. The east has n0, and the west
 * n3. */
#include "cluster_failover.h"
#include "cluster_regions.h"
#include "cluster_stage.h"
#include "jetstream/catalog/meta/membership.h"

enum { IN_EAST = 0, IN_WEST = 3, WAIT_MS = MEMBERSHIP_WAIT_NS / NS_PER_MS, START_MS = 15 * 1000 };

static Book *create(unsigned replicas, const char *read_replicas) {
    Book *made = client_new_book(BOOK_LOG, replicas);

    made->read_replicas = read_replicas;
    must(client_create(IN_EAST, made), "a create");
    watch_until_settled(SETTLE_MS);
    publish(IN_EAST, made, 5);
    watch_until_settled(SETTLE_MS);
    return made;
}

static void lay_out(const char *layout, unsigned replicas) {
    regions_lay_out(layout);
    world_begin(SERVERS_MAX);
    watch_until_settled(SETTLE_MS);
    book = create(replicas, "west");
}

/* In the first, the east elects a meta leader by itself. */
static void lay_out_any(void) {
    const char *layout = pick(2) ? "eeeww" : "eewws";
    lay_out(layout, 1 + pick(2));
}

static void fail_over(void) {
    failover_lose(EAST);
    (void)failover_run(EAST, WEST, "force", NULL);
    publish(IN_WEST, book, 3);
}

static void region_returns_before_its_link(void) {
    lay_out_any();
    fail_over();
    failover_start_without_link(EAST, WAIT_MS - START_MS);
    failover_return(EAST, NULL);
    cluster_finish();
}

static void region_returns_with_a_damaged_store(void) {
    lay_out("eeeww", 2);
    const unsigned victim = pick(3);
    fault_back_up(victim);
    publish(IN_EAST, book, 5);
    fail_over();
    server_end(victim, END_POWER_CUT);
    (pick(2) ? fault_restore : fault_roll_back)(victim);
    failover_start_without_link(EAST, 2 * START_MS);
    failover_return(EAST, NULL);
    cluster_finish();
}

static void damaged_read_replica_is_not_promoted_over_a_whole_one(void) {
    lay_out("eewws", 2);
    book = create(2, "west,south");
    const unsigned victim = regions_read_server(book, SOUTH);
    fault_back_up(victim);
    publish(IN_EAST, book, 5);
    watch_until_settled(SETTLE_MS);
    failover_lose(EAST);
    server_end(victim, END_KILL);
    fault_restore(victim);
    server_start(victim);
    (void)failover_run(EAST, WEST, "force", NULL);
    publish_within(IN_WEST, book, START_MS);
    failover_return(EAST, NULL);
    cluster_finish();
}

static void region_without_the_others_writes_after_a_minute(void) {
    lay_out_any();
    Book *bare = create(2, NULL);
    regions_cut_off(EAST);
    failover_restart(EAST);
    publish_within(IN_EAST, bare, START_MS);
    if (client_wait(client_publish(IN_EAST, book)))
        seed_fail("a stream with a read replica does not wait");
    publish_within(IN_EAST, book, WAIT_MS);
    cluster_finish();
}

static void link_ends_the_wait(void) {
    lay_out_any();
    regions_cut_off(EAST);
    failover_restart(EAST);
    world_run(pick(START_MS));
    cut_all_power();
    publish_within(IN_EAST, book, START_MS);
    cluster_finish();
}

static void rolling_restart_needs_no_other_region(void) {
    lay_out("eeeww", 3);
    regions_cut_off(EAST);
    for (unsigned n = 0; n < 3; n++) {
        restart(n, END_STOP);
        world_run(ELECTIONS_MS);
        publish_within(IN_EAST, book, ELECTIONS_MS);
    }
    cluster_finish();
}

static void read_replica_restarts_in_a_cut(void) {
    lay_out("eeeww", 3);
    const unsigned reader = regions_read_server(book, WEST);
    for (unsigned left = 20 + pick(20); left > 0; left--, world_run(1))
        (void)client_publish(IN_EAST, book);
    regions_cut_off(EAST);
    world_run(START_MS);
    const uint64_t shown = server_stream(reader, book->name)->state.last_seq;
    for (unsigned i = 0; i < 3; i++) {
        if (pick(2))
            checkpoint(reader);
        restart(reader, (ServerEnd)pick(3));
        world_run(START_MS);
        const Stream *stream = server_stream(reader, book->name);
        if (journal_is_reapplying(&stream->group) || stream->state.last_seq != shown)
            seed_fail("the read replica does not serve what it had served");
    }
    cluster_finish();
}

/* Each key has a client on one server, which gets it as soon as its put is acknowledged. */
static void put_and_get(unsigned first_server, unsigned ms) {
    enum { PUT_MS = 1000 };
    const Request *puts[KEYS] = {0}, *gets[KEYS] = {0};
    uint64_t due_ms[KEYS] = {0};

    for (const uint64_t until_ms = world.now_ms + ms; world.now_ms < until_ms; world_step(1)) {
        for (unsigned key = 0; key < KEYS; key++) {
            const unsigned via = (first_server + key) % world.count;
            if (puts[key] && client_answer_count(puts[key])) {
                if (gets[key] && client_answer_count(gets[key]))
                    must(gets[key], "a get");
                gets[key] = client_get(via, book, key);
                puts[key] = NULL;
                due_ms[key] = world.now_ms + pick(30);
            } else if (world.now_ms >= due_ms[key]) {
                puts[key] = client_publish_equal(via, book, key, NULL);
                due_ms[key] = world.now_ms + PUT_MS;
            }
        }
    }
}

static void gets_show_own_puts_in_a_planned_failover(void) {
    const unsigned first_server = pick(SERVERS_MAX);

    lay_out("eewww", 2);
    for (unsigned n = 0; n < world.count; n++) {
        world.servers[n].disk_ms = n == first_server ? 50 + pick(200) : 0;
        for (unsigned other = 0; other < n; other++)
            if (regions_of(n) != regions_of(other))
                link_sim_set_path(n, other, (LinkPath){.delay_ms = 20 + pick(20)});
    }
    for (unsigned i = 0; i < 5; i++) {
        (void)failover_ask(IN_WEST, EAST, WEST, "move");
        put_and_get(first_server, 1000);
    }
    (void)failover_run(EAST, WEST, "move", NULL);
    cluster_finish();
}

const ClusterScenario cluster_return_scenarios[] = {
    SCENARIO(region_returns_before_its_link),
    SCENARIO(region_returns_with_a_damaged_store),
    SCENARIO(damaged_read_replica_is_not_promoted_over_a_whole_one),
    SCENARIO(region_without_the_others_writes_after_a_minute),
    SCENARIO(link_ends_the_wait),
    SCENARIO(rolling_restart_needs_no_other_region),
    SCENARIO(read_replica_restarts_in_a_cut),
    SCENARIO(gets_show_own_puts_in_a_planned_failover),
    {0},
};
