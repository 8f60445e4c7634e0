#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "catalog/meta/link_watch.h"

enum { A = 1, B, C, D, E, SERVERS_MAX = E };

static uint32_t count;
static bool is_cut[SERVERS_MAX + 1][SERVERS_MAX + 1]; /* The second does not hear the first. */
static bool is_mute[SERVERS_MAX + 1];                 /* Its release does not say whom it hears. */
static Slice cluster_of[SERVERS_MAX + 1];
static LinkWatch watches[SERVERS_MAX + 1];

static int forget_all(void **state) {
    for (uint32_t n = A; n <= SERVERS_MAX; n++)
        link_watch_done(&watches[n]);
    memset(watches, 0, sizeof watches);
    memset(is_cut, 0, sizeof is_cut);
    memset(is_mute, 0, sizeof is_mute);
    memset(cluster_of, 0, sizeof cluster_of);
    return 0;
}

static void cut(uint32_t one, uint32_t other, bool is_now_cut) {
    is_cut[one][other] = is_cut[other][one] = is_now_cut;
}

/* They are valid until the next call. */
static LinkReports reports_on(uint32_t observer) {
    static uint32_t heard[SERVERS_MAX + 1][SERVERS_MAX];
    static LinkReport reports[SERVERS_MAX];

    for (uint32_t n = A; n <= count; n++) {
        size_t len = 0;
        for (uint32_t from = A; from <= count && !is_cut[n][observer] && !is_mute[n]; from++)
            if (!is_cut[from][n])
                heard[n][len++] = from;
        reports[n - A] =
            (LinkReport){n, slice_from(heard[n], len * sizeof(uint32_t)), cluster_of[n]};
    }
    return (LinkReports){reports, count};
}

static void run(unsigned seconds) {
    while (seconds--)
        for (uint32_t n = A; n <= count; n++)
            link_watch_tick(&watches[n], reports_on(n));
}

static bool hands_over(uint32_t leader, uint32_t successor) {
    return link_watch_is_better(&watches[leader], reports_on(leader), successor, leader);
}

static void both_ends_hand_over_to_the_third_server(void **state) {
    for (unsigned way = 0; way < 3; way++) {
        (void)forget_all(state);
        count = 3;
        is_cut[A][B] = way != 0;
        is_cut[B][A] = way != 1;
        run(LINK_BROKEN_AFTER_S - 1);
        assert_false(hands_over(A, C));
        run(1);
        for (uint32_t leader = A; leader <= C; leader++)
            for (uint32_t next = A; next <= C; next++)
                assert_int_equal(hands_over(leader, next), leader != C && next == C);
        assert_int_equal(link_watch_state(&watches[C], A), LINK_BROKEN);
        assert_int_equal(link_watch_state(&watches[C], B), LINK_BROKEN);
        assert_int_equal(link_watch_state(&watches[C], C), LINK_GOOD);
    }
}

static void deaths_that_one_server_notices_late_do_not_add_up(void **state) {
    count = 3;
    for (unsigned i = 0; i < 20; i++) {
        cut(A, B, true);
        run(LINK_BROKEN_AFTER_S - 1);
        assert_int_equal(link_watch_state(&watches[A], A), LINK_GOOD);
        cut(C, B, true);
        run(1);
        assert_int_equal(watches[A].links.len, 0);
        cut(C, B, false);
    }
}

static void short_outages_add_up_unless_they_are_rare(void **state) {
    count = 3;
    for (unsigned i = 0; i < 20; i++) {
        cut(A, B, true);
        run(2);
        cut(A, B, false);
        run(i < 10 ? 10 : 2);
        if (i < 10 || i == 19)
            assert_int_equal(link_watch_state(&watches[C], A),
                             i < 10 ? LINK_GOOD : LINK_DISTRUSTED);
    }
}

static unsigned break_and_count_distrust(void) {
    unsigned seconds = 0;

    cut(A, B, true);
    run(LINK_BROKEN_AFTER_S);
    cut(A, B, false);
    for (; link_watch_state(&watches[C], A) != LINK_GOOD; seconds++)
        run(1);
    return seconds;
}

