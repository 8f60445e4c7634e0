/* Runs in which single links between servers are broken, while other servers reach both ends. */
#include "catalog/meta/link_watch.h"
#include "cluster_healing.h"
#include "cluster_links.h"
#include "cluster_regions.h"
#include "cluster_stage.h"

enum {
    STREAMS = 6,
    HAND_OVER_MS = 12 * 1000,
    PROVEN_HAND_OVER_MS = 2500,
    EVEN_LEADERS_MS = 2000,
    DISTRUST_MS = LINK_DISTRUST_S_MIN * 1000,
};

static unsigned meta_leader(void) {
    for (unsigned n = 0; n < world.count; n++)
        if (world.servers[n].is_up && leads_catalog(n))
            return n;
    seed_fail("the meta group has no leader");
}

static void create(unsigned via, unsigned replicas) {
    book = client_new_book(BOOK_LOG, replicas);
    book->storage = "\"storage\":\"file\"";
    must(client_create(via, book), "a create");
}

/* A leads the meta group, and B is any other server. */
static void begin_with_streams(unsigned servers) {
    world_begin(servers);
    watch_until_settled(SETTLE_MS);
    while (ledger.book_count < STREAMS)
        create(pick(servers), 3);
    watch_until_settled(SETTLE_MS);
    a = meta_leader();
    b = (a + 1 + pick(servers - 1)) % servers;
}

static uint64_t term_of(const Book *one) {
    const unsigned leader = watch_leader_of(one);
    if (leader == NOBODY)
        seed_fail("%s has no leader", one->name);
    return journal_term(&server_stream(leader, one->name)->group);
}

static uint64_t meta_term(void) {
    return journal_term(catalog_group(world.servers[meta_leader()].all[0]->jetstream->catalog));
}

typedef struct Terms {
    uint64_t of_stream[STREAMS], of_meta_group;
} Terms;

static Terms take_terms(void) {
    Terms terms = {.of_meta_group = meta_term()};
    for (unsigned i = 0; i < STREAMS; i++)
        terms.of_stream[i] = term_of(&ledger.books[i]);
    return terms;
}

static void require_few_moves(Terms before, unsigned moves_max) {
    const Terms now = take_terms();
    if (now.of_meta_group > before.of_meta_group + moves_max)
        seed_fail("the meta leader has moved %" PRIu64 " times",
                  now.of_meta_group - before.of_meta_group);
    for (unsigned i = 0; i < STREAMS; i++)
        if (now.of_stream[i] > before.of_stream[i] + moves_max)
            seed_fail("the leader of %s has moved %" PRIu64 " times", ledger.books[i].name,
                      now.of_stream[i] - before.of_stream[i]);
}

static unsigned count_leads(unsigned n) {
    unsigned count = 0;
    for (unsigned i = 0; i < ledger.book_count; i++)
        count += watch_leader_of(&ledger.books[i]) == n;
    return count;
}

/* The first three servers have the replicas. */
static void require_even_leaders(void) {
    for (unsigned n = 0; n < 3; n++)
        if (count_leads(n) != STREAMS / 3)
            seed_fail("n%u leads %u streams", n, count_leads(n));
}

/* A stream with one replica stays where it is, and a new one avoids both ends. */
static void leaders_leave_a_broken_link(void) {
    begin_with_streams(3 + 2 * pick(2));
    create(a, 1);
    const Terms before = take_terms();
    fault_break_link(a, b);
    links_require_service(a, b, PROVEN_HAND_OVER_MS);
    require_few_moves(before, 1);
    for (unsigned n = 0; n < world.count; n++) {
        create(n, 1 + 2 * pick(2));
        for (unsigned via = 0; via < world.count; via++)
            publish(via, book, 1);
    }
    healing_configure(0, EVEN_LEADERS_MS);
    links_require_leaders_stay_away(a, b, DISTRUST_MS + SETTLE_MS);
    cluster_finish();
}

