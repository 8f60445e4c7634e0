/* Regions that start without their link, or hand their streams over. The east has n0, and the west
 * n3. */
#include "catalog/meta/membership.h"
#include "cluster_failover.h"
#include "cluster_regions.h"
#include "cluster_stage.h"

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

static void must_refuse_writes(unsigned via, uint64_t ms) {
    world.servers[via].has_no_clients = false;
    for (const uint64_t until_ms = world.now_ms + ms; world.now_ms < until_ms; world_run(RETRY_MS))
        if (client_wait(client_publish(via, book)))
            seed_fail("n%u acknowledges a publish while its stream must wait", via);
}

/* A parked replica leads when the reload comes. */
static void returning_region_gets_its_account_by_a_reload(void) {
    lay_out_any();
    fail_over();
    for (unsigned n = 0; regions_of(n) == EAST; n++)
        world.servers[n].starts_without_account = true;
    failover_restart(EAST);
    world_run(START_MS);
    for (unsigned n = 0; regions_of(n) == EAST; n++) {
        world.servers[n].starts_without_account = false;
        server_enable_account(n, true);
    }
    must_refuse_writes(IN_EAST, START_MS);
    world.servers[IN_EAST].has_no_clients = true;
    failover_return(EAST, NULL);
    cluster_finish();
}

/* The two servers of the west could have taken the stream without the one of the south. */
static void one_of_three_far_servers_confirms_nothing(void) {
    lay_out("eewws", 2);
    regions_cut(EAST, WEST);
    failover_restart(EAST);
    must_refuse_writes(IN_EAST, START_MS);
    cluster_finish();
}

static bool is_confirmed(unsigned n) {
    return world.servers[n].all[0]->jetstream->membership == MEMBERSHIP_CONFIRMED;
}

static bool east_is_confirmed_as(uint64_t replica) {
    failover_hear_confirmation(IN_EAST, IN_WEST, replica);
    world_run(RETRY_MS);
    return is_confirmed(IN_EAST);
}

/* After a failover the same server has another replica of the meta group. */
static void only_the_own_replica_is_confirmed(void) {
    lay_out("eeeww", 2);
    regions_cut_off(EAST);
    failover_restart(EAST);
    world_run(ELECTIONS_MS);
    const uint64_t own =
        journal_replica(catalog_group(world.servers[IN_EAST].all[0]->jetstream->catalog));
    if (failover_confirms(IN_WEST, IN_EAST, own + 1) || east_is_confirmed_as(own + 1))
        seed_fail("another replica is confirmed");
    if (!failover_confirms(IN_WEST, IN_EAST, own) || !east_is_confirmed_as(own))
        seed_fail("the own replica is not confirmed");
    cluster_finish();
}

/* The other servers confirm A's region, and no meta leader repairs its catalog. */
static void confirmed_region_has_a_damaged_catalog(void) {
    lay_out("eeeww", 2);
    do
        a = watch_leader_of(book = create(1, NULL));
    while (leads_catalog(a));
    server_end(a, END_STOP);
    fault_back_up(a);
    fault_restore(a);
    for (unsigned n = 0; n < world.count; n++)
        if (n != a && leads_catalog(n))
            fault_cut_off_from_leader(a, n);
    server_start(a);
    must_refuse_writes(a, START_MS);
    if (!is_confirmed(a))
        seed_fail("n%u is not confirmed", a);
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
    SCENARIO(returning_region_gets_its_account_by_a_reload),
    SCENARIO(one_of_three_far_servers_confirms_nothing),
    SCENARIO(only_the_own_replica_is_confirmed),
    SCENARIO(confirmed_region_has_a_damaged_catalog),
    SCENARIO(region_returns_with_a_damaged_store),
    SCENARIO(damaged_read_replica_is_not_promoted_over_a_whole_one),
    SCENARIO(region_without_the_others_writes_after_a_minute),
    SCENARIO(link_ends_the_wait),
    SCENARIO(rolling_restart_needs_no_other_region),
    SCENARIO(read_replica_restarts_in_a_cut),
    SCENARIO(gets_show_own_puts_in_a_planned_failover),
    {0},
};