static void a_link_that_breaks_again_is_distrusted_for_longer(void **state) {
    count = 3;
    assert_int_equal(break_and_count_distrust(), LINK_DISTRUST_S_MIN);
    run(100);
    assert_int_equal(break_and_count_distrust(),
                     2 * (LINK_DISTRUST_S_MIN + 100 + LINK_BROKEN_AFTER_S));
    run(2000);
    assert_int_equal(break_and_count_distrust(), LINK_DISTRUST_S_MAX);
    assert_int_equal(watches[C].links.len, 0);
    assert_int_equal(break_and_count_distrust(), LINK_DISTRUST_S_MIN);
}

static void a_server_that_does_not_tell_is_no_successor(void **state) {
    count = 4;
    is_mute[B] = is_mute[D] = true;
    cut(A, B, true);
    run(LINK_BROKEN_AFTER_S);
    assert_true(hands_over(A, C));
    assert_false(hands_over(A, D));
}

static void a_successor_may_lack_the_links_that_the_leader_lacks_too(void **state) {
    count = 5;
    cut(A, B, true);
    cut(A, E, true);
    cut(D, E, true);
    run(LINK_BROKEN_AFTER_S);
    assert_true(hands_over(A, D));
    assert_false(hands_over(B, D));
    assert_false(hands_over(D, A));
}

/* A, B and C are the east, D is the hub, and E is the west. */
static void a_link_that_a_whole_cluster_lacks_counts_against_nobody(void **state) {
    count = 5;
    cluster_of[D] = LIT("hub");
    cluster_of[E] = LIT("west");
    for (uint32_t n = A; n <= C; n++) {
        cluster_of[n] = LIT("east");
        cut(n, E, true);
    }
    run(LINK_BROKEN_AFTER_S);
    for (uint32_t n = A; n <= E; n++)
        assert_int_equal(link_watch_state(&watches[A], n), LINK_GOOD);
    assert_true(hands_over(A, D));

    cut(A, B, true);
    run(LINK_BROKEN_AFTER_S);
    for (uint32_t n = A; n <= E; n++)
        assert_int_equal(link_watch_state(&watches[C], n), n <= B ? LINK_BROKEN : LINK_GOOD);
    assert_true(hands_over(A, C));
}

static bool leads_back_to(uint32_t first, uint32_t leader, unsigned moves_left) {
    for (uint32_t next = A; next <= count && moves_left; next++)
        if (hands_over(leader, next) &&
            (next == first || leads_back_to(first, next, moves_left - 1)))
            return true;
    return false;
}

static void no_cuts_among_four_servers_send_a_leader_in_a_circle(void **state) {
    count = 4;
    for (unsigned cuts = 0; cuts < 1u << count * (count - 1); cuts++) {
        unsigned bit = 0;
        (void)forget_all(state);
        for (uint32_t from = A; from <= count; from++)
            for (uint32_t to = A; to <= count; to++)
                is_cut[from][to] = from != to && cuts >> bit++ & 1;
        run(LINK_BROKEN_AFTER_S);
        for (uint32_t n = A; n <= count; n++)
            if (leads_back_to(n, n, count))
                fail_msg("the cuts %#x send a leader back to server %u", cuts, n);
    }
}

#define TEST(name) cmocka_unit_test_teardown(name, forget_all)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(both_ends_hand_over_to_the_third_server),
        TEST(deaths_that_one_server_notices_late_do_not_add_up),
        TEST(short_outages_add_up_unless_they_are_rare),
        TEST(a_link_that_breaks_again_is_distrusted_for_longer),
        TEST(a_server_that_does_not_tell_is_no_successor),
        TEST(a_successor_may_lack_the_links_that_the_leader_lacks_too),
        TEST(a_link_that_a_whole_cluster_lacks_counts_against_nobody),
        TEST(no_cuts_among_four_servers_send_a_leader_in_a_circle),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