static void leaders_return_when_the_link_has_stayed_up(void) {
    begin_with_streams(3);
    healing_configure(0, EVEN_LEADERS_MS);
    world_run(SETTLE_MS);
    fault_break_link(a, b);
    links_require_service(a, b, HAND_OVER_MS);
    fault_mend_link(a, b);
    links_require_leaders_stay_away(a, b, DISTRUST_MS - ELECTIONS_MS);
    world_run(SETTLE_MS);
    require_even_leaders();
    cluster_finish();
}

static void flap(unsigned times, unsigned down_ms, unsigned up_ms) {
    while (times--) {
        fault_break_link(a, b);
        world_run(down_ms);
        fault_mend_link(a, b);
        world_run(up_ms);
    }
}

static void leaders_leave_a_link_that_flaps_quickly_once(void) {
    begin_with_streams(3);
    healing_configure(0, EVEN_LEADERS_MS);
    world_run(SETTLE_MS);
    const Terms before = take_terms();
    flap(20, 4000 + pick(500), 1500 + pick(1500));
    links_require_leaders_stay_away(a, b, FAILOVER_MS);
    require_few_moves(before, 1);
    cluster_finish();
}

/* The link stays up for longer than it is distrusted at first. */
static void leaders_return_to_a_link_that_flaps_slowly_once(void) {
    begin_with_streams(3);
    healing_configure(0, EVEN_LEADERS_MS);
    world_run(SETTLE_MS);
    const Terms before = take_terms();
    flap(4, HAND_OVER_MS, DISTRUST_MS + SETTLE_MS);
    links_require_leaders_stay_away(a, b, FAILOVER_MS);
    require_few_moves(before, 3);
    cluster_finish();
}

/* B's links to both others fail in turn. Each of those would be the better leader for a moment. */
static void leaders_do_not_follow_two_links_that_flap(void) {
    begin_with_streams(3);
    c = 3 - a - b;
    const Terms before = take_terms();
    for (unsigned i = 0; i < 12; i++) {
        const unsigned end = i % 2 ? c : a;
        link_sim_close(end, b);
        world_run(7000);
        fault_mend_link(end, b);
        world_run(FAILOVER_MS);
    }
    require_few_moves(before, 2);
    cluster_finish();
}

/* One server may see its connections close, while the others only miss its reports. */
static void dead_server_causes_no_hand_over(void) {
    begin_with_streams(3 + 2 * pick(2));
    server_end(b, END_STOP);
    world_run(ELECTIONS_MS);
    const Terms before = take_terms();
    for (unsigned i = 0; i < 8; i++) {
        fault_heal(b);
        world_run(pick(ELECTIONS_MS));
        const unsigned how = pick(4);
        if (how == 0)
            server_end(b, (ServerEnd)pick(3));
        else if (how == 1)
            world.servers[b].is_paused = true;
        else
            fault_isolate(b);
        if (how == 3)
            link_sim_close(a, b);
        world_run(ELECTIONS_MS + pick(ELECTIONS_MS));
    }
    require_few_moves(before, 0);
    cluster_finish();
}

/* C reaches both ends, but would hand each lead back. */
static void leaders_stay_beside_a_server_without_the_account(void) {
    begin_with_streams(3);
    c = 3 - a - b;
    server_enable_account(c, false);
    world_run(ELECTIONS_MS);
    const Terms before = take_terms();
    fault_break_link(a, b);
    world_run(SETTLE_MS);
    require_few_moves(before, 0);
    server_enable_account(c, true);
    links_require_service(a, b, HAND_OVER_MS);
    cluster_finish();
}

/* Each server lacks the link to one other, so each leader would fail some clients. */
static void leaders_stay_if_no_server_reaches_more(void) {
    begin_with_streams(4);
    const Terms before = take_terms();
    fault_break_link(0, 1);
    fault_break_link(2, 3);
    world_run(2 * SETTLE_MS);
    require_few_moves(before, 0);
    cluster_finish();
}

/* The replica on C leaves, and C would hand the lead back to one that stays. */
static void move_ends_beside_a_broken_link(void) {
    char subject[64], body[32];

    begin(4);
    const unsigned spare = 6 - a - b - c;
    fault_break_link(a, b);
    links_require_service(a, b, HAND_OVER_MS);
    const uint64_t term = term_of(book);
    (void)snprintf(subject, sizeof subject, "$JS.API.STREAM.PEER.EVACUATE.%s", book->name);
    (void)snprintf(body, sizeof body, "{\"peer\":\"n%u\"}", c);
    must(client_ask(c, book, subject, body), "a move");
    world_run(2 * SETTLE_MS);
    if (watch_leader_of(book) != spare || server_stream(c, book->name) || term_of(book) > term + 2)
        seed_fail("the move does not end on the server that reaches all");
    cluster_finish();
}

static void give_meta_lead_to(unsigned n) {
    char body[64];

    (void)snprintf(body, sizeof body, "{\"placement\":{\"preferred\":\"n%u\"}}", n);
    if (meta_leader() != n)
        must(client_ask(n, NULL, "$JS.API.META.LEADER.STEPDOWN", body), "a step-down");
    watch_until_settled(SETTLE_MS);
}

/* First one server loses its link to the west, and then the whole east does. */
static void leaders_beside_a_broken_link_stay_in_their_region(void) {
    enum { IN_THE_WEST = 3 };

    regions_lay_out("eeews");
    world_begin(SERVERS_MAX);
    watch_until_settled(SETTLE_MS);
    while (ledger.book_count < STREAMS)
        create(pick(3), 3);
    give_meta_lead_to(0);
    fault_break_link(0, IN_THE_WEST);
    links_require_service(0, IN_THE_WEST, HAND_OVER_MS);
    if (regions_of(meta_leader()) != EAST)
        seed_fail("the meta leader has left its region");
    Terms before = take_terms();
    regions_cut(EAST, WEST);
    world_run(SETTLE_MS);
    if (regions_of(meta_leader()) != SOUTH)
        seed_fail("the meta leader is not in the region that reaches both");
    before.of_meta_group++;
    require_few_moves(before, 0);
    cluster_finish();
}

/* Regions around a hub live like this for good. No server of the east would be a better leader
 * than another. */
static void leaders_spread_in_a_region_that_lacks_another(void) {
    regions_lay_out("eeews");
    world_begin(SERVERS_MAX);
    watch_until_settled(SETTLE_MS);
    healing_configure(0, EVEN_LEADERS_MS);
    regions_cut(EAST, WEST);
    world_run(SETTLE_MS);
    while (ledger.book_count < STREAMS)
        create(pick(3), 3);
    world_run(FAILOVER_MS);
    require_even_leaders();
    b = pick(3);
    server_end(b, END_STOP);
    world_run(ELECTIONS_MS);
    fault_heal(b);
    regions_cut(EAST, WEST);
    world_run(SETTLE_MS);
    require_even_leaders();
    cluster_finish();
}

const ClusterScenario cluster_link_scenarios[] = {
    SCENARIO(leaders_leave_a_broken_link),
    SCENARIO(leaders_return_when_the_link_has_stayed_up),
    SCENARIO(leaders_leave_a_link_that_flaps_quickly_once),
    SCENARIO(leaders_return_to_a_link_that_flaps_slowly_once),
    SCENARIO(leaders_do_not_follow_two_links_that_flap),
    SCENARIO(dead_server_causes_no_hand_over),
    SCENARIO(leaders_stay_beside_a_server_without_the_account),
    SCENARIO(leaders_stay_if_no_server_reaches_more),
    SCENARIO(move_ends_beside_a_broken_link),
    SCENARIO(leaders_beside_a_broken_link_stay_in_their_region),
    SCENARIO(leaders_spread_in_a_region_that_lacks_another),
    {"broken_links_meet_anything", cluster_run_with_broken_links},
    {0},
};
